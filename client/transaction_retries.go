package client

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// endingCounts is what a producer's endings share with kgo.
type endingCounts struct {
	running  atomic.Int32
	requests atomic.Int32 // of EndTxn, since the latest commit began
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (e *endingCounts) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.EndTxn.Int16() {
		e.requests.Add(1)
	}
}

// transactionOptions limit the retries of requests by time, because kgo has one limit on their
// number for all requests, and the end of a transaction must outlast its coordinator.
func (c *producerConfig) transactionOptions() []kgo.Opt {
	counting := kgo.WithHooks(&c.endings) // Native may set a transactional id too
	if c.transactionalID == "" {
		return []kgo.Opt{counting}
	}

	usual := defaultRequestTimeout
	if !c.retriesWithoutLimit(true) {
		usual = min(usual, time.Duration(c.retries+1)*max(c.backoff, time.Second))
	}
	retryTimeout := func(int16) time.Duration {
		if c.endings.running.Load() > 0 {
			return c.transactionTimeout
		}
		return usual
	}

	const minBackoff = 10 * time.Millisecond
	return []kgo.Opt{
		counting, kgo.TransactionalID(c.transactionalID), kgo.TransactionTimeout(c.transactionTimeout),
		kgo.RequestRetries(maxRetries), kgo.RetryTimeoutFn(retryTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return max(c.backoff, minBackoff) }),
		kgo.AlwaysRetryEOF(), // a proxy accepts and closes the connections of a broker that is down
	}
}
