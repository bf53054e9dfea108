package api

import (
	"slices"
	"sync"
	"time"

	"barnabas/internal/replica"
)

// fetchSet holds the partitions of a request, or of a session, whose subscriptions
// persist. It tracks which of them may have changed.
type fetchSet struct {
	list       []*fetchPartition // in the order that the client named them
	free       []*fetchPartition // for reuse
	taken      []*fetchPartition // the last result of take, whose memory is reused
	access     fetchAccess       // what the partitions were last authorized for
	persistent bool              // the partitions stay subscribed

	uncounted int64 // requests since counted; see countRequest
	counted   time.Time

	mu struct {
		sync.Mutex
		dirty    []*fetchPartition // may have changed; in the order in which they will be read
		changes  int               // counts calls of Changed
		seen     int               // the value of changes at the last read
		parked   *fetching         // waits for changes; nil: none
		bytes    int               // that the parked one has found so far
		draining bool              // pipelined requests do not wait
	}
}

// add returns a new partition of the set.
func (s *fetchSet) add() *fetchPartition {
	var p *fetchPartition
	if n := len(s.free); n > 0 {
		p, s.free = s.free[n-1], s.free[:n-1]
	} else {
		p = &fetchPartition{hw: -1, lso: -1, start: -1, next: noCursor}
	}
	p.set, p.sub.Owner, p.at = s, p, len(s.list)
	s.list = append(s.list, p)
	return p
}

func (s *fetchSet) empty() bool { return len(s.list) == 0 }

// take clears the dirty marks and returns the partitions to read: all, or only the
// dirty ones.
func (s *fetchSet) take(onlyDirty bool) []*fetchPartition {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.seen = s.mu.changes
	s.taken, s.mu.dirty = s.mu.dirty, s.taken[:0]
	for _, p := range s.taken {
		p.dirty = false
	}
	if onlyDirty {
		return s.taken
	}
	return s.list
}

// remove takes a partition out. dropRemoved must follow.
func (s *fetchSet) remove(p *fetchPartition) {
	p.sub.Unsubscribe()
	last := len(s.list) - 1
	s.list[p.at] = s.list[last]
	s.list[p.at].at = p.at
	s.list[last] = nil
	s.list = s.list[:last]
	p.at = -1
}

// dropRemoved unmarks the removed partitions, in one pass however many they are.
func (s *fetchSet) dropRemoved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.dirty = slices.DeleteFunc(s.mu.dirty, func(p *fetchPartition) bool { return p.at < 0 })
}

// mark schedules a partition for the next read.
func (s *fetchSet) mark(p *fetchPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.markLocked(p)
}

func (s *fetchSet) markLocked(p *fetchPartition) {
	if !p.dirty {
		p.dirty = true
		s.mu.dirty = append(s.mu.dirty, p)
	}
}

// Changed is called by the partition, under its lock.
func (p *fetchPartition) Changed(_ *replica.Subscription, bytes int) {
	s := p.set
	s.mu.Lock()
	s.mu.changes++
	s.markLocked(p)
	f := s.mu.parked
	if f != nil {
		if bytes != replica.Unknown {
			s.mu.bytes += min(bytes, p.maxBytes)
		}
		if bytes != replica.Unknown && s.mu.bytes < f.minBytes {
			f = nil
		} else {
			s.mu.parked = nil
		}
	}
	s.mu.Unlock()
	if f != nil {
		f.q.Later(f.wait.resume)
	}
}

// subscribe subscribes to the changes of every local partition.
func (s *fetchSet) subscribe() {
	for _, p := range s.list {
		if p.part != nil && !p.sub.Subscribed() {
			p.part.Subscribe(&p.sub)
		}
	}
}

// unsubscribe cancels the subscriptions.
func (s *fetchSet) unsubscribe() {
	for _, p := range s.list {
		p.sub.Unsubscribe()
	}
}

// keptPartitions bounds the entries that a request leaves for reuse.
const keptPartitions = 64

// memory returns the set's memory, emptied, for the set of another request.
func (s *fetchSet) memory() fetchSet {
	for _, p := range s.list {
		if len(s.free) < keptPartitions {
			*p = fetchPartition{hw: -1, lso: -1, start: -1, next: noCursor}
			s.free = append(s.free, p)
		}
	}
	clear(s.list)
	return fetchSet{list: s.list[:0], free: s.free}
}
