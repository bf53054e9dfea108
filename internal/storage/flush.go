package storage

import (
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/listing"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/snapshot"
	"barnabas/internal/sys/vfs"
)

// The background flush leaves at most this much of a log unsynced. That also bounds recovery
// after a crash; but see quietBytes.
const (
	syncBytes = 16 << 20
	syncAfter = 60 * time.Second
)

// snapshotWorth is the segment size above which a producer snapshot is written even
// without producers, so that loading need not scan for them.
const snapshotWorth = 1 << 20

// Flush makes all records appended so far durable: [Log.FlushedOffset] then is at
// least the log end offset at the time of the call. Concurrent calls share an fsync.
func (l *Log) Flush() error {
	if err := l.ready(); err != nil {
		return err
	}
	return l.flushTo(l.segments.End())
}

func (l *Log) flushTo(offset int64) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.flushed.Load() >= offset {
		return nil
	}
	if l.state.Load() != loaded {
		return ErrClosed
	}
	_, err := l.syncHeld(nil)
	return err
}

// syncHeld fsyncs the records and new directory entries, and returns the offset up to
// which records are durable. rest, if not nil, writes more files before the directory
// fsync. The caller holds maintenance.
//
// If rest finds no disk space, syncHeld returns both the offset and that error. Any other failure takes the
// directory offline, and is never retried (invariant 3).
func (l *Log) syncHeld(rest func() error) (int64, error) {
	if !l.dir().Online() {
		return 0, ErrOffline
	}

	// The end offset is read and the dirty flags are cleared under one hold of the append lock. An append that
	// overlaps the fsync then marks its segment again, and does not count as flushed.
	l.mu.Lock()
	segs := l.segments.All()
	end := l.segments.End()
	l.unflushed.Store(0)
	var dirty []*segment.Segment
	for _, s := range segs[max(segment.Floor(segs, l.flushed.Load()-1), 0):] { // the earlier ones are durable
		if s.Dirty.Swap(false) {
			dirty = append(dirty, s)
		}
	}
	l.mu.Unlock()

	if len(dirty) > 0 {
		defer l.dir().observeFlush(time.Now())
	}
	err := l.syncSegments(dirty)
	if err == nil {
		err = l.topicID.SyncContent(l.files())
	}

	var noSpace error // the records are durable without the rest
	if err == nil && rest != nil {
		err = rest()
		if vfs.NoSpace(err) && l.dir().failUnlessFull(err) {
			noSpace = err
			err = nil
		}
	}

	// The directory comes last, so that its fsync also covers the names of the files that rest has created.
	if err == nil {
		err = l.files().Flush()
	}
	if err != nil {
		l.dir().Fail(err)
		return 0, err
	}

	l.flushed.Store(max(l.flushed.Load(), end))
	return end, noSpace
}

func (l *Log) syncSegments(segs []*segment.Segment) error {
	// A record that came after the first syncfs cannot wait for the second. The manifest that lists it
	// could survive a power loss without it, and loading would report it as lost.
	if d := l.dir(); d.InBulk() && d.endsAtBulk[l] == l.segments.End() {
		return nil
	}

	for _, s := range segs {
		if err := l.files().SyncSegment(s); err != nil {
			return err
		}
	}
	return nil
}

// lacksSync reports whether closing the log requires an fsync.
func (l *Log) lacksSync() bool {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	switch {
	case l.topicID.Unsynced():
		return true
	case l.state.Load() != loaded:
		return false
	case l.segments.End() > l.recovery.Load():
		return true
	}
	return l.files().Unsynced() || l.snapshots().Unsynced() || l.listing().Lags(l.segments.Active(), true)
}

