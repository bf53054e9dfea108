package history

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
)

// A running consumer that retention has overtaken resets its position and commits again, often between two
// checks. Only the leader sees that, as a fetch below the log's start, and a fetch names no group. So the
// leader lists such skips in its backlogs. A coordinator claims one if a group has a member with that client
// id, and had not committed beyond the fetch's offset. Many applications share a client id such as "rdkafka",
// so the leader awards a skip only to a group that has stayed the sole claimant for claimTime.

const (
	claimTime = 30 * time.Second // in which every coordinator has checked twice
	skipTime  = 2 * time.Minute  // for which a skip is listed
	maxSkips  = 8                // of a partition
)

// skip is a fetch for an offset that had been deleted.
type skip struct {
	ID     int64  `json:"i"`
	Client string `json:"c"` // as shortClientID leaves it
	Offset int64  `json:"o"`
	Start  int64  `json:"s"` // of the log at that time
	// IsAwarded means that the skip is certainly one of the group in the query.
	IsAwarded bool `json:"a,omitempty"`
}

// skipLog has the recent skips in the partitions that a broker leads. The zero value is empty.
type skipLog struct {
	mu struct { // guards the map and its values
		sync.Mutex
		partitions map[wire.TopicPartition][]*loggedSkip
	}
}

type loggedSkip struct {
	skip
	addedAt   time.Time
	seenAt    time.Time
	claimant  string    // the first group that has claimed it
	claimedAt time.Time // zero while none has
	disputed  bool      // a second group has
	awarded   bool      // the claimant's coordinator has been told that it is its own
}

// add returns false if the partition has no room for the skip, which no group can then claim.
func (l *skipLog) add(tp wire.TopicPartition, s skip, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	// A consumer that does not reset its position asks for the same offset again.
	logged := l.mu.partitions[tp]
	for _, known := range logged {
		if known.Client == s.Client && known.Offset == s.Offset {
			known.Start, known.seenAt = s.Start, now
			return true
		}
	}
	if len(logged) == maxSkips {
		return false
	}

	if l.mu.partitions == nil {
		l.mu.partitions = map[wire.TopicPartition][]*loggedSkip{}
	}
	s.ID = rand.Int64() // a claim may reach the partition's next leader
	l.mu.partitions[tp] = append(logged, &loggedSkip{skip: s, addedAt: now, seenAt: now})
	return true
}

// claim notes a group's claims, and returns the partition's skips as that group sees them.
func (l *skipLog) claim(tp wire.TopicPartition, group string, claims []int64, now time.Time, wait time.Duration) (skips []skip) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, logged := range l.mu.partitions[tp] {
		s := logged.skip
		if slices.Contains(claims, s.ID) {
			if logged.claimedAt.IsZero() {
				logged.claimant, logged.claimedAt = group, now
			}
			logged.disputed = logged.disputed || logged.claimant != group
			s.IsAwarded = !logged.disputed && now.Sub(logged.claimedAt) >= wait
			logged.awarded = logged.awarded || s.IsAwarded
		}
		skips = append(skips, s)
	}
	return skips
}

// topicReader is a client id that reads a topic.
type topicReader struct{ topic, client string }

// unowned returns the readers with a skip that no group will be awarded: none has claimed it in time, two have,
// or the claimant's coordinator has stopped asking.
func (l *skipLog) unowned(now time.Time, wait time.Duration) map[topicReader]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	readers := map[topicReader]bool{}
	for tp, logged := range l.mu.partitions {
		for _, s := range logged {
			deadline := s.addedAt.Add(wait)
			if !s.claimedAt.IsZero() {
				deadline = s.claimedAt.Add(2 * wait)
			}
			if !s.awarded && (s.disputed || !now.Before(deadline)) {
				readers[topicReader{tp.Topic, s.Client}] = true
			}
		}
	}
	return readers
}

// expire removes the skips that were last seen before a time.
func (l *skipLog) expire(before time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for tp, logged := range l.mu.partitions {
		l.mu.partitions[tp] = slices.DeleteFunc(logged, func(s *loggedSkip) bool { return s.seenAt.Before(before) })
	}
	maps.DeleteFunc(l.mu.partitions, func(_ wire.TopicPartition, logged []*loggedSkip) bool { return len(logged) == 0 })
}
