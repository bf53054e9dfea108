package api

import (
	"time"

	"barnabas/internal/protocol/wire"
)

// Clock is the clock that the cluster agrees on. See retention.Clock.
type Clock interface {
	// Await returns once Stamp is ready, which takes at most 2 s after a start.
	Await()
	// Stamp returns the cluster's time for a reading of time.Now.
	Stamp(time.Time) time.Time
}

// stampRequest returns when a request arrived by the cluster's clock, in ms.
func (b *Broker) stampRequest(q *Request) int64 {
	b.awaitClock()
	return b.stamp(q.Received).UnixMilli()
}

// stampCommit is stampRequest, except that a commit that is denied does not wait. A broker without
// metadata denies them all, and cannot ask for the time until it has some.
func (b *Broker) stampCommit(q *Request, denied wire.Code) int64 {
	if denied != wire.None {
		return q.Received.UnixMilli()
	}
	return b.stampRequest(q)
}

func (b *Broker) awaitClock() {
	if b.Clock != nil {
		b.Clock.Await()
	}
}

// stamp does not wait, so a login may use it: other brokers log in to ask for the time.
func (b *Broker) stamp(at time.Time) time.Time {
	if b.Clock == nil {
		return at
	}
	return b.Clock.Stamp(at)
}
