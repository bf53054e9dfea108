package storage

import (
	"errors"
	"io"
	"os"
	"slices"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// Retention deletes whole segments, and only below the high watermark. But full disks stop
// replication, so the high watermark can stay inside the very segment that fills them. On a disk that
// is low on space, the first segment is therefore trimmed: the batches that must stay are copied
// to a new segment, and the old one is deleted (invariant 33).
//
// The old file is removed at once, because the copy would otherwise add to a disk that is running
// out. A long file.delete.delay.ms postpones the whole trim instead (invariant 34).
//
// A crash leaves the old segment, both, or the new one. With both, the old one lies below the log
// start offset and the recovery point, so nothing reads it, and retention deletes it.

const (
	// maxTrimCopy bounds the time for which a trim holds maintenance.
	maxTrimCopy = 256 << 20
	// maxCopiedPerFreed keeps a series of small deletions from copying the same batches again and again.
	maxCopiedPerFreed = 4
)

// trim is the plan for one segment. Its methods run with maintenance held.
type trim struct {
	log   *Log
	old   *segment.Segment
	start int64 // the log start offset afterwards
	base  int64 // of the new segment; below start if that is inside a batch
	pos   int64 // of the first batch that stays
}

// trimDelay keeps deleted records on disk for file.delete.delay.ms, less skippedDeleteDelay.
type trimDelay struct {
	waited  int64 // the records below it have been kept for long enough
	waiting int64 // those below it were found deleted at since
	since   int64 // ms
}

// passed notes that the records below start are deleted, and returns the offset below which they may be removed.
func (d *trimDelay) passed(start, now, delayMs int64) int64 {
	delayMs -= skippedDeleteDelay.Milliseconds()
	if delayMs <= 0 {
		return start
	}

	if now-d.since >= delayMs {
		d.waited = d.waiting
	}
	if d.waiting == d.waited {
		d.waiting = start
		d.since = now
	}
	return min(start, d.waited)
}

// trimRoom returns how many bytes a trim may copy.
func (l *Log) trimRoom() int64 { return min(l.dir().space.Spare(), maxTrimCopy) }

// UncommittedBlocksCleanup reports whether the first segment cannot be freed, because its records
// above the high watermark are too many to copy.
func (l *Log) UncommittedBlocksCleanup() bool {
	if l.readyLoaded() != nil {
		return false
	}
	first := l.segments.First()
	size := first.Size.Load()
	at, found, err := first.Locate(l.hw.Load(), size)
	return err == nil && found && !l.mayCopy(size-at.Pos, at.Pos)
}

func (l *Log) mayCopy(kept, freed int64) bool {
	return kept <= l.trimRoom() && kept <= maxCopiedPerFreed*freed
}

// trimFirst frees the space of the first segment's records that are deleted, or of all its committed
// ones if those have expired. The caller holds maintenance.
func (l *Log) trimFirst(limit expiry, now int64) error {
	first := l.segments.First()
	if l.Damaged() || first.Damage.Load() != nil {
		return nil // the manifest must go on listing the damage
	}

	hw := l.hw.Load()
	start := min(l.heldStart(l.segments.Start()), hw)
	expired, err := l.committedExpired(limit, now, first, hw)
	if err != nil {
		return err
	}
	if expired {
		start = hw
	}
	if start <= first.Base {
		return nil
	}

	start = l.trimDelay.passed(start, now, l.config.Load().FileDeleteDelayMs)
	if start <= first.Base {
		return nil
	}

	size := first.Size.Load()
	at, found, err := first.Locate(start, size)
	if err != nil || !found || !l.mayCopy(size-at.Pos, at.Pos) {
		return err
	}

	t := trim{log: l, old: first, start: start, base: min(at.Base, start), pos: at.Pos}
	err = t.run(limit, now)
	if _, corrupt := errors.AsType[*CorruptionError](err); corrupt {
		return errors.Join(err, l.inspectHeld(first.Base))
	}
	return err
}

// committedExpired reports whether the high watermark is inside a segment, and retention would delete
// that segment if it ended there. The caller holds maintenance.
func (l *Log) committedExpired(limit expiry, now int64, s *segment.Segment, hw int64) (bool, error) {
	segs := l.segments.All()
	inside := s.Base < hw && hw < l.segments.End() && segs[segment.Floor(segs, hw)] == s
	if !inside || s.Damage.Load() != nil {
		return false, nil
	}
	at, found, err := s.Locate(hw, s.Size.Load())
	if err != nil || !found {
		return false, err
	}
	if limit.bytes >= 0 && l.segments.Size()-at.Pos >= limit.bytes {
		return true, nil
	}
	if limit.ms < 0 {
		return false, nil
	}

	old, err := l.exceedsRetention([]*segment.Segment{s}, limit.ms, now)
	if err == nil && !old && s.MaxTimestamp.Load() >= 0 { // without timestamps, only the file has an age
		old, err = s.AllOlder(now-limit.ms, hw)
	}
	if err != nil {
		return false, err
	}
	return l.unlessKeptForArrival(old, limit, s, now)
}

func (t *trim) run(limit expiry, now int64) error {
	l := t.log
	if err := t.seal(now); err != nil {
		return err
	}
	if err := l.backfillBeforeRemoval(t.start); err != nil {
		return err
	}
	if err := t.raiseStart(limit); err != nil {
		return err
	}
	if err := l.keepProducers(t.base); err != nil {
		l.dir().failUnlessFull(err)
		return err
	}

	defer l.dir().checkSpace() // before the next log asks for room
	made, err := t.write(now)
	if err != nil {
		suffixes := []string{layout.LogSuffix + layout.TmpSuffix, layout.IndexSuffix, layout.TimeIndexSuffix, layout.TxnIndexSuffix}
		return errors.Join(err, l.files().RemoveAt(t.base, suffixes...))
	}
	if err := t.install(made); err != nil {
		l.dir().Fail(err)
		return err
	}

	discarded := t.old.Path() + layout.DeletedSuffix
	l.dir().removeNow(l.dir().removals.TakeMatching(func(path string) bool { return path == discarded }))

	l.dir().events.Info("trimmed a segment to free disk space", "partition", l.tp.String(), "segment", t.old.Base,
		"freed_bytes", t.pos, "copied_bytes", made.Size.Load(), "log_start_offset", l.segments.Start())
	// The old segment is gone, so its snapshots are removed even if the manifest cannot be saved.
	return errors.Join(l.updateManifest(), l.snapshots().Remove(func(offset int64) bool { return offset < t.base }))
}

// seal ends the appends to the old segment, and moves the recovery point past it. Recovery would
// otherwise take the overlap of the two segments for corruption.
func (t *trim) seal(now int64) error {
	l := t.log
	var err error
	l.lockIdle()
	if l.segments.Active() == t.old {
		err = l.rollLocked(l.segments.End(), now)
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if err := l.voidEntriesBelow(t.old.Base + 1); err != nil {
		return err
	}
	if err := l.checkpointHeld(false); err != nil {
		return err
	}
	if err := l.files().Sync(); err != nil { // the new active segment has no record yet
		return err
	}
	d := l.dir()
	return d.refresh(&d.recoveryPoints, true, recoveryPointOf)
}

// raiseStart durably hides the batches that are not copied.
func (t *trim) raiseStart(limit expiry) error {
	l := t.log
	d := l.dir()
	if start := l.segments.Start(); t.start > start && limit.local {
		d.policy.KeepSharedStart(l, start)
	} else if t.start > start {
		defer d.policy.RaiseSharedStart(l, t.start)
	}
	l.lockIdle()
	l.raiseStartLocked(t.start)
	l.mu.Unlock()
	if err := d.refresh(&d.starts, true, raisedStartOf); err != nil {
		return err
	}
	return l.listDeletion(t.start)
}

func (t *trim) tempName() string {
	return layout.OffsetName(t.base, layout.LogSuffix) + layout.TmpSuffix
}

// write makes the new segment durable under a temporary name. Its indexes get their final names,
// since loading removes indexes that have no segment.
func (t *trim) write(now int64) (*segment.Segment, error) {
	l := t.log
	made := l.files().NewSegment(t.base, now)
	made.Size.Store(t.old.Size.Load() - t.pos)
	ix := segment.NewIndexer(int(l.config.Load().IndexIntervalBytes))
	err := t.old.WithFile(false, func(old io.ReaderAt) error {
		kept := io.NewSectionReader(old, t.pos, made.Size.Load())
		spans, err := t.index(kept, ix)
		if err != nil {
			return err
		}
		made.Spans.Set(spans)
		return t.copy(kept)
	})
	if err != nil {
		return nil, err
	}

	if err := l.loadTxnsHeld(l.segments.All(), t.old); err != nil {
		return nil, err
	}
	aborted := slices.DeleteFunc(t.old.Txns.With(nil), func(txn txnindex.Entry) bool { return txn.Last < t.base })
	made.Txns.Reset()
	made.Txns.SetSaved(aborted)

	files := l.files().BeforeSync() // install syncs
	err = errors.Join(
		files.WriteSynced(layout.OffsetName(t.base, layout.IndexSuffix), ix.Offsets),
		files.WriteSynced(layout.OffsetName(t.base, layout.TimeIndexSuffix), ix.Times),
	)
	if err == nil && len(aborted) > 0 {
		err = files.WriteSynced(layout.OffsetName(t.base, layout.TxnIndexSuffix), txnindex.Append(nil, aborted))
	}
	return made, err
}

// index verifies the batches that stay, because the new hashes will vouch for them.
func (t *trim) index(kept *io.SectionReader, ix *segment.Indexer) (manifest.Spans, error) {
	t.old.Spans.ForgetChecks()
	if err := t.old.CheckSpans(t.pos, t.old.Size.Load()); err != nil {
		return nil, err
	}
	window := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(window)
	scratch := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(scratch)

	var spans manifest.Spans
	next := t.base
	sc := segment.Scan(kept, 0, kept.Size(), *window)
	for {
		more, err := sc.Step()
		if more {
			err = segment.CheckBatch(&sc, next, 0, *scratch)
		}
		if err != nil {
			return nil, t.old.Corrupt(next, t.pos+sc.Pos, err)
		}
		if !more {
			ix.Finish(t.base)
			return spans, nil
		}
		ix.Add(t.base, sc.Header, sc.Pos, sc.Size)
		spans.Add(sc.Header, sc.Size)
		next = sc.Header.LastOffset() + 1
	}
}

func (t *trim) copy(kept *io.SectionReader) error {
	l := t.log
	d := l.dir()
	info, err := d.FS().Stat(t.old.Path())
	if err != nil {
		return err
	}
	file, err := l.files().BeforeSync().OpenFile(t.tempName(), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.NewOffsetWriter(file, 0), kept, kept.Size())
	if err == nil {
		err = d.keepModTime(l.files().Join(t.tempName()), info.ModTime())
	}
	if err == nil {
		err = d.SyncFile(file)
	}
	return errors.Join(err, file.Close())
}

// install puts the new segment in the place of the old one.
func (t *trim) install(made *segment.Segment) error {
	l := t.log
	// A manifest cannot list overlapping segments, and loading would quarantine the one that it
	// omits. This also syncs the names of the new indexes.
	if err := l.listing().Invalidate(); err != nil {
		return err
	}
	if err := l.files().BeforeSync().Rename(t.tempName(), made.FileName()); err != nil {
		return err
	}
	if err := l.files().Sync(); err != nil {
		return err
	}
	l.lockIdle()
	l.segments.Replace(0, 1, made)
	l.mu.Unlock()
	l.changes.Add(1) // a move, scrub or compaction in progress has read the old file
	return l.discard([]*segment.Segment{t.old})
}
