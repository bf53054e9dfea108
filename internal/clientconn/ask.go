package clientconn

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	askNextAfter = 500 * time.Millisecond
	// maxAsked gets past a hung broker that the client knows both as a seed and by its id.
	maxAsked    = 4
	seedTimeout = 2 * time.Second
)

// Ask returns the first result of a read that any broker serves. franz-go sends each request to the next broker,
// so Ask repeats the read while it waits, and after it has reached only dead brokers. Those stay in the metadata
// without a quorum. A slow broker also gets the read again, so it must be cheap. A costly one is for a [Responder].
//
// The slower reads end with ctx or their client. Canceling them would close connections that others use.
func Ask[T any](ctx context.Context, k *kgo.Client, read func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result, maxAsked)

	for asked, failed := 0, 0; ; {
		var next <-chan time.Time
		if asked < maxAsked {
			asked++
			go func() {
				value, err := read(ctx)
				results <- result{value, err}
			}()
			next = time.After(askNextAfter)
		}

		select {
		case r := <-results:
			failed++
			if !isDead(r.err) || failed == maxAsked || failed == asked && len(k.DiscoveredBrokers()) == 0 {
				return r.value, r.err
			}
		case <-next:
		case <-ctx.Done():
			var none T
			return none, ctx.Err()
		}
	}
}

// AnyBroker is [Ask] for code that takes a kmsg.Requestor.
type AnyBroker struct{ Client *kgo.Client }

// Request implements kmsg.Requestor for cheap reads.
func (a AnyBroker) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	_, response, err := FindResponder(ctx, a.Client, request)
	return response, err
}

// NewBrokersRequest returns a request for metadata without topics, which needs no rights.
func NewBrokersRequest() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
}

// Responder is a broker that has just responded, and so is unlikely to hang.
type Responder struct {
	client *kgo.Client
	id     int32 // negative for a seed
}

// FindResponder is [Ask] for one request that franz-go does not split. It returns the first response with its broker.
func FindResponder(ctx context.Context, k *kgo.Client, request kmsg.Request) (Responder, kmsg.Response, error) {
	first, err := Ask(ctx, k, func(ctx context.Context) (kgo.ResponseShard, error) {
		// franz-go sets a request's version as it sends it, so each attempt needs a copy.
		own := reflect.New(reflect.TypeOf(request).Elem())
		own.Elem().Set(reflect.ValueOf(request).Elem())
		shard := k.RequestSharded(ctx, own.Interface().(kmsg.Request))[0]
		return shard, shard.Err
	})
	return Responder{k, first.Meta.NodeID}, first.Resp, err
}

// Request implements kmsg.Requestor for reads. It turns to any broker if this one fails or falls silent.
func (r Responder) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response, err := r.client.Broker(int(r.id)).Request(ctx, request)
	if err == nil || ctx.Err() != nil {
		return response, err
	}
	return r.client.Request(ctx, request)
}

// DropDownSeeds takes from a new client the bootstrap servers that do not respond, unless none does.
// kgo returns to its seeds every few requests, even to one that the cluster no longer lists. If that one
// hangs, each command would wait until it counts as silent. If it rejects connections, a request fails when it gets that seed
// twice in a row, which happens to concurrent requests. A broker that returns is found in the metadata.
func DropDownSeeds(ctx context.Context, k *kgo.Client) error {
	seeds := k.SeedBrokers()
	if len(seeds) < 2 {
		return nil
	}

	timeout := seedTimeout
	if deadline, ok := ctx.Deadline(); ok { // shell completion has little time in all
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Each probe writes only its own element, and the slice is read after all have ended, so it needs no lock.
	responded := make([]bool, len(seeds))
	var probes sync.WaitGroup
	for i, seed := range seeds {
		probes.Go(func() {
			request := kmsg.NewPtrApiVersionsRequest()
			request.ClientSoftwareName = wire.SoftwareName
			request.ClientSoftwareVersion = "tool"
			_, err := seed.Request(ctx, request)
			responded[i] = err == nil
		})
	}
	probes.Wait()

	if !slices.Contains(responded, true) || !slices.Contains(responded, false) {
		return nil
	}
	var kept []string
	for i, address := range k.OptValue(kgo.SeedBrokers).([]string) {
		if responded[i] {
			kept = append(kept, address)
		}
	}
	return k.UpdateSeedBrokers(kept...)
}
