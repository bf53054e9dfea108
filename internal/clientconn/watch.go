package clientconn

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/security"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// silenceLimit outlasts a pause of eight seconds, and lets a command end within fifteen.
	silenceLimit = 10 * time.Second
	// pingAfter is how long a client waits for a broker before the first ping, and between two.
	pingAfter = time.Second
	// fetchWait is how much longer a fetch waits, since a broker holds it for that long while there are no records.
	fetchWait     = 5 * time.Second
	checkInterval = pingAfter / 4
	// overdueAfter is when a broker is worth naming, because a caller's own timeout may have left it out.
	overdueAfter = 3 * time.Second
	// forgetAfter is how long a silent broker is still pinged once nobody dials it.
	forgetAfter = time.Minute
)

// SilentError is the cause of a failed connection to a broker that does not respond.
type SilentError struct {
	Address string
	ID      int32 // negative if the broker is known only as a bootstrap server
}

// Broker returns how a message calls the broker.
func (e *SilentError) Broker() string {
	if e.ID < 0 {
		return "the broker at " + e.Address
	}
	return fmt.Sprintf("broker %d at %s", e.ID, e.Address)
}

func (e *SilentError) Error() string { return e.Broker() + " did not respond in time" }

// Watch makes a broker that hangs look like one that has crashed, which clients get around at once: it
// closes that broker's connections and fails further dials, until it responds again. Shorter timeouts would
// not do. They also fail a broker that is only slow, and each of many requests would wait for them again.
//
// All clients of a command or a server share one Watch. [Watch.Close] ends its goroutines.
type Watch struct {
	onSilent func(*SilentError)
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu struct { // guards the map and the fields of its values
		sync.Mutex
		brokers map[string]*broker // by address
	}
}

type broker struct {
	address       string
	id            int32
	uses          map[*use]bool
	dialed, heard time.Time
	pinged        time.Time // when the ping in flight began, or zero
	isSilent      bool
}

// use is a dial, and then its connection.
type use struct {
	pinger  pinger
	abort   func()
	due     time.Time // when its wait for the broker calls for a ping
	waits   int       // the dials, reads and writes in progress
	aborted *SilentError
}

// NewWatch returns a Watch. onSilent may be nil. It is called for each ping that stays without a response,
// from any goroutine, and at the latest by Close for a ping that is then overdue.
func NewWatch(onSilent func(*SilentError)) *Watch {
	w := &Watch{onSilent: onSilent}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.mu.brokers = map[string]*broker{}
	return w
}

// Close ends the pings. Clients that are still open go on without them.
func (w *Watch) Close() {
	// With the lock, no late dial adds a goroutine during the wait.
	w.mu.Lock()
	w.cancel()
	w.mu.Unlock()
	w.running.Wait()
}

// Overdue returns the brokers that are silent, or whose ping is overdue, by address.
func (w *Watch) Overdue() (overdue []*SilentError) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(w.mu.brokers)) {
		b := w.mu.brokers[address]
		if b.isSilent || b.heard.Before(b.pinged) && time.Since(b.pinged) >= overdueAfter {
			overdue = append(overdue, &SilentError{address, b.id})
		}
	}
	return overdue
}

// OnBrokerConnect implements kgo.HookBrokerConnect, which alone tells the id of the broker at an address.
func (w *Watch) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if b := w.mu.brokers[net.JoinHostPort(meta.Host, strconv.Itoa(int(meta.Port)))]; b != nil && meta.NodeID >= 0 {
		b.id = meta.NodeID
	}
}

func (w *Watch) dialer(dial security.DialFunc, p pinger) security.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		u := &use{pinger: p, abort: cancel, waits: 1, due: time.Now().Add(pingAfter)}
		b, silent := w.admit(address, u)
		if silent != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: silent}
		}

		conn, err := dial(ctx, network, address)

		w.mu.Lock()
		silent = u.aborted
		u.waits--
		u.abort = func() { _ = conn.Close() } // its user gets the error
		if err != nil {
			delete(b.uses, u)
		}
		w.mu.Unlock()

		switch {
		case silent != nil && err == nil:
			_ = conn.Close() // nothing was sent
			fallthrough
		case silent != nil:
			return nil, &net.OpError{Op: "dial", Net: network, Err: silent}
		case err != nil:
			return nil, err
		}
		return &watchedConn{Conn: conn, watch: w, broker: b, use: u}, nil
	}
}

// admit adds a use to a broker, unless that is silent.
func (w *Watch) admit(address string, u *use) (*broker, *SilentError) {
	w.mu.Lock()
	defer w.mu.Unlock()

	b := w.mu.brokers[address]
	if b == nil {
		b = &broker{address: address, id: -1, uses: map[*use]bool{}}
		if w.ctx.Err() == nil {
			w.mu.brokers[address] = b
			w.running.Go(func() { w.observe(b) })
		}
	}

	b.dialed = time.Now()
	if b.isSilent {
		return nil, &SilentError{address, b.id}
	}
	b.uses[u] = true
	return b, nil
}

