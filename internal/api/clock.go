package api

import "time"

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
