package fetchsession

import (
	"container/heap"
	"time"
)

// protection is how long a new or recently used session is protected from eviction
// (KafkaConfig.MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS).
const protection = 120 * time.Second

// candidates keeps the sessions in the orders that eviction needs. A consumer without a session asks for one
// in every fetch, so the choice must not visit them all. Cache.mu guards it.
type candidates struct {
	byUse        order // all sessions, by Session.orderedUse
	byAge        order // the new ones, by creation
	newConsumers order // the new ones that a follower may evict, least valuable first
	established  order // the others, least valuable first
}

func newCandidates() candidates {
	byValue := order{less: (*Session).lessThan, position: func(s *Session) *int { return &s.at.byValue }}
	return candidates{
		byUse: order{
			less:     func(a, b *Session) bool { return a.orderedUse.Before(b.orderedUse) },
			position: func(s *Session) *int { return &s.at.byUse },
		},
		byAge: order{
			less:     func(a, b *Session) bool { return a.created.Before(b.created) },
			position: func(s *Session) *int { return &s.at.byAge },
		},
		newConsumers: byValue,
		established:  byValue,
	}
}

func (c *candidates) add(s *Session) {
	s.orderedUse = s.created
	heap.Push(&c.byUse, s)
	heap.Push(&c.byAge, s)
	if !s.privileged {
		heap.Push(&c.newConsumers, s)
	}
}

func (c *candidates) remove(s *Session) {
	c.byUse.remove(s)
	c.byAge.remove(s)
	c.newConsumers.remove(s)
	c.established.remove(s)
}

// resized is called after the size of a session has changed.
func (c *candidates) resized(s *Session) {
	c.newConsumers.fix(s)
	c.established.fix(s)
}

// victim chooses the session to evict for a new one: a stale session, else the
// smallest evictable session that is smaller or less privileged. It returns nil if there is none.
func (c *candidates) victim(session *Session, now time.Time) *Session {
	if stale := c.stalest(now); stale != nil {
		return stale
	}

	c.endProtection(now)
	least := c.established.first()
	if s := c.newConsumers.first(); session.privileged && s != nil && (least == nil || s.lessThan(least)) {
		least = s
	}
	if least != nil && least.lessThan(session) {
		return least
	}
	return nil
}

// stalest returns the least recently used session, if that is no longer protected.
//
// A fetch notes its time without the lock, so byUse has a lower bound of each. It is corrected only when the
// session seems stale, which happens to one that is in use about once in each period of protection.
func (c *candidates) stalest(now time.Time) *Session {
	for {
		s := c.byUse.first()
		if s == nil || now.Sub(s.orderedUse) <= protection {
			return nil
		}

		used := s.lastUsed()
		if !used.After(s.orderedUse) {
			return s
		}
		s.orderedUse = used
		c.byUse.fix(s)
	}
}

// endProtection makes the sessions evictable that are no longer new.
func (c *candidates) endProtection(now time.Time) {
	for s := c.byAge.first(); s != nil && now.Sub(s.created) > protection; s = c.byAge.first() {
		c.byAge.remove(s)
		c.newConsumers.remove(s)
		heap.Push(&c.established, s)
	}
}

// order is a heap of sessions, each of which knows its position. It implements [heap.Interface].
type order struct {
	sessions []*Session
	less     func(a, b *Session) bool
	position func(*Session) *int
}

// first returns nil if there is no session.
func (o *order) first() *Session {
	if len(o.sessions) == 0 {
		return nil
	}
	return o.sessions[0]
}

func (o *order) contains(s *Session) bool {
	i := *o.position(s)
	return i < len(o.sessions) && o.sessions[i] == s
}

// remove and fix ignore a session that is not in the heap.
func (o *order) remove(s *Session) {
	if o.contains(s) {
		heap.Remove(o, *o.position(s))
	}
}

func (o *order) fix(s *Session) {
	if o.contains(s) {
		heap.Fix(o, *o.position(s))
	}
}

func (o *order) Len() int           { return len(o.sessions) }
func (o *order) Less(i, j int) bool { return o.less(o.sessions[i], o.sessions[j]) }

func (o *order) Swap(i, j int) {
	o.sessions[i], o.sessions[j] = o.sessions[j], o.sessions[i]
	*o.position(o.sessions[i]) = i
	*o.position(o.sessions[j]) = j
}

func (o *order) Push(session any) {
	s := session.(*Session)
	*o.position(s) = len(o.sessions)
	o.sessions = append(o.sessions, s)
}

func (o *order) Pop() any {
	last := len(o.sessions) - 1
	s := o.sessions[last]
	o.sessions[last] = nil
	o.sessions = o.sessions[:last]
	return s
}
