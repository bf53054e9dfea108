package operation

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// pingInterval is the pause between two checks that a broker still responds during a costly read.
const pingInterval = hedgeDelay / 2

// Responder is a broker that has just responded, and so is unlikely to hang.
type Responder struct {
	client     *kgo.Client
	newRequest func() kmsg.Request // makes the request to which it has responded
	id         int32               // negative for a seed
	address    string
}

// FindResponder hedges a cheap request that any broker serves, and returns the first response with its broker.
// newRequest is called for each attempt, because franz-go changes a request as it sends it.
func FindResponder(ctx context.Context, client *kgo.Client, newRequest func() kmsg.Request) (Responder, kmsg.Response, error) {
	first, err := Hedge(ctx, func(ctx context.Context) (kgo.ResponseShard, error) {
		shard := client.RequestSharded(ctx, newRequest())[0]
		return shard, shard.Err
	})

	address := net.JoinHostPort(first.Meta.Host, strconv.Itoa(int(first.Meta.Port)))
	return Responder{client, newRequest, first.Meta.NodeID, address}, first.Resp, err
}

// Request implements kmsg.Requestor for reads. It turns to any broker if this one has failed meanwhile.
func (r Responder) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response, err := r.client.Broker(int(r.id)).Request(ctx, request)
	if err == nil || ctx.Err() != nil {
		return response, err
	}
	return r.client.Request(ctx, request)
}

// ReadOnce runs a costly read on a broker, however slow that is. Only if the broker hangs does it repeat
// the read on another, and return the first result. As with [Hedge], the slower read ends with ctx or its client.
func ReadOnce[T any](ctx context.Context, broker Responder, read func(kmsg.Requestor) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 2)
	readFrom := func(r Responder) {
		value, err := read(r)
		results <- result{value, err}
	}

	reading, stop := context.WithCancel(ctx)
	defer stop()
	go readFrom(broker)
	go func() {
		for broker.awaitHang(reading) {
			// A broker that has only paused may be the first to respond again. It still has the first read.
			other, _, err := FindResponder(ctx, broker.client, broker.newRequest)
			if err != nil || reading.Err() != nil {
				return
			}
			if other.address != broker.address {
				readFrom(other)
				return
			}
		}
	}()

	first := <-results
	return first.value, first.err
}

// awaitHang pings the broker, and returns true once that has left a request without a response for hedgeDelay.
// It returns false when ctx ends, and if a ping fails. The broker may only limit its connections, and after
// a crash the read fails by itself.
func (r Responder) awaitHang(ctx context.Context) bool {
	if !pacing.Sleep(ctx, pingInterval) { // most reads end before the first ping
		return false
	}

	pinging, stop := context.WithCancel(ctx)
	defer stop()
	silence := time.AfterFunc(hedgeDelay, stop)
	defer silence.Stop()

	// A broker responds to a connection's requests in order, so the pings need a client of their own.
	own := []kgo.Opt{kgo.SeedBrokers(r.address), kgo.WithContext(pinging), kgo.WithHooks(silenceTimer{silence})}
	pinger, err := kgo.NewClient(slices.Concat(r.client.Opts(), own)...)
	if err != nil {
		return false
	}
	defer pinger.Close()

	for {
		// A ping must not need ZooKeeper, where it would queue behind the read.
		_, err := pinger.SeedBrokers()[0].Request(pinging, NewBrokersRequest())
		if err != nil || !pacing.Sleep(pinging, pingInterval) {
			return pinging.Err() != nil && ctx.Err() == nil
		}
	}
}

// silenceTimer restarts at each response. That includes the steps of a login, which together may take
// longer than hedgeDelay on a distant broker.
type silenceTimer struct{ *time.Timer }

// OnBrokerRead implements kgo.HookBrokerRead.
func (t silenceTimer) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		t.Reset(pingInterval + hedgeDelay)
	}
}
