package storage

import "sync/atomic"

// tailLoss is how much loading has found wrong with the end of a log. Each degree includes those before it.
type tailLoss int32

const (
	tailDropped tailLoss = iota + 1 // recovery has removed batches, which may have been acknowledged
	tailCorrupt                     // and they were more than a write that a crash cut short
	tailDamaged                     // and a power loss does not explain them either
)

// lostTail is the worst tailLoss of a log. Only its loader raises it.
type lostTail struct{ worst atomic.Int32 }

func (t *lostTail) raise(to tailLoss) { t.worst.Store(max(t.worst.Load(), int32(to))) }

func (t *lostTail) atLeast(loss tailLoss) bool { return t.worst.Load() >= int32(loss) }
