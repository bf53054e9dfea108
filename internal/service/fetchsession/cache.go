// Package fetchsession is the cache of fetch sessions (KIP-227, Kafka's FetchSessionCache). It owns
// their ids and epochs, and decides on eviction. A session's partitions and waiting requests are its
// [Contents], which belong to the handler of Fetch.
//
// Cache.mu guards the table. It is not held while Contents are called, and an incremental fetch
// does not take it.
//
// Invariants:
//  1. The Contents of a session that leaves the cache are retired exactly once.
package fetchsession

import (
	"math/rand/v2"
	"sync"
	"time"
)

// protection is how long a new or recently used session is protected from eviction
// (KafkaConfig.MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS).
const protection = 120 * time.Second

// Cache is safe for concurrent use.
type Cache struct {
	slots  int // max.incremental.fetch.session.cache.slots
	now    func() time.Time
	lookup sync.Map // mu.byID, for reading without the lock

	mu struct {
		sync.Mutex
		byID      map[int32]*Session
		evictions int64
	}
}

// NewCache returns a cache of at most that many sessions.
func NewCache(slots int, now func() time.Time) *Cache {
	c := &Cache{slots: slots, now: now}
	c.mu.byID = make(map[int32]*Session)
	return c
}

// Add initializes a zero Session and gives it an id. It returns false if the cache is full.
func (c *Cache) Add(s *Session, o Options) bool {
	now := c.now()
	s.cache = c
	s.contents = o.Contents
	s.usesIDs = o.UsesIDs
	s.privileged = o.Follower
	s.created = now
	s.epoch = 1
	s.SetSize(o.Partitions)
	if o.Follower {
		s.activity = new(Activity)
		s.activity.record(now)
		s.broker = o.Broker
		c.endAbandoned(o.Broker, now)
	}
	return c.insert(s, now)
}

// Find returns the Contents of a session, or nil.
func (c *Cache) Find(id int32) Contents {
	if s := c.find(id); s != nil {
		return s.contents
	}
	return nil
}

func (c *Cache) insert(session *Session, now time.Time) bool {
	c.mu.Lock()
	var victim *Session
	if len(c.mu.byID) >= c.slots {
		victim = c.victimLocked(session, now)
		if victim == nil {
			c.mu.Unlock()
			return false
		}
		delete(c.mu.byID, victim.id)
		c.lookup.Delete(victim.id)
		c.mu.evictions++
	}
	for session.id == 0 || c.mu.byID[session.id] != nil {
		session.id = rand.Int32N(1<<31-1) + 1
	}
	c.mu.byID[session.id] = session
	c.lookup.Store(session.id, session)
	c.mu.Unlock()
	if victim != nil {
		victim.contents.Retire()
	}
	return true
}

// victimLocked chooses the session to evict for a new one: a stale session, else the
// smallest evictable session that is smaller or less privileged.
func (c *Cache) victimLocked(session *Session, now time.Time) *Session {
	var oldest, least *Session
	for _, other := range c.mu.byID {
		if oldest == nil || other.lastUsed().Before(oldest.lastUsed()) {
			oldest = other
		}
		evictable := now.Sub(other.created) > protection || session.privileged && !other.privileged
		if evictable && (least == nil || other.lessThan(least)) {
			least = other
		}
	}
	if oldest != nil && now.Sub(oldest.lastUsed()) > protection {
		return oldest
	}
	if least != nil && least.lessThan(session) {
		return least
	}
	return nil
}

// endAbandoned ends the sessions of followers that have stopped using them, and those from earlier
// registrations of the follower that opens a new one. A follower that restarts cannot end its
// session, which holds every partition that it fetched and is notified of each append to them.
// Eviction would remove it only once the cache is full.
func (c *Cache) endAbandoned(opener Broker, now time.Time) {
	var abandoned []int32
	c.mu.Lock()
	for id, session := range c.mu.byID {
		unused := now.Sub(session.lastUsed()) > protection
		if session.privileged && (unused || session.broker.precedes(opener)) {
			abandoned = append(abandoned, id)
		}
	}
	c.mu.Unlock()
	for _, id := range abandoned {
		c.End(id)
	}
}

// End removes a session that its client no longer needs.
func (c *Cache) End(id int32) {
	c.mu.Lock()
	session := c.mu.byID[id]
	delete(c.mu.byID, id)
	c.lookup.Delete(id)
	c.mu.Unlock()
	if session != nil {
		session.contents.Retire()
	}
}

// find returns the session of an id, or nil.
func (c *Cache) find(id int32) *Session {
	found, _ := c.lookup.Load(id)
	session, _ := found.(*Session)
	return session
}

// Len returns how many sessions there are.
func (c *Cache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.mu.byID)
}

// Stats describes the fetch session cache.
type Stats struct {
	Sessions, Partitions int
	Evictions            int64
}

// Stats returns the current values.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := Stats{Sessions: len(c.mu.byID), Evictions: c.mu.evictions}
	for _, session := range c.mu.byID {
		all.Partitions += int(session.size.Load())
	}
	return all
}
