package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/storage/redo"
)

// Under light traffic, the redo file would keep its copies of deleted records for days. So each check notes
// whether it has any, and the next one overwrites the writes before then, unless appends have done that.

// redoEraseInterval is the time between two checks.
const redoEraseInterval = 5 * time.Minute

// redoEraser is the state of those checks in one log directory.
type redoEraser struct {
	due atomic.Bool
	mu  struct {
		sync.Mutex               // a leaf
		deleted    redo.Position // where the newest write with deleted records begins
	}
	target redo.Position // before which the next check erases; owned by the caller of maintainRedo
}

// noteDeleted records that the write at a position has records that are being deleted.
func (e *redoEraser) noteDeleted(write redo.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.deleted = max(e.mu.deleted, write)
}

func (e *redoEraser) newestDeleted() redo.Position {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.deleted
}

func (d *logDir) scheduleRedoErasure() {
	if d.redo.inUse() {
		d.redo.eraser.due.Store(true)
		d.redo.filled.Ready().Wake()
	}
}

// eraseRedo does a check if one is due. Commits take turns with its writes.
func (d *logDir) eraseRedo(stop <-chan struct{}) {
	e, w := &d.redo.eraser, d.redo.writer.Load()
	if !e.due.Swap(false) {
		return
	}

	// The records that stay must be durable in their segments before their entries go.
	behind := func() bool { return w.usable() && w.ring.Oldest() < e.target }
	w.inTurn(func() {
		if behind() && w.half.start < e.target {
			w.passOn()
		}
	})
	d.releaseRedo()

	for erasing := true; erasing; {
		select {
		case <-stop:
			return
		default:
		}
		w.inTurn(func() { erasing = behind() && w.succeeded(w.ring.Erase(e.target)) })
	}

	w.inTurn(func() {
		if w.ring.MayHave(e.newestDeleted()) {
			e.target = w.ring.End()
		}
	})
}
