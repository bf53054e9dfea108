package storage

import (
	"context"
	"time"

	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/semaphore"
)

// A fetch of cold records checks a span before it responds, and the disk would be idle while the consumer
// handles the response. So the span that the next fetch needs is checked meanwhile (invariant 40).
//
// Each check runs on a goroutine of its own, which the Manager owns through logDir.ahead. It holds no lock
// and only reads, through a descriptor that stays valid like a Slice's. So no truncation, deletion or move
// waits for it.

const (
	// maxChecksAhead bounds the checks in progress in one log directory.
	maxChecksAhead = 4
	// aheadGrace bounds the wait of a shutdown for checks whose read of the disk hangs.
	aheadGrace = time.Second
)

// checksAhead admits the checks of a log directory. The zero value, as under Options.Manual, admits none.
// It is constant once the manager has started.
type checksAhead struct {
	running semaphore.Semaphore
	stop    <-chan struct{} // Manager.stop
}

// CheckAhead begins to check the next cold span that a reader at an offset will need, in the segment of that
// offset or the following one. It does no I/O and does not wait. It does nothing if the disk is busy.
func (l *Log) CheckAhead(offset int64) {
	if l.state.Load() != loaded || l.readyLoaded() != nil {
		return
	}
	checks := &l.dir().ahead
	if !checks.running.TryTake() {
		return
	}

	pass := l.beginAhead(offset)
	if pass == nil {
		checks.running.Release()
		return
	}
	go func() {
		defer checks.running.Release()
		pass.Run(checks.stop)
	}()
}

// beginAhead returns nil if there is no span to check, or if it is being checked.
func (l *Log) beginAhead(offset int64) *segment.PassAhead {
	view, segs := l.segments.View(-1, -1)
	first := segment.Floor(segs, offset)
	if first < 0 {
		return nil // the records are remote, or deleted
	}

	for i := first; i < min(first+2, len(segs)) && segs[i].Base <= view.Base; i++ {
		s := segs[i]
		if s.Damage.Load() != nil {
			return nil // its reads check no spans
		}

		// Otherwise the first read would do this, and forget the check.
		coolDown(s, view, l.dir().recheck.Now.Load())
		if pass, found := s.BeginAhead(offset, verificationOf(view, segs, i, l.dir().now().UnixMilli())); found {
			return pass
		}
	}
	return nil
}

// awaitChecksAhead waits for the checks, which give up before their next read once Manager.stop is closed.
// It keeps their places, so that no other begins. One that outlasts the wait ends when its read returns.
func (m *Manager) awaitChecksAhead() {
	ctx, cancel := context.WithTimeout(context.Background(), aheadGrace)
	defer cancel()

	for _, d := range m.dirs {
		for range cap(d.ahead.running) {
			if d.ahead.running.Acquire(ctx) != nil {
				return
			}
		}
	}
}
