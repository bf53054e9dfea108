package storage

import (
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
func (l *Log) Gather() {
	plan := l.Gathering()
	if plan.Wait == 0 {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if owed := l.undurableLocked(); !plan.Gathers(owed) || owed >= plan.Enough {
		return
	}

	expired := false // guarded by l.mu
	limit := time.AfterFunc(plan.Wait, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		expired = true
		l.mu.idle.Broadcast()
	})
	defer limit.Stop()

	l.mu.redo.gathering = true
	for l.mu.redo.gathering && !expired {
		l.mu.idle.Wait()
	}
	l.mu.redo.gathering = false
}

// endGatherLocked follows an append.
func (l *Log) endGatherLocked() {
	s := &l.mu.redo
	if !s.gathering {
		return
	}
	if owed := l.undurableLocked(); owed == 0 || owed >= l.Gathering().Enough {
		s.gathering = false
		l.mu.idle.Broadcast()
	}
}