// observe pings a broker while somebody waits for it or it is silent. It ends when the broker is forgotten.
func (w *Watch) observe(b *broker) {
	var p pinger
	for isKnown := true; isKnown; {
		isOpen := pacing.Sleep(w.ctx, checkInterval)

		w.mu.Lock()
		now := time.Now()
		needsPing := b.isSilent
		for u := range b.uses {
			if u.waits > 0 && now.After(u.due) && now.Sub(b.heard) >= pingAfter {
				p, needsPing = u.pinger, true
			}
		}
		isKnown = isOpen && (len(b.uses) > 0 || b.isSilent && now.Sub(b.dialed) < forgetAfter)
		if needsPing {
			b.pinged = now
		}
		if !isKnown {
			delete(w.mu.brokers, b.address)
		}
		w.mu.Unlock()

		if isKnown && needsPing {
			w.record(b, now, p.ping(w.ctx, b.address))
		}
	}
}

// record draws the conclusion from a ping that began at a time.
func (w *Watch) record(b *broker, began time.Time, hasResponded bool) {
	w.mu.Lock()
	b.pinged = time.Time{}
	if hasResponded {
		b.heard = time.Now()
	}
	isUnheard := b.heard.Before(began)
	wasCutShort := w.ctx.Err() != nil
	b.isSilent = isUnheard && !wasCutShort

	silent := &SilentError{b.address, b.id}
	var aborts []func()
	if b.isSilent {
		for u := range b.uses {
			u.aborted = silent
			aborts = append(aborts, u.abort)
		}
		clear(b.uses)
	}
	w.mu.Unlock()

	if isUnheard && time.Since(began) >= overdueAfter && w.onSilent != nil {
		w.onSilent(silent)
	}
	for _, abort := range aborts {
		abort()
	}
}

// pinger checks a broker on a connection of its own, since a broker responds to a connection's requests in order.
type pinger struct {
	dial  security.DialFunc
	limit time.Duration
}

// pingRequest is ApiVersions v0, which a broker serves before a login, but Kafka only once for each connection.
// By its client id, the list of clients counts it among the commands.
var pingRequest = kmsg.NewRequestFormatter(kmsg.FormatterClientID("adminclient-0")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)

// ping reports whether anything but a timeout has come back within the limit. A Kafka that lacks the request
// closes the connection, as does one that has too many. After a crash, the clients' own requests fail as quickly.
func (p pinger) ping(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, p.limit)
	defer cancel()

	for {
		conn, err := p.dial(ctx, "tcp", address)
		if err == nil {
			stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) }) // it fails only once the connection is closed
			if _, err = conn.Write(pingRequest); err == nil {
				_, err = conn.Read(make([]byte, 4096))
			}
			stop()
			_ = conn.Close() // nothing more is needed of it
		}

		if err == nil || !isTimeout(err) && ctx.Err() == nil {
			return true
		}
		if !pacing.Sleep(ctx, checkInterval) { // otherwise the dialer's timeout was the shorter one
			return false
		}
	}
}

// watchedConn tells its Watch when it waits for the broker, and when it hears from it.
// franz-go reads only while it expects a response.
type watchedConn struct {
	net.Conn
	watch     *Watch
	broker    *broker
	use       *use
	isFetcher atomic.Bool // the last request was a fetch
}

func (c *watchedConn) Read(p []byte) (int, error) {
	c.beginWait()
	n, err := c.Conn.Read(p)
	return n, c.endWait("read", n > 0, err)
}

func (c *watchedConn) Write(frame []byte) (int, error) {
	key, _ := parseRequest(frame)
	c.isFetcher.Store(key == kmsg.Fetch || key == kmsg.ShareFetch)

	c.beginWait()
	n, err := c.Conn.Write(frame)
	return n, c.endWait("write", false, err)
}

func (c *watchedConn) beginWait() {
	due := time.Now().Add(pingAfter)
	if c.isFetcher.Load() {
		due = due.Add(fetchWait)
	}

	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	if c.use.waits++; c.use.waits == 1 {
		c.use.due = due
	}
}

func (c *watchedConn) endWait(op string, hasHeard bool, err error) error {
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	c.use.waits--
	if hasHeard {
		c.broker.heard = time.Now()
	}
	if err != nil && c.use.aborted != nil {
		// By net.ErrClosed, franz-go knows to try again.
		return &net.OpError{Op: op, Net: "tcp", Err: fmt.Errorf("%w: %w", c.use.aborted, net.ErrClosed)}
	}
	return err
}

func (c *watchedConn) Close() error {
	c.watch.mu.Lock()
	delete(c.broker.uses, c.use)
	c.watch.mu.Unlock()
	return c.Conn.Close()
}

// NetConn returns the connection below, as that of tls.Conn does.
func (c *watchedConn) NetConn() net.Conn { return c.Conn }
