package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/security"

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

// endingDialer keeps kgo retrying the end of a transaction. kgo asks any one broker for the
// coordinator, and gives up if it cannot connect to that one, unless the error is temporary.
type endingDialer struct {
	endings *endingCounts
	connect security.DialFunc // set by adopt, before the first request
}

// options replace the dialer or the TLS config of earlier options.
func (d *endingDialer) options() []kgo.Opt {
	return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(d.dial)}
}

// adopt takes the dialer that kgo derives from the replaced options.
func (d *endingDialer) adopt(replaced []kgo.Opt, timeout time.Duration) error {
	dialing := slices.DeleteFunc(slices.Clone(replaced), func(option kgo.Opt) bool { return !setsDialing(option) })

	// A client without requests opens no connection.
	holder, err := kgo.NewClient(append(dialing, kgo.DialTimeout(timeout), kgo.DisableClientMetrics())...)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOption, err)
	}
	defer holder.Close()

	d.connect = holder.OptValue(kgo.Dialer).(security.DialFunc)
	return nil
}

func (d *endingDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.connect(ctx, network, address)
	mayPass := err != nil && ctx.Err() == nil && !isRejectedLogin(err)
	if mayPass && d.endings.running.Load() > 0 {
		return nil, &net.OpError{Op: "dial", Net: network, Err: temporaryError(err.Error())}
	}
	return conn, err
}

// temporaryError has only the text of its cause, whose type kgo would recognize.
type temporaryError string

func (e temporaryError) Error() string { return string(e) }
func (temporaryError) Temporary() bool { return true }
