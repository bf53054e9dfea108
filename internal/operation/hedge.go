package operation

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	hedgeDelay = 500 * time.Millisecond
	// maxHedged gets past a hung broker that the client knows both as a seed and by its id.
	maxHedged = 4
)

// Hedge returns the first result of a read that any broker serves, and repeats the read while it waits.
// franz-go sends each request to the next broker, and would wait 20 seconds for a hung one.
// A slow broker also gets the read again, so it must be cheap. Send a costly one to a [Responder].
//
// The slower reads end with ctx or their client. Canceling them would close connections that others use.
func Hedge[T any](ctx context.Context, read func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result, maxHedged)
	for range maxHedged {
		go func() {
			value, err := read(ctx)
			results <- result{value, err}
		}()
		select {
		case first := <-results:
			return first.value, first.err
		case <-time.After(hedgeDelay):
		}
	}
	first := <-results
	return first.value, first.err
}

// Responder is a broker that has just responded, and so is unlikely to hang.
type Responder struct {
	client *kgo.Client
	id     int32 // negative for a seed
}

// FindResponder hedges a cheap request that any broker serves, and returns the first response with its broker.
// newRequest is called for each attempt, because franz-go changes a request as it sends it.
func FindResponder(ctx context.Context, client *kgo.Client, newRequest func() kmsg.Request) (Responder, kmsg.Response, error) {
	first, err := Hedge(ctx, func(ctx context.Context) (kgo.ResponseShard, error) {
		shard := client.RequestSharded(ctx, newRequest())[0]
		return shard, shard.Err
	})
	return Responder{client, first.Meta.NodeID}, first.Resp, err
}

// Request implements kmsg.Requestor for reads. It turns to any broker if this one has failed meanwhile.
func (r Responder) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response, err := r.client.Broker(int(r.id)).Request(ctx, request)
	if err == nil || ctx.Err() != nil {
		return response, err
	}
	return r.client.Request(ctx, request)
}

// NewBrokersRequest returns a request for metadata without topics, which needs no rights.
func NewBrokersRequest() kmsg.Request {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
}

// DescribeBrokers returns metadata without topics, and does not wait for a hung broker.
func DescribeBrokers(ctx context.Context, client *kgo.Client) (*kmsg.MetadataResponse, error) {
	return Hedge(ctx, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		return request.RequestWith(ctx, client)
	})
}
