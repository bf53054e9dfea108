package validation

import (
	"context"
	"errors"
	"hash/maphash"
	"time"

	"barnabas/internal/sys/semaphore"
)

var errBusy = errors.New("other batches are being validated")

// slowGate admits the work that can take seconds (invariant 4).
type slowGate struct {
	slots semaphore.Semaphore
	// A batch takes its topic's turn before it waits for a slot, so one topic's senders cannot fill the line.
	// The turns are chosen by a hash, so that a deleted topic leaves nothing behind.
	turns [256]semaphore.Semaphore
}

func newSlowGate(slots int) *slowGate {
	g := &slowGate{slots: semaphore.New(slots)}
	for i := range g.turns {
		g.turns[i] = semaphore.New(1)
	}
	return g
}

// do calls f in the gate. It returns errBusy if it would have to wait beyond the deadline.
func (g *slowGate) do(topic string, deadline time.Time, f func() error) error {
	turn := g.turns[maphash.String(hashSeed, topic)%uint64(len(g.turns))]
	if !acquire(turn, deadline) {
		return errBusy
	}
	defer turn.Release()

	if !acquire(g.slots, deadline) {
		return errBusy
	}
	defer g.slots.Release()

	return f()
}

// acquire takes a free slot even after the deadline, which the earlier partitions of a request may have used up.
func acquire(s semaphore.Semaphore, deadline time.Time) bool {
	if s.TryTake() {
		return true
	}

	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	return s.Acquire(ctx) == nil
}
