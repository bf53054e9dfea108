package storage

import (
	"sync/atomic"
	"time"

	"barnabas/internal/storage/redo"
)

// Under light traffic, the redo file would keep its copies of deleted records for days. So each check notes
// whether files were deleted, and the next one overwrites what the appends have not by then.

// redoEraseInterval is the time between two checks.
const redoEraseInterval = 5 * time.Minute

// redoEraser is the state of those checks in one log directory.
type redoEraser struct {
	due     atomic.Bool
	deleted atomic.Bool   // files were, since the last check
	target  redo.Position // which the file's end must reach; owned by the caller of maintainRedo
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

	for behind := true; behind; d.releaseRedo() {
		select {
		case <-stop:
			return
		default:
		}
		w.inTurn(func() {
			if behind = w.usable() && w.ring.End() < e.target && w.succeeded(w.ring.WriteEmpty()); behind {
				w.passOnHalf()
			}
		})
	}
	if e.deleted.Swap(false) {
		w.inTurn(func() { e.target = w.erasedAt })
	}
}
