package tier

import (
	"container/list"
	"sync"
	"time"

	"barnabas/internal/replica"
)

const (
	// reserveFor is how long an unfinished download is kept for its reader's next fetch. Without that,
	// more readers than fit would evict each other's downloads, and none would progress.
	reserveFor = 2 * time.Second
	// keepUnreadFor is how long a chunk that was not read to its end is kept beyond that, while any reader
	// progresses. A consumer of many partitions takes that long to come back to each.
	keepUnreadFor = time.Minute

	retryAfter = 500 * time.Millisecond // a failed download
	failsFor   = 10 * time.Second       // how long a fetch gets the error of a download that is being retried
	roomPoll   = 20 * time.Millisecond  // how often those that found no room try again
	entrySize  = 512                    // what an entry costs besides its value
)

// cache holds downloads in memory. Its capacity covers those in progress and those being sent.
type cache struct {
	capacity   int64
	maxPending int
	spawn      func(func())
	keepUnread time.Duration // zero for entries that readers never finish
	mu         struct {
		sync.Mutex // also guards the entries
		entries    map[cacheKey]*entry
		order      list.List // of *entry, least recently used first
		used       int64
		pending    int
		blocked    waiters // found no room
		// stalled and lastBlocked span the time in which readers have found no room, and none has progressed.
		stalled, lastBlocked time.Time
	}
}

// cacheKey names an immutable range of an object.
type cacheKey struct {
	object   string
	position int64
}

// A waiter is woken once, with no lock held, when it should ask again.
type waiter interface{ Wake() }

type waiters map[waiter]bool

func (all waiters) Wake() {
	for w := range all {
		w.Wake()
	}
}

type entry struct {
	key      cacheKey
	size     int64
	element  *list.Element
	value    any     // nil until it is downloaded, then constant
	waiters  waiters // not nil during a download
	err      error
	failed   time.Time
	pins     int
	reserved time.Time // until when
	unread   time.Time // until when it is kept, unless the cache stalls
}

// lookup is a request to a cache.
type lookup struct {
	key      cacheKey
	size     int64
	download func() (any, error)
	waiter   waiter // nil for a read-ahead, which takes only spare room
	patient  bool   // the waiter prefers the result of a retry to the last error
}

func newCache(capacity int64, maxPending int, spawn func(func())) *cache {
	c := &cache{capacity: capacity, maxPending: maxPending, spawn: spawn}
	c.mu.entries = map[cacheKey]*entry{}
	return c
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.used
}

// get returns an entry, which the caller must unpin, or replica.ErrPending, or the error of a recent download.
func (c *cache) get(q lookup) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now, e := time.Now(), c.mu.entries[q.key]
	if e == nil {
		if !c.makeRoomLocked(q.size+entrySize, q.waiter == nil, now) {
			c.blockLocked(q.waiter, now)
			return nil, replica.ErrPending
		}
		e = &entry{key: q.key, size: q.size + entrySize}
		e.element = c.mu.order.PushBack(e)
		c.mu.entries[q.key] = e
		c.mu.used += e.size
	}
	c.mu.order.MoveToBack(e.element)

	if e.value != nil {
		e.pins++
		if q.waiter != nil {
			c.noteProgressLocked(e, now)
		}
		return e, nil
	}

	// Only the first reader starts a download. It runs on a goroutine of the Manager, so the end of that
	// reader's request does not cancel it for the others (invariant 7).
	if e.waiters == nil {
		if e.err != nil && (now.Sub(e.failed) < retryAfter || c.mu.pending >= c.maxPending) {
			return nil, e.err
		}
		e.waiters = waiters{}
		c.mu.pending++
		c.spawn(func() { c.fill(e, q.download) })
	}

	if q.waiter != nil {
		e.waiters[q.waiter] = true
	}
	if e.err != nil && !q.patient && now.Sub(e.failed) < failsFor {
		return nil, e.err
	}
	return nil, replica.ErrPending
}

func (c *cache) fill(e *entry, download func() (any, error)) {
	value, err := download()
	c.mu.Lock()
	if e.err = err; err == nil {
		e.value, e.reserved = value, time.Now().Add(reserveFor)
		c.noteProgressLocked(e, time.Now())
	} else {
		e.failed = time.Now()
	}
	waiting := e.waiters
	e.waiters = nil
	c.mu.pending--
	c.mu.Unlock()
	waiting.Wake()
}

// unpin ends a use of an entry, and of a chunk's bytes. finished says that the reader will not return to it.
func (c *cache) unpin(e *entry, finished bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.pins--
	if finished {
		e.reserved = time.Time{}
		e.unread = time.Time{}
	}
}

func (c *cache) noteProgressLocked(e *entry, now time.Time) {
	e.unread = now.Add(c.keepUnread)
	c.mu.stalled = time.Time{}
}

// noteBlockedLocked gives up the unread entries once readers have waited in vain for reserveFor.
// The readers of those entries have left or paused.
func (c *cache) noteBlockedLocked(now time.Time) {
	nobodyWaited := now.Sub(c.mu.lastBlocked) > reserveFor
	c.mu.lastBlocked = now
	if c.mu.stalled.IsZero() || nobodyWaited {
		c.mu.stalled = now
	}
	if now.Sub(c.mu.stalled) < reserveFor {
		return
	}
	c.mu.stalled = now
	for _, e := range c.mu.entries {
		if e.pins == 0 {
			e.unread = time.Time{}
		}
	}
}

func (e *entry) evictable(now time.Time) bool {
	inUse := e.pins > 0 || e.waiters != nil
	awaited := now.Before(e.reserved) || now.Before(e.unread)
	return !inUse && !awaited
}

// makeRoomLocked evicts entries until size fits. What exceeds the capacity fits an empty cache.
func (c *cache) makeRoomLocked(size int64, readAhead bool, now time.Time) bool {
	needed, maxPending := min(size, c.capacity), c.maxPending
	if readAhead {
		needed, maxPending = size+c.capacity/4, maxPending/2
	}
	if c.mu.pending >= maxPending {
		return false
	}
	for next := c.mu.order.Front(); next != nil && c.mu.used+needed > c.capacity; {
		e := next.Value.(*entry)
		next = next.Next()
		if e.evictable(now) {
			c.mu.order.Remove(e.element)
			delete(c.mu.entries, e.key)
			c.mu.used -= e.size
			recycle(e.value)
		}
	}
	return c.mu.used+needed <= c.capacity
}

func (c *cache) blockLocked(w waiter, now time.Time) {
	if w == nil {
		return
	}
	c.noteBlockedLocked(now)
	if c.mu.blocked == nil {
		c.mu.blocked = waiters{}
		c.spawn(func() {
			time.Sleep(roomPoll)
			c.mu.Lock()
			blocked := c.mu.blocked
			c.mu.blocked = nil
			c.mu.Unlock()
			blocked.Wake()
		})
	}
	c.mu.blocked[w] = true
}
