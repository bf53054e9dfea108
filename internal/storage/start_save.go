package storage

import (
	"maps"

	"barnabas/internal/sys/vfs"
)

// A raised log start offset is saved in the manifest and in Kafka's checkpoint. Only the checkpoint makes it
// last on a full disk, where the log may have to give its manifest up (invariant 39).

// saveStart saves a raised log start offset. If the checkpoint does not fit, the offset stays raised so that
// retention frees space, and SavedStart lags until savePostponedStarts has run.
func (l *Log) saveStart(offset int64) error {
	// The manifest comes first, since only it has the epoch of an emptied log.
	err := l.saveDeleted(offset)
	if err != nil && err != ErrDiskFull {
		return err
	}

	// One of the two files must survive a power loss.
	d := l.dir()
	durable := err == ErrDiskFull
	switch err := d.refresh(&d.starts, durable, raisedStartOf); {
	case vfs.NoSpace(err):
		d.unsavedStarts.Store(l, max(offset, l.segments.Start()))
	case err != nil:
		return err
	default:
		d.noteStartSaved(l, offset)
	}
	return nil
}

// syncRaisedStart precedes giving up the manifest, which may be the only fsynced file with a confirmed start
// offset. A checkpoint that is up to date needs no space for its fsync.
func (l *Log) syncRaisedStart() error {
	if l.state.Load() != loaded || !l.segments.StartRaised() {
		return nil
	}
	d := l.dir()
	if err := d.refresh(&d.starts, true, raisedStartOf); !vfs.NoSpace(err) {
		return err
	}
	return nil
}

// noteStartSaved records that the checkpoint has a log's start offset. A higher one that has failed since stays unsaved.
func (d *logDir) noteStartSaved(l *Log, offset int64) {
	if unsaved, ok := d.unsavedStarts.Load(l); ok && unsaved.(int64) <= offset {
		d.unsavedStarts.CompareAndDelete(l, unsaved)
	}
}

// savePostponedStarts writes the checkpoint again if it has not fit.
func (d *logDir) savePostponedStarts() error {
	// The offsets are taken before the write, which then has at least those.
	unsaved := maps.Collect(d.unsavedStarts.Range)
	if len(unsaved) == 0 {
		return nil
	}
	if err := d.refresh(&d.starts, true, raisedStartOf); err != nil {
		return err
	}

	for l, offset := range unsaved {
		d.unsavedStarts.CompareAndDelete(l, offset)
	}
	return nil
}

// SavedStart returns an offset below which no record returns after a restart. That is the log start offset,
// unless a full disk has kept it from being saved. The names of the segments then show at least a part of it.
func (l *Log) SavedStart() int64 {
	start := l.StartOffset()
	if _, unsaved := l.dir().unsavedStarts.Load(l); unsaved {
		return min(start, l.segments.First().Base)
	}
	return start
}
