package storage

import "barnabas/internal/sys/vfs"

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
		l.unsaved.Store(max(l.unsaved.Load(), offset))
		d.startsPostponed.Store(true)
	case err != nil:
		return err
	default:
		l.noteStartSaved(offset)
	}
	return nil
}

// noteStartSaved records that the checkpoint has a log start offset. A higher one that has failed since stays unsaved.
func (l *Log) noteStartSaved(offset int64) {
	if unsaved := l.unsaved.Load(); unsaved <= offset {
		l.unsaved.CompareAndSwap(unsaved, 0)
	}
}

// savePostponedStarts writes the checkpoint again if it has not fit.
func (d *logDir) savePostponedStarts() error {
	if !d.startsPostponed.Swap(false) {
		return nil
	}

	// The offsets are taken before the write, which then has at least those.
	unsaved := map[*Log]int64{}
	for _, l := range d.logs() {
		if offset := l.unsaved.Load(); offset > 0 {
			unsaved[l] = offset
		}
	}
	if err := d.refresh(&d.starts, true, raisedStartOf); err != nil {
		d.startsPostponed.Store(true)
		return err
	}

	for l, offset := range unsaved {
		l.noteStartSaved(offset)
	}
	return nil
}

// SavedStart returns an offset below which no record returns after a restart. That is the log start offset,
// unless a full disk has kept it from being saved. The names of the segments then show at least a part of it.
func (l *Log) SavedStart() int64 {
	start := l.StartOffset()
	if l.unsaved.Load() > 0 {
		return min(start, l.segments.First().Base)
	}
	return start
}
