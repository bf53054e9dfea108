package storage

import (
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
)

// loader reads a partition directory, and recovers it if need be. It exists for one call of loadFiles,
// whose caller holds the log's maintenance. Of the log it sets only what no reader sees before the
// log is loaded: the listing, mark, epochs, start offset and what recovery has found.
type loader struct {
	log    *Log
	stored leaderepoch.Cache // leader-epoch-checkpoint as it was found
	// unreadTo is the end of the last segment that recovery has left to an inspection, or 0.
	unreadTo int64
}

// loadedLog is what a loader has found, and Log.publishLoaded makes visible.
type loadedLog struct {
	segments      []*segment.Segment // at least one
	producers     *producerstate.State
	recoveryPoint int64
	end           int64
}

func loadFiles(l *Log) (*loadedLog, error) { return (&loader{log: l}).run() }

func (ld *loader) run() (*loadedLog, error) {
	l := ld.log
	f, err := ld.readDirectory()
	if err != nil {
		return nil, err
	}
	if l.mark = f.mark; l.mark >= 0 {
		l.entriesUnsynced.Store(true) // a lower one may just have been removed
	}
	if err := ld.readEpochs(); err != nil {
		return nil, err
	}
	if first := ld.stored.FirstOffset(); !l.found.startChecked && first >= 0 {
		l.found.start = min(l.found.start, first) // every broker moves the first epoch up to it
	}
	plan, err := l.assess(f.entries, ld.stored.FirstOffset())
	if err != nil {
		return nil, err
	}
	segs, err := ld.applyPlan(&plan)
	if err != nil {
		return nil, err
	}
	if plan.Owned {
		ld.useListedEpochs(plan.Manifest)
	}
	end, intact, err := ld.cleanEnd(segs[len(segs)-1])
	if err != nil {
		return nil, err
	}
	point := end // the recovery point
	if !intact {
		point = max(l.found.recovery, ld.listedBase(segs))
		if segs, end, err = ld.recover(segs, point); err != nil {
			return nil, err
		}
		if len(f.snapshots) > 0 { // recovery may have removed some
			if f.snapshots, err = l.snapshotOffsets(); err != nil {
				return nil, err
			}
		}
	}
	if end < plan.ListedEnd() {
		l.dir().log.Warn("log ends before its manifest does", "partition", l.tp.String(), "log_end_offset", end, "expected", plan.ListedEnd())
		l.tailDropped.Store(true)
		l.tailCorrupt.Store(true)
		l.tailDamaged.Store(true)
	}
	if segs, end, err = ld.applyStart(segs, end); err != nil {
		return nil, err
	}
	if err := ld.loadCompaction(f.compacted, plan.Manifest, end); err != nil {
		return nil, err
	}
	unlisted := max(plan.ListedEnd(), l.start.Load())
	if plan.Owned && len(plan.Steps) > 0 && plan.Steps[0].Action == manifest.Accept && plan.Steps[0].Reason != "" {
		unlisted = l.start.Load() // older segments were added
	}
	l.epochs.TruncateFromEnd(end)
	if len(l.listing.skipped) == 0 {
		l.epochs.TruncateFromStart(l.start.Load())
	}
	if err := ld.verifyEpochs(segs, unlisted, end); err != nil {
		return nil, err
	}
	if again := plan.Owned && plan.Manifest.Unconfirmed && end == plan.ListedEnd(); again || end > max(plan.ListedEnd(), l.start.Load()) {
		ld.checkLastBatch(segs, end, again)
	}
	p, err := l.loadProducers(f.snapshots, segs, end, intact)
	if err != nil {
		return nil, err
	}
	return &loadedLog{segments: segs, producers: p, recoveryPoint: point, end: end}, nil
}

// listedBase returns the base offset of the last listed segment that is left, or 0. The recovery point
// had reached it, even if that checkpoint is lost.
func (ld *loader) listedBase(segs []*segment.Segment) int64 {
	if i := segment.Floor(segs, ld.log.listing.saved.base); ld.log.listing.owner != "" && i >= 0 {
		return segs[i].Base
	}
	return 0
}

// cleanEnd returns the log end offset, and whether the log needs no recovery because a clean
// shutdown has checkpointed that offset. The high watermark stands in for a recovery point that
// is lost or too low.
func (ld *loader) cleanEnd(active *segment.Segment) (end int64, intact bool, err error) {
	l := ld.log
	f := &l.found
	if !f.clean || !f.known && f.highWatermark <= f.recovery {
		return -1, false, nil
	}
	if end, err = l.findEnd(active); err != nil {
		return -1, false, err
	}
	intact = f.known && end == f.recovery || end > f.recovery && end == f.highWatermark
	if spans := active.Spans.All(); len(spans) > 0 && spans.Size() == active.Size.Load() {
		intact = intact && end == spans[len(spans)-1].End
	}
	if !intact && f.known {
		l.dir().log.Warn("log end offset changed since clean shutdown; recovering log", "partition", l.tp.String(), "log_end_offset", end, "expected", f.recovery)
	}
	return end, intact, nil
}

// applyStart determines the log start offset. If it is beyond the end, because its
// checkpoint survived and the records did not, the log restarts there.
func (ld *loader) applyStart(segs []*segment.Segment, end int64) ([]*segment.Segment, int64, error) {
	l := ld.log
	start := max(l.deleted.Load(), segs[0].Base)
	if start > end {
		l.dir().log.Warn("log start offset is beyond the log end; deleting all segments", "partition", l.tp.String(), "log_start_offset", start, "log_end_offset", end)
		for _, s := range segs {
			s.Close()
			names, err := s.MarkDeleted(l.dir().fs)
			if err != nil {
				return nil, 0, err
			}
			l.dir().removeLater(names, l.config.Load().FileDeleteDelayMs)
		}
		s, err := l.createSegment(start, l.dir().now().UnixMilli())
		if err != nil {
			return nil, 0, err
		}
		segs, end = []*segment.Segment{s}, start
		// If the old segments reappeared, they would be below the recovery point.
		if err := l.dir().fs.SyncDir(l.path()); err != nil {
			return nil, 0, err
		}
	}
	l.start.Store(start)
	l.startRaised.Store(start > segs[0].Base)
	return segs, end, nil
}
