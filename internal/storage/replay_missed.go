package storage

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// A replay of the log cannot read the batches in a bad sector or behind a corrupt header. The producer state and
// the transaction indexes then lack those batches, which is safe only while readers cannot get them either
// (invariant 37). So their segment is inspected before the state is used, and has Damage from then on. The
// damage ends in one of two ways, and each adds what the replay has missed: by a repair, or here, when the
// file is found intact after all.

// inspectMissed inspects the segments of which a replay has missed batches. The caller holds maintenance,
// and does not block appends.
func (l *Log) inspectMissed() error {
	for _, s := range l.segments.All() {
		if !s.MissedByReplay.Load() || s.Damage.Load() != nil {
			continue
		}
		if err := l.inspectHeld(s.Base); err != nil {
			return err
		}
	}
	return nil
}

// checkNothingMissed fails if a replay has missed batches that are not known to be damaged. Its error
// makes inspectAfter inspect their segment.
func (l *Log) checkNothingMissed() error {
	for _, s := range l.segments.All() {
		if s.MissedByReplay.Load() && s.Damage.Load() == nil {
			return s.Corrupt(-1, 0, errors.New("a replay has failed to read all batches"))
		}
	}
	return nil
}

// checkReplayed fails if a replay of the offsets [from, end) has missed batches, so that its result does
// not leave this log. The caller holds maintenance.
func (l *Log) checkReplayed(from, end int64) error {
	if from >= end {
		return nil
	}
	segs := l.segments.All()
	for _, s := range segs[segment.Floor(segs, from) : segment.Floor(segs, end-1)+1] {
		if s.MissedByReplay.Load() {
			return errors.Join(fmt.Errorf("%w: %s", ErrDamaged, s.Path()), l.inspectMissed())
		}
	}
	return nil
}

// replayMissed does for an inactive segment that is intact again what a repair does for its copy. It adds
// the segment's transactions to the producer state and to the transaction indexes. end is the base
// offset of the next segment. The caller holds maintenance.
func (l *Log) replayMissed(s *segment.Segment, end int64) error {
	segs := l.segments.All()
	p, _, err := l.producersAt(segs, s.Base)
	if err != nil {
		return err
	}
	if err := l.loadTxnsHeld(segs, s); err != nil {
		return err
	}

	r := &rewrite{log: l, group: []*segment.Segment{s}, end: end, hole: segment.Extent{First: s.Base, End: end}}
	aborted, err := r.replayWhole(p)
	if err != nil {
		return err
	}

	// Across the missed batches, the earlier replay may have taken two transactions for one.
	s.Txns.Separate(r.markers)
	s.Txns.Merge(aborted, r.exactness())
	if err := r.restoreTransactions(p, segment.MaxOffset); err != nil {
		return err
	}

	s.MissedByReplay.Store(false)
	l.manifestChanged() // it has the checksums of the transaction indexes
	return nil
}

// replayWhole applies all batches of the rewrite's only segment to p, and notes its markers. It returns the
// transactions that those have aborted.
func (r *rewrite) replayWhole(p *producerstate.State) (aborted []txnindex.Entry, err error) {
	s := r.group[0]
	ref, err := s.File.Acquire()
	if err != nil {
		return nil, err
	}
	defer ref.Release()
	r.file = ref.File
	r.markers = segment.HoleMarkers{}

	v := segment.Verifier{File: r.file, Size: s.Size.Load(), Base: s.Base, End: r.end}
	v.Each = func(h record.Batch, at segment.Extent) error {
		done, err := r.apply(p, h, at)
		if done.Aborted {
			aborted = append(aborted, done.Txn)
		}
		r.noteMarker(h, at)
		r.records += int64(h.Count())
		return err
	}
	if err := v.Run(0, v.Size); err != nil {
		return nil, fmt.Errorf("replay %s: %w", s.Path(), err)
	}
	return aborted, nil
}