// checkpoint fsyncs the records with their indexes and epochs, and advances the
// recovery point (invariant 4).
func (l *Log) checkpoint() error {
	if err := l.ready(); err != nil {
		return err
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded {
		return ErrClosed
	}
	return l.checkpointHeld(false)
}

// checkpointHeld is checkpoint with maintenance held. last means that no append
// follows. It then writes a durable producer snapshot at the log end, unless there
// never was a producer: after a clean shutdown, the absence of snapshots implies that.
func (l *Log) checkpointHeld(last bool) error {
	l.mu.Lock()
	l.timeEntryLocked(l.segments.Active()) // the time index must cover the log up to the recovery point
	segs := l.segments.All()
	end := l.segments.End()
	durable := listing.Through(l.segments.Active())
	snapshots := l.takeSnapshotsLocked(last)
	l.unsyncedAt.Store(0)
	l.mu.Unlock()

	for _, s := range segs {
		if last || !s.Active.Load() {
			if err := l.dir().unreserve(s); err != nil {
				l.dir().Fail(err)
				return err
			}
		}
	}

	// The recovery point moves only after the records and their metadata are durable (invariant 4).
	if _, err := l.syncHeld(func() error { return l.writeMetadata(segs, snapshots, last) }); err != nil {
		return err
	}
	l.recovery.Store(max(l.recovery.Load(), end))
	if err := l.updateMark(segs[len(segs)-1].Base, end, last); err != nil {
		return err
	}

	l.listing().Checkpointed(durable)
	if !l.listing().Lags(l.segments.Active(), last) {
		return nil
	}
	if last { // a clean shutdown leaves no journal
		l.listing().FoldJournal()
	}
	return l.updateManifest()
}

// takeSnapshotsLocked returns the producer snapshots that a checkpoint writes: those of the rolls since
// the previous one, and perhaps one at the log end. The caller also holds maintenance.
func (l *Log) takeSnapshotsLocked(last bool) []snapshot.Pending {
	pending := l.mu.snapshots
	l.mu.snapshots = nil
	files := l.snapshots()
	files.LogGrew(l.unsynced.Swap(0))

	end := l.segments.End()
	producers := l.mu.producers.Len()
	hasSnapshots := files.Newest() >= 0 || len(pending) > 0
	useful := producers > 0 || hasSnapshots || l.segments.Active().Size.Load() > snapshotWorth
	isDue := last || (end > l.recovery.Load() && files.Worthwhile(producers))
	if useful && isDue && end != files.Newest() {
		pending = append(pending, snapshot.Take(l.mu.producers, end))
	}
	return pending
}

// writeMetadata writes and fsyncs the indexes and epochs. It also writes the
// snapshots, and fsyncs the newest if durable is set.
func (l *Log) writeMetadata(segs []*segment.Segment, snapshots []snapshot.Pending, durable bool) error {
	for _, s := range segs {
		if s.Size.Load() == 0 && len(segs) == 1 && !l.hasStaleIndexes(s) {
			continue // its file may not exist yet
		}
		if err := l.files().SyncIndexes(s, l.withAppendLock); err != nil {
			return err
		}
	}
	if err := l.files().SyncTxnIndexes(segs...); err != nil {
		return err
	}
	if err := l.snapshots().Save(segs, snapshots); err != nil {
		return err
	}
	if durable {
		if err := l.snapshots().SyncNewest(); err != nil {
			return err
		}
	}
	return l.saveEpochs(true)
}

// keepProducers makes the snapshot at first, where the log will begin, durable, so that
// producer state survives the removal of the records below it. ENOSPC leaves the log
// usable. The caller holds maintenance.
func (l *Log) keepProducers(first int64) error {
	l.mu.Lock()
	if l.mu.producers.Len() == 0 && l.snapshots().Newest() < 0 {
		l.mu.Unlock()
		return nil
	}
	snapshots := l.mu.snapshots
	l.mu.snapshots = nil
	l.mu.Unlock()
	if l.flushed.Load() < first { // or a power loss could restore records that contradict the snapshot
		if _, err := l.syncHeld(nil); err != nil {
			return err
		}
	}
	segs := l.segments.All()
	if err := l.snapshots().Save(segs, snapshots); err != nil {
		return err
	}
	p, from, err := l.producersAt(segs, first)
	if err == nil && from < first { // it is inside a segment, or a crash prevented its write
		if err = l.files().SyncTxnIndexes(segs...); err == nil {
			err = l.snapshots().Write(snapshot.Take(p, first))
		}
	}
	if err != nil {
		return err
	}
	return l.snapshots().Sync(first)
}

// saveEpochs writes leader-epoch-checkpoint if it changed, or if it must be durable and is not yet.
func (l *Log) saveEpochs(durable bool) error {
	// EndBulk also covers a file that is up to date but not synced. It cannot overtake this call, because
	// it follows the close of every log, which waits for maintenance.
	durable = durable && !l.dir().InBulk()
	data, entries := l.epochs.Unsaved(durable, l.segments.End())
	if data == nil {
		return nil
	}
	files := l.files().Entries
	if !durable { // recovery rebuilds the epochs above the recovery point
		files = l.files().Lazily()
	}
	if err := files.ReplaceFile(layout.EpochFile, data, durable); err != nil {
		return err
	}
	l.epochs.MarkSaved(entries, durable)
	return nil
}

// Under even load all logs become due for a background flush together, and a burst of
// flushes takes the CPU and the disk from appends. So one goroutine per log directory
// passes them to the flushers staggerStep apart, or closer if they would not fit into
// staggerWindow. A log waits for at most two windows.
const (
	staggerStep   = 25 * time.Millisecond
	staggerWindow = 10 * time.Second
)

// enqueueSoon schedules a background flush that has no deadline.
func (d *logDir) enqueueSoon(l *Log) {
	if l.staggered.Swap(true) {
		return
	}
	d.soon.Add(l)
}

// stagger enqueues the logs from enqueueSoon, and calls pause after each. It stops early
// if pause returns false.
func (d *logDir) stagger(pause func(until time.Time) bool) {
	logs := d.soon.Take()
	next := time.Now()
	for _, l := range logs {
		l.staggered.Store(false)
		l.dir().enqueue(l) // it may have moved
		next = next.Add(min(staggerStep, staggerWindow/time.Duration(len(logs))))
		if !pause(next) {
			return
		}
	}
}

// pause waits until the given time. It returns false after Close.
func (m *Manager) pause(until time.Time) bool {
	t := time.NewTimer(time.Until(until))
	defer t.Stop()
	select {
	case <-m.stop:
		return false
	case <-t.C:
		return true
	}
}
