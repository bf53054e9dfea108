package fetchsession

import (
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

// Contents are what a session holds.
type Contents interface {
	// Retire is called when the session has ended or was evicted.
	Retire()
}

// Options describe a new session.
type Options struct {
	Contents   Contents
	Partitions int
	UsesIDs    bool // its requests identify topics by id
	Follower   bool
	Broker     Broker // valid for a follower
}

// Broker is one registration of a follower.
type Broker struct {
	ID    int32
	Epoch int64 // -1 if unknown, as before Fetch v15
}

// precedes reports whether the same broker has registered again as next.
func (b Broker) precedes(next Broker) bool {
	return b.ID == next.ID && b.Epoch >= 0 && b.Epoch < next.Epoch
}

// Session is an entry of the cache. Only one request at a time may call Advance and SetSize.
type Session struct {
	id         int32
	cache      *Cache
	contents   Contents
	usesIDs    bool
	created    time.Time
	privileged bool      // a follower's
	broker     Broker    // valid if privileged
	activity   *Activity // nil unless privileged
	epoch      int32     // that the next request must have

	// For eviction.
	used atomic.Int64 // the time of the last request, as a duration since created
	size int          // partitions; written under Cache.mu, by the request that may call SetSize

	// Guarded by Cache.mu; see candidates.
	orderedUse time.Time                           // not after lastUsed
	at         struct{ byUse, byAge, byValue int } // positions in the heaps
}

// Activity is when a follower last used its session (replica.FollowerSession). It is allocated
// separately, because partitions keep it after the session has ended.
type Activity struct{ sinceOrigin atomic.Int64 }

// origin keeps an Activity on the monotonic clock. A step of the wall clock must neither remove
// a follower from the ISR nor keep it there.
var origin = time.Now()

// LastFetch returns the time of the session's last request.
func (a *Activity) LastFetch() time.Time {
	sinceOrigin := a.sinceOrigin.Load()
	if sinceOrigin == 0 {
		return time.Time{} // there was none
	}
	return origin.Add(time.Duration(sinceOrigin))
}

func (a *Activity) record(now time.Time) { a.sinceOrigin.Store(int64(now.Sub(origin))) }

// ID returns the id by which the client names the session.
func (s *Session) ID() int32 { return s.id }

// UsesIDs returns Options.UsesIDs.
func (s *Session) UsesIDs() bool { return s.usesIDs }

// OfFollower returns Options.Follower.
func (s *Session) OfFollower() bool { return s.privileged }

// Activity returns nil for a consumer's session, even if a follower continues it.
func (s *Session) Activity() replica.FollowerSession {
	if s.activity == nil {
		return nil // an interface that holds a nil pointer is not nil
	}
	return s.activity
}

// RecordActivity notes that a follower's request has arrived.
func (s *Session) RecordActivity() { s.activity.record(s.cache.now()) }

// SetSize records the number of partitions. Small sessions are evicted first.
func (s *Session) SetSize(partitions int) {
	if partitions != s.size {
		s.cache.resize(s, partitions)
	}
}

// Advance checks an incremental request, and moves on to the next epoch. With activity, it also
// does what RecordActivity does.
func (s *Session) Advance(epoch int32, usesIDs, activity bool) wire.Code {
	switch {
	case s.cache.find(s.id) != s:
		return wire.FetchSessionIDNotFound
	case s.epoch != epoch:
		return wire.InvalidFetchSessionEpoch
	case s.usesIDs != usesIDs:
		return wire.FetchSessionTopicIDError
	}
	s.epoch++
	if s.epoch <= 0 { // after an overflow; 0 and -1 mean a full fetch
		s.epoch = 1
	}
	now := s.cache.now()
	s.used.Store(int64(now.Sub(s.created)))
	if activity {
		s.activity.record(now)
	}
	return wire.None
}

func (s *Session) lastUsed() time.Time { return s.created.Add(time.Duration(s.used.Load())) }

func (s *Session) lessThan(other *Session) bool {
	if s.privileged != other.privileged {
		return other.privileged
	}
	return s.size < other.size
}
