package storage

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"barnabas/internal/sys/vfs"
)

// The background sync keeps the recovery point at most this far behind, so that
// recovery after a crash has a bounded piece of each log to read.
const (
	syncBytes = 16 << 20
	syncAfter = 60 * time.Second
)

// snapshotWorth is from how many bytes on a segment gets a producer snapshot also
// when there are no producers, so that a start need not look for them.
const snapshotWorth = 1 << 20

// A checkpoint leaves a producer snapshot, which a start need not look behind, if it
// is smaller than this many bytes or this part of what came since the last one. Else
// that has to do: appends wait while a snapshot is taken.
const (
	snapshotCheap = 64 << 10
	snapshotShare = 16
)

// Flush makes the records appended so far durable: [Log.FlushedOffset] is then
// the end of the log at the time of the call, or beyond. Many calls at a time
// share a sync.
func (l *Log) Flush() error {
	if err := l.ready(); err != nil {
		return err
	}
	return l.flushTo(l.tail.end.Load())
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

// syncHeld syncs the records, and the names of new files, with maintenance held.
// rest, if given, writes more files before the names are synced. It returns up
// to where the records are durable.
func (l *Log) syncHeld(rest func() error) (int64, error) {
	if !l.dir().online() {
		return 0, ErrOffline
	}
	l.mu.Lock()
	segs := *l.segments.Load()
	end := l.tail.end.Load()
	l.unflushed.Store(0)
	var dirty []*segment
	for _, s := range segs {
		if s.dirty.Swap(false) {
			dirty = append(dirty, s)
		}
	}
	l.mu.Unlock()
	if len(dirty) > 0 {
		defer l.dir().observeFlush(time.Now())
	}
	err := l.syncSegments(dirty)
	if err == nil && l.idNew.Swap(false) {
		err = l.syncNamed(partitionFile)
	}
	if err == nil && rest != nil {
		err = rest()
	}
	if err == nil && l.namesNew.Swap(false) {
		err = l.dir().syncDir(l.folder())
	}
	if err == nil && l.folderNew.Swap(false) {
		err = l.dir().syncDir(l.dir().path)
	}
	if err != nil {
		l.dir().fail(err)
		return 0, err
	}
	l.flushed.Store(max(l.flushed.Load(), end))
	return end, nil
}

func (l *Log) syncSegments(segs []*segment) error {
	for _, s := range segs {
		ref, err := s.file.acquire()
		if err != nil {
			return err
		}
		err = l.dir().syncFile(ref.file)
		ref.release()
		if err != nil {
			return err
		}
	}
	return nil
}

// lacksSync tells whether a stop has something of the log to sync.
func (l *Log) lacksSync() bool {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	return l.idNew.Load() || l.state.Load() == loaded &&
		(l.tail.end.Load() > l.recovery.Load() || l.namesNew.Load() || l.folderNew.Load() || l.snapshotAt >= 0 && l.snapshotLoose)
}

// checkpoint syncs the log with all that goes with its records, and moves the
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

// checkpointHeld is checkpoint with maintenance held. last: the log is not appended
// to any more. Then it leaves a producer snapshot at the end, durable as all the
// rest, unless there never was a producer: where there is no snapshot at all, a
// start after a clean stop knows that.
func (l *Log) checkpointHeld(last bool) error {
	l.mu.Lock()
	l.timeEntryLocked(l.active()) // the time index covers all up to the recovery point
	segs := *l.segments.Load()
	end := l.tail.end.Load()
	snapshots := l.mu.snapshots
	l.mu.snapshots = nil
	known := len(l.mu.producers.byID) > 0 || l.snapshotAt >= 0 || len(snapshots) > 0 || l.active().size.Load() > snapshotWorth
	l.sinceSnapshot += l.unsynced.Swap(0)
	worth := last || int64(len(l.mu.producers.byID)*snapshotEntry) <= max(snapshotCheap, l.sinceSnapshot/snapshotShare)
	if known && worth && (last || end > l.recovery.Load()) && end != l.snapshotAt {
		snapshots = append(snapshots, pendingSnapshot{end, l.mu.producers.encode()})
	}
	l.unsyncedAt.Store(0)
	l.mu.Unlock()
	for _, s := range segs {
		if last || !s.active.Load() {
			if err := s.unreserve(l.dir().fs); err != nil {
				l.dir().fail(err)
				return err
			}
		}
	}
	if _, err := l.syncHeld(func() error { return l.writeRest(segs, snapshots, last) }); err != nil {
		return err
	}
	l.recovery.Store(max(l.recovery.Load(), end))
	return nil
}

// writeRest writes and syncs indexes and epochs, and the newest snapshot if it is to
// be durable.
func (l *Log) writeRest(segs []*segment, snapshots []pendingSnapshot, durable bool) error {
	swap := func(f func()) {
		l.mu.Lock()
		f()
		l.mu.Unlock()
	}
	for _, s := range segs {
		if s.size.Load() == 0 && len(segs) == 1 {
			continue // its file may not have been made yet
		}
		made, err := s.offsets.flush(l.dir().syncFile, swap)
		if err == nil {
			_, err = s.times.flush(l.dir().syncFile, swap)
		}
		if made {
			l.namesNew.Store(true)
		}
		if err != nil {
			return err
		}
	}
	if err := l.flushTxns(segs); err != nil {
		return err
	}
	if err := l.writeSnapshots(segs, snapshots); err != nil {
		return err
	}
	if durable && l.snapshotLoose && l.snapshotAt >= 0 {
		if err := l.syncSnapshot(l.snapshotAt); err != nil {
			return err
		}
		l.snapshotLoose = false
	}
	return l.saveEpochs(true)
}

// flushTxns writes and syncs what the transaction indexes' files lack, and their
// names: a snapshot that comes after must not be there without them.
func (l *Log) flushTxns(segs []*segment) error {
	some := false
	for _, s := range segs {
		made, err := s.txns.flush(l.dir())
		if err != nil {
			return err
		}
		some = some || made
	}
	if some {
		return l.dir().syncDir(l.folder())
	}
	return nil
}

// writeSnapshots writes producer snapshots and removes those that are neither at
// a segment's base nor the newest, as Kafka does. They have a checksum, and as long
// as there are the records below them they need not be durable. The transaction
// indexes have all that lies below them: a start does not look there again.
func (l *Log) writeSnapshots(segs []*segment, snapshots []pendingSnapshot) error {
	if len(snapshots) == 0 {
		return nil
	}
	if err := l.flushTxns(segs); err != nil {
		return err
	}
	for _, s := range snapshots {
		if err := l.writeSnapshot(s); err != nil {
			return err
		}
	}
	newest := snapshots[len(snapshots)-1].offset
	l.snapshotAt, l.snapshotLoose, l.sinceSnapshot = newest, true, 0
	return l.removeSnapshots(func(offset int64) bool {
		i := floorSegment(segs, offset)
		return offset < newest && (i < 0 || segs[i].base != offset)
	})
}

func (l *Log) writeSnapshot(s pendingSnapshot) error {
	err := vfs.WriteFile(l.dir().fs, filepath.Join(l.folder(), offsetName(s.offset, snapshotSuffix)), s.data, 0o644)
	if err != nil { // half of one is worse than none
		err = errors.Join(err, l.removeSnapshots(func(offset int64) bool { return offset == s.offset }))
	}
	return err
}

func (l *Log) syncSnapshot(offset int64) error {
	l.namesNew.Store(true)
	return l.syncNamed(offsetName(offset, snapshotSuffix))
}

// syncNamed makes the content of a file in the log's folder durable.
func (l *Log) syncNamed(name string) error {
	if l.dir().bulk.Load() {
		return nil
	}
	f, err := l.dir().fs.OpenFile(filepath.Join(l.folder(), name), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(l.dir().syncFile(f), f.Close())
}

// keepProducers sees to it that a start knows the producers without the records
// below first, the base of a segment, which are about to go: the snapshot there is
// durable when this returns. Where there is no room for it the log goes on. The
// caller holds maintenance.
func (l *Log) keepProducers(first int64) error {
	l.mu.Lock()
	if len(l.mu.producers.byID) == 0 && l.snapshotAt < 0 {
		l.mu.Unlock()
		return nil
	}
	snapshots := l.mu.snapshots
	l.mu.snapshots = nil
	l.mu.Unlock()
	if l.flushed.Load() < first { // else lost power could bring back other records than the snapshot tells of
		if _, err := l.syncHeld(nil); err != nil {
			return err
		}
	}
	segs := *l.segments.Load()
	if err := l.writeSnapshots(segs, snapshots); err != nil {
		return err
	}
	p, from, err := l.producersAt(segs, first)
	if err == nil && from < first { // a crash came before it was written
		if err = l.flushTxns(segs); err == nil {
			err = l.writeSnapshot(pendingSnapshot{first, p.encode()})
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(l.syncSnapshot(first), l.dir().syncDir(l.folder()))
}

// snapshotOffsets lists the snapshot files, the oldest first.
func (l *Log) snapshotOffsets() ([]int64, error) {
	entries, err := l.dir().fs.ReadDir(l.folder())
	if err != nil {
		return nil, err
	}
	var offsets []int64
	for _, e := range entries {
		if offset, ok := parseOffsetName(e.Name(), snapshotSuffix); ok {
			offsets = append(offsets, offset)
		}
	}
	return offsets, nil
}

// removeSnapshots removes the snapshot files that doomed chooses. The caller
// syncs the folder where one that came back would do harm.
func (l *Log) removeSnapshots(doomed func(offset int64) bool) error {
	offsets, err := l.snapshotOffsets()
	if err != nil {
		return err
	}
	for _, offset := range offsets {
		if doomed(offset) {
			if err := l.dir().fs.Remove(filepath.Join(l.folder(), offsetName(offset, snapshotSuffix))); err != nil {
				return err
			}
			if offset == l.snapshotAt {
				l.snapshotAt = -1
			}
		}
	}
	return nil
}

// saveEpochs writes leader-epoch-checkpoint if it changed.
func (l *Log) saveEpochs(durable bool) error {
	data, entries := l.epochs.unsaved(durable, l.tail.end.Load())
	if data == nil {
		return nil
	}
	name := filepath.Join(l.folder(), epochFile)
	durable = durable && !l.dir().bulk.Load()
	if err := vfs.ReplaceFile(l.dir().fs, name, data, 0o644, durable); err != nil {
		return err
	}
	if durable {
		l.namesNew.Store(true) // the folder is synced next
	}
	l.epochs.markSaved(entries, durable)
	return nil
}
