package server

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

var errTooManyFromAddress = errors.New("too many connections from this address (max.connections.per.ip)")

// connLimit counts connections (Kafka's ConnectionQuotas).
type connLimit struct {
	evictIdle func(saturated time.Duration) // called without mu when descriptors run out
	waiting   atomic.Int64

	mu struct {
		sync.Mutex
		limits               Limits
		total                int
		byHost               map[string]int
		byListener           map[string]int
		waitedFrom, waitedTo time.Time     // the last period in which connections waited for descriptors
		changed              chan struct{} // closed when a connection leaves or the limits change
	}
}

func newConnLimit(l Limits) *connLimit {
	q := &connLimit{}
	q.mu.limits = l
	q.mu.byHost = make(map[string]int)
	q.mu.byListener = make(map[string]int)
	q.mu.changed = make(chan struct{})
	return q
}

func (q *connLimit) set(l Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.limits = l
	q.bumpLocked()
}

func (q *connLimit) bumpLocked() {
	close(q.mu.changed)
	q.mu.changed = make(chan struct{})
}

// enter counts a new connection. It is rejected if its address is at the limit. If the
// listener or the broker is, enter waits for a slot, as Kafka does. An inter-broker
// connection may exceed the broker's limit; evict then closes another.
func (q *connLimit) enter(l *Listener, host string, stop <-chan struct{}, evict func()) error {
	q.mu.Lock()
	limit, ok := q.mu.limits.MaxPerIPOf[host]
	if !ok {
		limit = q.mu.limits.MaxPerIP
	}
	if q.mu.byHost[host] >= limit {
		q.mu.Unlock()
		return errTooManyFromAddress
	}
	q.mu.byHost[host]++

	for {
		full := q.mu.limits.MaxConnections > 0 && q.mu.total >= q.mu.limits.MaxConnections
		most := q.mu.limits.MaxOfListener[l.Name]
		listenerFull := most > 0 && q.mu.byListener[l.Name] >= most
		if full && l.InterBroker && !listenerFull {
			q.admitLocked(l)
			q.mu.Unlock()
			evict()
			return nil
		}
		if !full && !listenerFull {
			q.admitLocked(l)
			q.mu.Unlock()
			return nil
		}
		if !q.waitLocked(stop) {
			q.leaveHostLocked(host)
			q.mu.Unlock()
			return net.ErrClosed
		}
	}
}

// waitLocked releases mu until a slot may be free, and returns false once stop is closed. If the
// descriptors have run out, it first calls evictIdle with the time for which that has delayed
// connections, and waits at most evictRetry.
func (q *connLimit) waitLocked(stop <-chan struct{}) bool {
	changed, descriptors := q.mu.changed, q.mu.limits.Descriptors
	exhausted := descriptors > 0 && q.mu.total >= descriptors
	if now := time.Now(); exhausted {
		if now.Sub(q.mu.waitedTo) > time.Second {
			q.mu.waitedFrom = now
		}
		q.mu.waitedTo = now
	}
	saturated := q.mu.waitedTo.Sub(q.mu.waitedFrom)
	q.mu.Unlock()
	defer q.mu.Lock()
	q.waiting.Add(1)
	defer q.waiting.Add(-1)
	var retry <-chan time.Time
	if exhausted {
		q.evictIdle(saturated)
		retry = time.After(evictRetry)
	}
	select {
	case <-changed:
	case <-retry:
	case <-stop:
		return false
	}
	return true
}

func (q *connLimit) usage() (open, waiting int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return int64(q.mu.total), q.waiting.Load()
}

func (q *connLimit) admitLocked(l *Listener) {
	q.mu.total++
	q.mu.byListener[l.Name]++
}

func (q *connLimit) leaveHostLocked(host string) {
	if q.mu.byHost[host]--; q.mu.byHost[host] <= 0 {
		delete(q.mu.byHost, host)
	}
}

// leave releases a connection's slot.
func (q *connLimit) leave(l *Listener, host string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.total--
	q.mu.byListener[l.Name]--
	q.leaveHostLocked(host)
	q.bumpLocked()
}
