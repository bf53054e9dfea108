package clients

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"unique"
)

// The times in this file are seconds, as Topics.second numbers them.
const (
	// A rate covers the current period and the one before it.
	ratePeriod = 30
	// activeAge is how long an entry is safe from being dropped for another.
	activeAge = 60

	// maxUsersOfTopic bounds the writers of a topic, and its readers.
	maxUsersOfTopic = 1024
	// reservedUsers of each topic and role are admitted even if the table is full.
	reservedUsers = 4
)

// topicUsers are the clients of one topic.
type topicUsers struct {
	lists  [2]userList // by Role
	topics *Topics
	slot   *atomic.Value // the topic's Hosted.Users

	// mu also serializes the additions to the lists, and the removals from them.
	mu struct {
		sync.Mutex
		released bool
	}
}

// userList is the writers of a topic, or its readers.
type userList struct {
	// last is the last use by an application, with or without an entry (invariant 5).
	last atomic.Int64
	// recent is the entry of the last request, which saves the cache misses of the map.
	recent atomic.Pointer[entry]
	// unlisted is the last request of a client that got no entry, or has lost it.
	unlisted atomic.Int64
	entries  sync.Map // unique.Handle[user] to *entry

	// Guarded by topicUsers.mu.
	size    int
	trimmed int64
}

// entry is one client's writing or reading of a topic.
type entry struct {
	user  unique.Handle[user]
	first int64
	last  atomic.Int64    // or dropped
	bytes [2]atomic.Int64 // of last's period and the one before, by the period's parity
}

// dropped in entry.last tells a request that has just found the entry to ask for another.
const dropped = -1

// count adds a request to a client's entry, and reports whether there is one.
func (l *userList) count(key unique.Handle[user], bytes int, now int64) bool {
	if e := l.recent.Load(); e != nil && e.user == key && e.count(bytes, now) {
		return true
	}

	found, ok := l.entries.Load(key)
	if !ok {
		return false
	}
	e := found.(*entry)
	l.recent.Store(e)
	return e.count(bytes, now)
}

func (e *entry) count(bytes int, now int64) bool {
	last := e.last.Load()
	for last != dropped && last < now && !e.last.CompareAndSwap(last, now) {
		last = e.last.Load()
	}
	if last == dropped {
		return false
	}

	// Only the request that has moved last into a new period clears the counters. A concurrent request of
	// the same client may lose its bytes to that, which a rate can afford.
	period := max(last, now) / ratePeriod
	for p := max(last/ratePeriod+1, period-1); p <= period; p++ {
		e.bytes[p%2].Store(0)
	}
	if bytes > 0 {
		e.bytes[period%2].Add(int64(bytes))
	}
	return true
}

// rate returns the bytes per second. elapsed is the time since Topics.began, in seconds.
func (e *entry) rate(last int64, elapsed float64) int64 {
	oldest := (int64(elapsed)+1)/ratePeriod - 1

	var bytes int64
	for p := max(0, oldest, last/ratePeriod-1); p <= last/ratePeriod; p++ {
		bytes += e.bytes[p%2].Load()
	}
	start := max(e.first, oldest*ratePeriod) - 1
	return int64(float64(bytes) / max(1, elapsed-float64(start)))
}

// admit gives a client an entry, and reports whether there was room.
func (t *topicUsers) admit(l *userList, key unique.Handle[user], now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.released {
		return false
	}
	if _, admitted := l.entries.Load(key); admitted { // by another request of the client
		return true
	}

	// A client that gets no entry comes here with every request, so a full list is searched only once a second.
	isFull := func() bool { return l.size >= maxUsersOfTopic || l.size >= reservedUsers && t.topics.isFull() }
	if isFull() && l.trimmed < now {
		l.trimmed = now
		t.dropLocked(l, endOfOldestQuarter(l.appendTimes(nil), now))
	}
	if isFull() {
		raise(&l.unlisted, now)
		return false
	}

	e := &entry{user: key, first: now}
	e.last.Store(now)
	l.entries.Store(key, e)
	l.size++
	t.topics.entries.Add(1)
	return true
}

// each calls f with the entries and the times of their last requests. It takes no lock.
func (l *userList) each(f func(e *entry, last int64)) {
	for _, found := range l.entries.Range {
		e := found.(*entry)
		if last := e.last.Load(); last != dropped {
			f(e, last)
		}
	}
}

func (l *userList) appendTimes(times []int64) []int64 {
	l.each(func(_ *entry, last int64) { times = append(times, last) })
	return times
}

// endOfOldestQuarter returns the time up to which entries make room. It spares the active ones.
func endOfOldestQuarter(times []int64, now int64) int64 {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return min(times[len(times)/4], now-activeAge-1)
}

// dropLocked removes the entries that were last used at or before a time.
func (t *topicUsers) dropLocked(l *userList, until int64) {
	l.each(func(e *entry, last int64) {
		if last > until || !e.last.CompareAndSwap(last, dropped) {
			return
		}
		raise(&l.unlisted, last)
		l.entries.Delete(e.user)
		l.size--
		t.topics.entries.Add(-1)
	})
}

// Release gives back the entries of a topic that has ended on this broker. t may be nil.
func (t *topicUsers) Release() {
	if t == nil {
		return
	}
	t.slot.CompareAndSwap(t, (*topicUsers)(nil))

	t.topics.mu.Lock()
	delete(t.topics.mu.all, t)
	t.topics.mu.Unlock()

	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.released = true
	for role := range t.lists {
		for t.lists[role].size > 0 { // a concurrent request saves its entry from one pass
			t.dropLocked(&t.lists[role], math.MaxInt64)
		}
	}
}
