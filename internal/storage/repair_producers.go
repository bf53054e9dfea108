package storage

import (
	"errors"
	"io/fs"
	"slices"

	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// A replay of a damaged segment can leave a wrong producer id, epoch or sequence in the producer state, and from
// there in the later snapshots. Only another replay up to the log end can correct that, which may read much. So a
// repair first compares the new segment with what the log has derived from the old one (invariant 44).
//
// Without a snapshot to compare, or in a compacted segment, a corrupt timestamp of a producer's last batch goes
// unnoticed. The replica then forgets that producer too early or too late, until its next batch.

// mismatchedProducers returns the producers whose state the new segment contradicts. p is the state at that
// segment's end. The caller holds maintenance.
func (r *rewrite) mismatchedProducers(p *producerstate.State) ([]int64, error) {
	l, first := r.log, r.group[0].Base

	// Where batches are still damaged, or were not restored, the log's state may know more than a replay.
	complete := r.exactness()(txnindex.Entry{First: -1, Last: segment.MaxOffset})
	if !complete || r.lost > 0 || r.lacksPurged() {
		return nil, nil
	}

	saved, err := l.snapshotAt(r.end)
	if err != nil {
		return nil, err
	}
	// Compaction explains differences too, and so do later batches if there is no snapshot to compare.
	missed := slices.ContainsFunc(r.group, missedByReplay)
	if (r.hasGaps() || saved == nil) && !missed {
		return nil, nil
	}

	expired := l.dir().now().Add(-l.dir().producerExpiration()).UnixMilli()
	l.mu.Lock()
	defer l.mu.Unlock()
	if saved == nil {
		return l.mu.producers.Mismatches(p, first, r.end, expired), nil
	}
	// A snapshot has only each producer's last batch, but the earlier ones detect duplicates too.
	return append(saved.Mismatches(p, first, r.end, expired), l.mu.producers.WithUnknownBatches(p, first, r.end)...), nil
}

// lacksPurged reports whether this repair or an earlier one has left batches below the log start offset out of the
// segment. A correction would then cost their producers their sequences and open transactions. A repair
// leaves them out if the corrupt batch is among them, if the log is compacted, if the corrupt field makes the whole
// span count as corrupt, or if the last batch before a truncation has a negative last offset delta.
func (r *rewrite) lacksPurged() bool {
	start := r.log.segments.Start()
	return r.hole.First < start || (r.group[0].Base < start && !r.sparse && r.hasGaps())
}

// hasGaps reports whether the new segment may lack a record at one of its offsets.
func (r *rewrite) hasGaps() bool { return r.records != r.end-r.group[0].Base }

func missedByReplay(s *segment.Segment) bool { return s.MissedByReplay.Load() }

// snapshotAt returns the producer snapshot at an offset, even if it has no file yet, or nil if there is no valid one.
func (l *Log) snapshotAt(offset int64) (*producerstate.State, error) {
	l.mu.Lock()
	pending := slices.Clone(l.mu.snapshots)
	l.mu.Unlock()
	for _, s := range pending {
		if s.Offset == offset {
			return producerstate.Decode(s.Data)
		}
	}

	p, err := l.snapshots().Read(offset)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, producerstate.ErrSnapshot) {
		return nil, nil
	}
	return p, err
}
