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
// A slow broker also gets the read again, so it must be cheap. A costly one is for [ReadOnce].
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
