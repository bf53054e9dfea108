// Package fetchsession is the cache of fetch sessions (KIP-227, Kafka's FetchSessionCache). It owns
// their ids and epochs, and decides on eviction. A session's partitions and waiting requests are its
// [Contents], which belong to the handler of Fetch.
//
// Cache.mu guards the table. It is not held while Contents are called, and an incremental fetch
// takes it only if it changes the number of its partitions.
//
// Invariants:
//  1. The Contents of a session that leaves the cache are retired exactly once.
//  2. Finding a session to evict takes amortized logarithmic time.
package fetchsession

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Cache is safe for concurrent use.
type Cache struct {
	slots  int // max.incremental.fetch.session.cache.slots
	now    func() time.Time
	lookup sync.Map // mu.byID, for reading without the lock

	mu struct {
		sync.Mutex
		byID       map[int32]*Session
		followers  map[int32]*Session // those of byID that are privileged
		candidates candidates
		partitions int // of all sessions
		evictions  int64
	}
}

// NewCache returns a cache of at most that many sessions.
func NewCache(slots int, now func() time.Time) *Cache {
	c := &Cache{slots: slots, now: now}
	c.mu.byID = make(map[int32]*Session)
	c.mu.followers = make(map[int32]*Session)
	c.mu.candidates = newCandidates()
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
	s.size = o.Partitions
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
		victim = c.mu.candidates.victim(session, now)
		if victim == nil {
			c.mu.Unlock()
			return false
		}
		c.removeLocked(victim)
		c.mu.evictions++
	}
	c.addLocked(session)
	c.mu.Unlock()

	if victim != nil {
		victim.contents.Retire()
	}
	return true
}

func (c *Cache) addLocked(session *Session) {
	for session.id == 0 || c.mu.byID[session.id] != nil {
		session.id = rand.Int32N(1<<31-1) + 1
	}

	c.mu.byID[session.id] = session
	if session.privileged {
		c.mu.followers[session.id] = session
	}
	c.mu.candidates.add(session)
	c.mu.partitions += session.size
	c.lookup.Store(session.id, session)
}

func (c *Cache) removeLocked(session *Session) {
	delete(c.mu.byID, session.id)
	delete(c.mu.followers, session.id)
	c.mu.candidates.remove(session)
	c.mu.partitions -= session.size
	c.lookup.Delete(session.id)
}

// resize changes the size of a session, which may have left the cache.
func (c *Cache) resize(session *Session, partitions int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.byID[session.id] == session {
		c.mu.partitions += partitions - session.size
	}
	session.size = partitions
	c.mu.candidates.resized(session)
}

// endAbandoned ends the sessions of followers that have stopped using them, and those from earlier
// registrations of the follower that opens a new one. A follower that restarts cannot end its
// session, which holds every partition that it fetched and is notified of each append to them.
// Eviction would remove it only once the cache is full.
func (c *Cache) endAbandoned(opener Broker, now time.Time) {
	var abandoned []int32
	c.mu.Lock()
	for id, session := range c.mu.followers {
		unused := now.Sub(session.lastUsed()) > protection
		if unused || session.broker.precedes(opener) {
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
	if session != nil {
		c.removeLocked(session)
	}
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
	return Stats{Sessions: len(c.mu.byID), Partitions: c.mu.partitions, Evictions: c.mu.evictions}
}
