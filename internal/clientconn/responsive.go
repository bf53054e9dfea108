package clientconn

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Responsive returns a client for reads that can do without some brokers, and have less time than a [Watch]
// takes to find one silent. It asks all brokers at once, and then fails each dial to those that have not
// responded. If all have, or none, it returns k. The caller calls release after the last read.
func Responsive(ctx context.Context, k *kgo.Client) (_ *kgo.Client, release func()) {
	responding, silent := probeBrokers(ctx, k)
	dial, hasDialer := k.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	if len(silent) == 0 || len(responding) == 0 || !hasDialer {
		return k, func() {}
	}

	dialResponding := func(ctx context.Context, network, address string) (net.Conn, error) {
		if cause := silent[address]; cause != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: cause}
		}
		return dial(ctx, network, address)
	}
	// The retries only take a request to the next broker. Each read would otherwise wait for a silent leader's return.
	others, err := OpenLike(k, kgo.SeedBrokers(responding...), kgo.Dialer(dialResponding),
		kgo.RequestRetries(len(silent)+1), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
	if err != nil {
		return k, func() {}
	}
	return others, others.Close
}

// probeBrokers returns addresses. It returns none if no broker lists the others.
func probeBrokers(ctx context.Context, k *kgo.Client) (responding []string, silent map[string]*SilentError) {
	cluster, err := NewBrokersRequest().RequestWith(ctx, AnyBroker{k})
	if err != nil {
		return nil, nil
	}

	wait, cancel := context.WithTimeout(ctx, overdueAfter+NetworkTime(k))
	defer cancel()
	errs := make([]error, len(cluster.Brokers)) // each probe writes only its own
	var probes sync.WaitGroup
	for i, b := range cluster.Brokers {
		probes.Go(func() {
			request := &kmsg.ApiVersionsRequest{ClientSoftwareName: wire.SoftwareName, ClientSoftwareVersion: "tool"}
			_, errs[i] = k.Broker(int(b.NodeID)).RetriableRequest(wait, request)
		})
	}
	probes.Wait()

	silent = map[string]*SilentError{}
	for i, b := range cluster.Brokers {
		address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		if errs[i] == nil {
			responding = append(responding, address)
		} else {
			silent[address] = &SilentError{address, b.NodeID}
		}
	}
	return responding, silent
}
