package storage

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/gather"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/storage/worklist"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
)

// An fsync costs about the same for one small batch as for many. So where all logs fsync each record,
// they copy their appends into the directory's redo file, and share its fsync. This file creates that,
// frees its space, and removes it (invariant 48).

const (
	// RedoBytes is the usual size of a redo file.
	RedoBytes = 128 << 20
	// bytesPerOverlap is how much of a new file is written in the time that sharing one fsync saves.
	bytesPerOverlap = 128 << 10
	// freePerRedoByte keeps the file off small and full disks.
	freePerRedoByte = 8
)

// redoFile is the state of a log directory's redo file.
type redoFile struct {
	size   int64                      // 0 if the directory gets none; constant
	writer atomic.Pointer[redoWriter] // set once the file and its flag are durable

	// The file is created once it would have paid for itself.
	alone    atomic.Int32 // the commits in progress that fsync one log
	overlaps atomic.Int64 // how many of those have found another

	meter gather.Meter // of the commits since the file came into use

	filled *worklist.Queue[redoHalf] // its signal also asks for the creation, and for the eraser
	eraser redoEraser
	tried  bool // to create it; owned by the goroutine that serves filled
	torn   bool // release 0.13.0 has left one that is redo.Torn; constant once the directory is open
}

func (r *redoFile) inUse() bool { return r.writer.Load() != nil }

func (r *redoFile) wanted() bool { return r.overlaps.Load() > r.size/bytesPerOverlap }

// countAlone surrounds a commit that fsyncs one log.
func (r *redoFile) countAlone() (done func()) {
	if r.alone.Add(1) > 1 && r.size > 0 && r.overlaps.Add(1) == r.size/bytesPerOverlap+1 {
		r.filled.Ready().Wake()
	}
	return func() { r.alone.Add(-1) }
}

// maintainRedo creates the file, makes room in it, or erases it. One goroutine calls it.
func (d *logDir) maintainRedo(stop <-chan struct{}) {
	if !d.redo.tried && d.redo.wanted() && d.Online() {
		d.redo.tried = true
		d.createRedo(stop)
	}
	d.releaseRedo()
	d.eraseRedo(stop)
}

// releaseRedo lets writes use the halves that are full again.
func (d *logDir) releaseRedo() {
	for _, half := range d.redo.filled.Take() {
		d.flushAll(slices.Collect(maps.Keys(half.logs)))
		if d.Online() {
			d.redo.writer.Load().ring.Release(half.end)
		}
	}
}

func (d *logDir) createRedo(stop <-chan struct{}) {
	if redo.InMemory(d.FS(), d.Path()) {
		return
	}
	if free, _, err := d.FS().Free(d.Path()); err == nil && free < freePerRedoByte*d.redo.size {
		d.log.Info("too little disk space for a redo file; fsyncing each log until the broker restarts", "dir", d.Path())
		return
	}
	// The previous run's flag must be gone, or an unfinished file would pass for a corrupt one.
	if d.refresh(&d.highWatermarks, true, highWatermarkOf) != nil || d.forgetReplay() != nil {
		return
	}
	ring, err := redo.Create(d.FS(), redo.Current.Path(d.Path()), d.redo.size, stop)
	if err != nil {
		if !errors.Is(err, redo.ErrStopped) {
			d.failUnlessFull(err)
		}
		d.removeRedo()
		return
	}

	// From here on the flag may be on disk, so the file stays until the shutdown.
	if err = d.SyncDir(d.Path()); err == nil {
		d.setRedoFlag(true)
		err = d.refresh(&d.highWatermarks, true, highWatermarkOf)
	}
	if err != nil { // the directory is offline or full
		_ = ring.Close()
		return
	}
	d.redo.writer.Store(newRedoWriter(d, ring))
	d.log.Debug("created the redo file", "dir", d.Path(), "bytes", d.redo.size)
}

// setRedoFlag takes effect with the next checkpoint of the high watermarks.
func (d *logDir) setRedoFlag(on bool) {
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	flags := d.highWatermarks.Flags() &^ checkpoint.UsesRedo
	if on {
		flags |= checkpoint.UsesRedo
	}
	d.highWatermarks.SetFlags(flags)
}

// flushAll makes the records of the logs durable in their segments, or takes the directory offline.
func (d *logDir) flushAll(logs []*Log) {
	flushers := semaphore.New(maxFlushers)
	var running sync.WaitGroup
	for _, l := range d.syncTogether(logs) {
		flushers.Take()
		running.Go(func() {
			defer flushers.Release()
			_ = l.Flush() // one that was closed or moved has left no entry that counts
		})
	}
	running.Wait()
}

// stopRedo ends the writes. The flag goes with the last checkpoint, if the logs were closed without a failure.
func (d *logDir) stopRedo() {
	if w := d.redo.writer.Load(); w != nil {
		_ = d.FailOn(w.close())
	}
	d.setRedoFlag(false)
}

// removeRedo removes a file that no flag refers to. One that a power loss brings back is stale.
func (d *logDir) removeRedo() {
	if d.Online() {
		_ = d.FailOn(d.removeRedoFile(redo.Current.Path(d.Path())))
	}
}

// forgetReplay removes what retireRedo has left, once the checkpoint on disk has no flag that needs it.
func (d *logDir) forgetReplay() error {
	return d.FailOn(d.removeRedoFile(filepath.Join(d.Path(), layout.RedoReplayedFile)))
}

func (d *logDir) removeRedoFile(path string) error {
	if exists, err := vfs.Exists(d.FS(), path); !exists {
		return err
	}
	return d.FS().Remove(path)
}
