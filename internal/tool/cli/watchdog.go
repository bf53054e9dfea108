package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pingInterval is also the wait before the first ping, so that a quick command sends none.
const pingInterval = time.Second

// silenceLimit outlasts a short pause of a broker. With the ten seconds between two samples of a
// group, it still lets why finish within 30 seconds.
const silenceLimit = 10 * time.Second

// errSilent fails a connection to a broker that does not respond. kgo would repeat a request
// to a coordinator after any other cause than EPERM.
var errSilent error = &ScriptError{fmt.Sprintf("no response within %v", silenceLimit), syscall.EPERM}

// watchdog makes a broker that hangs look like one that has crashed, which clients get around at
// once. Shorter timeouts would not do: they also fail a broker that is only slow, and each of a
// command's many requests would wait for them again.
//
// It has a goroutine for each address that the command has dialed. They end with ctx.
type watchdog struct {
	ctx     context.Context
	pingers sync.WaitGroup

	mu struct { // guards the map and its values
		sync.Mutex
		brokers map[string]*watchedBroker // by address
	}
}

type watchedBroker struct {
	aborts              []func() // of the command's dials and connections, which may have ended
	isSilent, wasSilent bool
}

// WithoutSilentBrokers runs a command whose clients stop waiting for a broker that has left a ping
// without a response for silenceLimit. It names those brokers in the error, or else in a warning.
func (c *Call) WithoutSilentBrokers(run func(*Call) error) error {
	ctx, cancel := context.WithCancel(c.Context)
	w := &watchdog{ctx: ctx}
	w.mu.brokers = map[string]*watchedBroker{}

	c.watchdog = w
	err := run(c)
	c.watchdog = nil
	w.stop(cancel)

	silent := w.describeSilent(&c.reach)
	switch {
	case silent == "":
	case err != nil && Retriable(err) && c.Context.Err() == nil:
		return Errorf("Cannot finish, because %s.\nSuch a broker is frozen, overloaded or cut off. %s shows what the others know.", silent, c.suggest("status"))
	default:
		c.Warnf("%s, so this may be incomplete.", silent)
	}
	return err
}

// options returns those that put the watchdog between a client with some options and its brokers.
func (w *watchdog) options(opts []kgo.Opt) ([]kgo.Opt, error) {
	// Only a client can tell how it would dial, which includes TLS. This one opens no connection.
	plain, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	dial := plain.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	plain.Close()

	watchedDial := func(ctx context.Context, network, address string) (net.Conn, error) {
		silent := &net.OpError{Op: "dial", Net: network, Err: errSilent}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		if !w.admit(address, func() { cancel(silent) }, opts) {
			return nil, silent
		}

		conn, err := dial(ctx, network, address)
		if err != nil && errors.Is(context.Cause(ctx), silent) {
			return nil, silent
		}
		if err == nil && !w.admit(address, func() { conn.Close() }, opts) {
			conn.Close()
			return nil, silent
		}
		return conn, err
	}
	return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(watchedDial)}, nil
}

// admit reports whether a broker may be used, and remembers how to abort that use.
// The first call for an address starts its pings.
func (w *watchdog) admit(address string, abort func(), opts []kgo.Opt) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return true
	}

	broker := w.mu.brokers[address]
	if broker == nil {
		broker = &watchedBroker{}
		w.mu.brokers[address] = broker
		w.pingers.Go(func() { w.ping(address, opts) })
	}
	broker.aborts = append(broker.aborts, abort)
	return !broker.isSilent
}

// ping goes on after a silence, since the broker may only have paused.
func (w *watchdog) ping(address string, opts []kgo.Opt) {
	// A broker responds to a connection's requests in order, so the pings need a client of their own.
	var deadline pingDeadline
	own := []kgo.Opt{kgo.SeedBrokers(address), kgo.WithContext(w.ctx), kgo.DialTimeout(silenceLimit), kgo.WithHooks(&deadline)}
	pinger, err := kgo.NewClient(slices.Concat(opts, own)...)
	if err != nil {
		return
	}
	defer pinger.Close()

	for pacing.Sleep(w.ctx, pingInterval) {
		ctx, cancel := context.WithCancel(w.ctx)
		timer := time.AfterFunc(silenceLimit, cancel)
		deadline.timer.Store(timer)
		deadline.since.Store(new(time.Now()))
		_, err := pinger.SeedBrokers()[0].Request(ctx, operation.NewBrokersRequest())
		hasExpired := !timer.Stop()
		cancel()

		// A command's own timeouts can end it before silenceLimit, and its result then lacks this broker too.
		isOverdue := w.ctx.Err() != nil && time.Since(*deadline.since.Load()) >= WhyTimeout

		// Any other failure is as quick for the command's own requests, which then report its cause.
		timeout, ok := errors.AsType[net.Error](err)
		for _, abort := range w.record(address, err != nil && (hasExpired || isOverdue) || ok && timeout.Timeout()) {
			abort()
		}
	}
}

// pingDeadline starts a ping's time again at each response. The first ping takes seven round
// trips with TLS and SCRAM, and their sum would make a distant broker look silent.
type pingDeadline struct {
	timer atomic.Pointer[time.Timer]
	since atomic.Pointer[time.Time] // the ping's start or the last response
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (d *pingDeadline) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if timer := d.timer.Load(); timer != nil && err == nil {
		timer.Reset(silenceLimit)
		d.since.Store(new(time.Now()))
	}
}

// record stores the result of a ping, and returns the aborts to call.
func (w *watchdog) record(address string, isSilent bool) (aborts []func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	broker := w.mu.brokers[address]
	broker.isSilent = isSilent
	if isSilent {
		broker.wasSilent = true
		aborts, broker.aborts = broker.aborts, nil
	}
	return aborts
}

// stop holds the lock while it cancels, so that no late dial adds a goroutine during the wait.
func (w *watchdog) stop(cancel context.CancelFunc) {
	w.mu.Lock()
	cancel()
	w.mu.Unlock()
	w.pingers.Wait()
}

// describeSilent returns a clause about the brokers that have been silent, or "".
func (w *watchdog) describeSilent(r *reach) string {
	w.mu.Lock()
	defer w.mu.Unlock()

	var names []string
	for _, address := range slices.Sorted(maps.Keys(w.mu.brokers)) {
		if w.mu.brokers[address].wasSilent {
			names = append(names, r.name(address))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return strings.Join(names, " and ") + " did not respond in time"
}
