package tier

import (
	"context"
	"math"

	"barnabas/internal/config"
	"barnabas/internal/replica"
)

// backlogSegments is how many segments a copy may begin before it waits for a round of the task.
const backlogSegments = 2

// copyState is what the task of a mirrored leader shares with its replica.Mirror.
type copyState struct {
	sourceStart int64 // the log start offset should rise to it
	drained     int64 // the log end offset before the last round that uploaded and deleted what was due
	// expired is the result of Log.expired under expiredBy.
	expired   int64
	expiredBy *config.Topic
}

func (l *Log) loadCopy() copyState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.copy
}

// FollowStart implements replica.TieredLog.
func (l *Log) FollowStart(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset >= l.mu.copy.sourceStart {
		l.mu.copy.sourceStart = offset
		l.due.Wake()
	}
}

// followStart precedes the other steps of a round. If the local log has restarted beyond the
// catalog, they would report a gap.
func (l *Log) followStart(ctx context.Context, v *replica.View) error {
	offset := min(l.loadCopy().sourceStart, l.local.EndOffset())
	if offset <= l.StartOffset() {
		return nil
	}
	return l.deleteBelow(ctx, v, offset)
}

// Expired implements replica.TieredLog.
func (l *Log) Expired() int64 {
	if c := l.loadCopy(); c.expiredBy == l.local.Config() {
		return c.expired
	}
	return 0
}

func (l *Log) noteExpired(ctx context.Context, s *state) error {
	settings := l.local.Config()
	offset, err := l.expired(ctx, s)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.copy.expired = offset
	l.mu.copy.expiredBy = settings
	return nil
}

// keptForMirror returns the offset from which local records stay. A mirror compares its last batch with the source's.
func (l *Log) keptForMirror() int64 {
	if l.p.WriteMode() == replica.Writable {
		return math.MaxInt64
	}
	var last int64
	end := l.local.EndOffset()
	for base := range l.local.SegmentSizes {
		if base < end {
			last = base
		}
	}
	return last
}

// Backlog implements replica.TieredLog. A copy arrives faster than any producer writes, and is old
// already, so it cannot wait for the task's interval. It waits for one round and not for a size, which
// an open transaction could keep it from ever reaching.
func (l *Log) Backlog() (waits bool, cause error) {
	drained := l.loadCopy().drained
	begun := 0
	first := int64(math.MaxInt64) // may be below the local start, until freeCopied has run
	for base := range l.local.SegmentSizes {
		first = min(first, base)
		if base > drained {
			begun++
		}
	}
	if !l.MayResume() {
		if begun < backlogSegments {
			return false, nil
		}
		l.due.Wake()
		if expired, err := l.expiredLocally(); err != nil || expired <= first {
			return false, nil
		}
	}
	if err := l.taskErr.Load(); err != nil {
		return true, *err
	}
	return true, nil
}

// freeCopied removes a copy's deleted segments. Within storage's usual delays, more can arrive than the disk holds.
func (l *Log) freeCopied() error {
	if l.p.WriteMode() == replica.Writable || l.local.StartOffset() == l.freed {
		return nil
	}
	l.freed = l.local.StartOffset()
	return l.local.RemoveBelowStart()
}

func (l *Log) noteDrained(end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.copy.drained = end
}

// TruncateCopy implements replica.TieredLog. The catalog comes first, because a log that ends before
// its catalog would resume after it.
func (l *Log) TruncateCopy(offset int64, truncateLocal func() error) error {
	v := l.p.View()
	return l.exclusive(l.m.ctx, func(ctx context.Context) error {
		if err := l.refreshHeld(ctx, v, false); err != nil {
			return err
		}

		s := *l.state.Load()
		localStart := l.local.StartOffset()
		if offset < localStart && s.Start < localStart {
			return replica.ErrOnlyRemote
		}
		if recorded := s.topic.Starts[l.p.Index]; recorded.LeaderEpoch == v.LeaderEpoch && recorded.Offset > offset {
			return replica.ErrEpochInUse // it would be applied to the new records
		}

		defer l.truncations.Add(1)
		var err error
		if offset < s.End {
			err = l.truncate(ctx, s, offset)
		} else {
			err = l.commit(ctx, s, s.Catalog) // defeats a delayed write that would list such records
		}
		if err != nil {
			return err
		}

		l.mu.Lock()
		l.mu.copy = copyState{}
		l.mu.Unlock()
		return truncateLocal()
	})
}
