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
	// IsValid reports whether a right clock can show a time.
	IsValid(time.Time) bool
}

// arrival is when a request arrived, in ms, by the cluster's clock and by this broker's. They
// differ only while this broker's clock is valid and an hour or more from the majority's.
type arrival struct{ cluster, own int64 }

// latest returns the time to store in what expires by its age. The majority may be the wrong side,
// and a time that is too early deletes data, whereas one that is too late only keeps it longer.
func (a arrival) latest() int64 { return max(a.cluster, a.own) }

// stampRequest returns when a request arrived.
func (b *Broker) stampRequest(q *Request) arrival {
	b.awaitClock()
	cluster := b.stamp(q.Received).UnixMilli()
	if b.Clock != nil && !b.Clock.IsValid(q.Received) {
		return arrival{cluster: cluster, own: cluster}
	}
	return arrival{cluster: cluster, own: q.Received.UnixMilli()}
}

// stampCommit returns the commit time of offsets. A commit that is denied does not wait: a broker
// without metadata denies them all, and cannot ask for the time until it has some.
func (b *Broker) stampCommit(q *Request, denied wire.Code) int64 {
	if denied != wire.None {
		return q.Received.UnixMilli()
	}
	return b.stampRequest(q).latest()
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
