package storage

import (
	"barnabas/internal/storage/listing"
	"barnabas/internal/storage/manifest"
)

// Package listing writes the manifest. This file gives it the log's state, and decides what happens on a full disk.

// manifestChanged has the next checkpoint save the manifest, and schedules one.
func (l *Log) manifestChanged() {
	l.listing().SetDue(true)
	l.dir().enqueueSoon(l)
}

// manifestSource returns the log's state for a save. replacement is as in saveManifest.
func (l *Log) manifestSource(replacement *manifest.Segment) listing.Source {
	return listing.Source{
		Segments:    &l.segments,
		Epochs:      &l.epochs,
		Deleted:     l.deleted.Load(),
		Cleaned:     l.cleaned.Load(),
		Compaction:  l.storedCompaction(),
		Unvalidated: l.unvalidatedBatch() != nil,
		Replacement: replacement,
	}
}

// checkpointThrough ensures that the manifest can list the segments below an offset. The caller holds
// maintenance.
func (l *Log) checkpointThrough(offset int64) error {
	if l.listing().CanListBelow(offset) {
		return nil
	}
	return l.checkpointHeld(false)
}

// updateManifest saves additions, unless the disk is full. The caller holds maintenance.
func (l *Log) updateManifest() error {
	if err := l.writeManifest(nil, listing.AfterChange); err != ErrDiskFull {
		return err
	}
	return nil
}

// saveManifest precedes a change that the saved manifest would take for damage. replacement is the
// segment that is about to be swapped in, or nil. Retention must work on a full disk, so there the
// log gives up its ownership instead. The caller holds maintenance.
func (l *Log) saveManifest(replacement *manifest.Segment) error {
	err := l.writeManifest(replacement, listing.BeforeRemoval)
	if err != ErrDiskFull {
		return err
	}
	if err := l.syncRaisedStart(); err != nil {
		return err
	}
	return l.listing().Invalidate()
}

// listCompacted is saveManifest for the cleaner, which calls it for each segment of a log.
func (l *Log) listCompacted(replacement *manifest.Segment) error {
	if !l.dir().space.Exhausted() && !l.Damaged() {
		handled, err := l.listing().SaveNextSwap(l.manifestSource(replacement))
		if handled {
			return err
		}
	}
	return l.saveManifest(replacement)
}

// unlistFrom saves the manifest without what the log holds from an offset on, in or after the
// segment at base, or without any segment if that is -1. The caller holds maintenance.
func (l *Log) unlistFrom(base, offset int64) error {
	mustSave := l.listing().Truncating(base, offset)
	if !mustSave {
		return nil
	}
	defer l.manifestChanged()
	return l.saveManifest(nil)
}

// writeManifest takes the directory offline after any error but ErrDiskFull.
func (l *Log) writeManifest(replacement *manifest.Segment, why listing.Reason) error {
	if l.dir().space.Exhausted() {
		return l.postponeManifest()
	}
	w := l.listing()
	if !w.HasTopicID() {
		w.SetTopicID(l.TopicID())
	}
	err := w.Save(l.manifestSource(replacement), why)
	if err == listing.ErrNoSpace {
		return l.postponeManifest()
	}
	return err
}

// postponeManifest leaves a save to savePostponedManifests, and returns ErrDiskFull.
func (l *Log) postponeManifest() error {
	l.listing().SetDue(true)
	l.dir().manifestsPostponed.Store(true)
	return ErrDiskFull
}

// savePostponedManifests schedules the saves that found no space. An idle log has no other checkpoint,
// and after a crash its outdated manifest would show what retention has deleted as missing.
func (m *Manager) savePostponedManifests() {
	for _, d := range m.dirs {
		if !d.Online() || d.space.Exhausted() || !d.manifestsPostponed.Load() {
			continue
		}
		d.manifestsPostponed.Store(false)
		for _, l := range m.Logs() {
			if l.dir() == d && l.state.Load() == loaded && l.listing().Due() {
				d.enqueueSoon(l)
			}
		}
	}
}

// scrubManifest rewrites a manifest or ownership marker that has changed while the log is loaded.
func (ls *logScrub) scrubManifest() error {
	l := ls.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded || !l.listing().Owned() {
		return nil
	}
	if !l.dir().Online() || l.directoryRemoved() {
		return nil
	}
	intact, err := l.listing().Intact()
	if intact || err != nil {
		return err
	}
	l.dir().log.Warn("corrupt or missing manifest or ownership marker; rewriting it", "partition", l.tp.String())
	l.listing().Disown()
	return l.updateManifest()
}
