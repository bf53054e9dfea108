package storage

import (
	"context"
	"time"

	"barnabas/internal/storage/gather"
)

// While package gather finds that it pays, a log that owes whole batches stays out of the redo file.
// To need fewer fsyncs of its own, it lets them accumulate first: a leader in Gather, and a follower
// at its leader, by asking for more bytes.

// Gathering returns how the logs of this one's directory gather now.
func (l *Log) Gathering() gather.Plan { return l.dir().redo.meter.Plan() }

// Gather precedes a leader's Commit, and waits for further appends if the directory's plan says so.
// Calls must not overlap.
func (l *Log) Gather(ctx context.Context) {
	plan := l.Gathering()
	if plan.Wait == 0 {
		return
	}

	l.mu.Lock()
	owed := l.undurableLocked()
	if !plan.Gathers(owed) || owed >= plan.Enough {
		l.mu.Unlock()
		return
	}
	gathered := make(chan struct{})
	l.mu.redo.gathered = gathered
	l.mu.Unlock()

	limit := time.NewTimer(plan.Wait)
	defer limit.Stop()
	select {
	case <-gathered:
	case <-limit.C:
	case <-ctx.Done():
	}
}

// endGatherLocked follows an append. Gather need not be waiting any more.
func (l *Log) endGatherLocked() {
	s := &l.mu.redo
	if s.gathered == nil {
		return
	}
	if owed := l.undurableLocked(); owed == 0 || owed >= l.Gathering().Enough {
		close(s.gathered)
		s.gathered = nil
	}
}
