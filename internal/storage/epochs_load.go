package storage

import (
	"errors"
	"io/fs"
	"slices"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
)

// The manifest decides the leader epochs of the offsets that it lists. For later ones, and in an
// imported log, they come from leader-epoch-checkpoint, or from the batches where those disagree.

// verifiedEpochs is how many of the checkpoint's newest entries are compared with the batches.
const verifiedEpochs = 4

// readEpochs reads leader-epoch-checkpoint. A corrupt or missing one has no entries.
func (ld *loader) readEpochs() error {
	l := ld.log
	data, err := l.files().ReadFile(layout.EpochFile, layout.MaxSmallFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := l.epochs.Parse(data); err != nil {
		l.epochs.MarkSaved([]manifest.Epoch{{Epoch: -1}}, false) // so that it is rewritten
		l.dir().log.Warn("corrupt leader-epoch-checkpoint; rebuilding it", "partition", l.tp.String(), "err", err)
	}
	ld.stored.CopyFrom(&l.epochs)
	return nil
}

// useListedEpochs replaces the entries that the manifest covers.
func (ld *loader) useListedEpochs(m *manifest.Manifest) {
	l := ld.log
	later := l.epochs.All()
	l.epochs.Set(m.Epochs)
	if _, emptied := m.LastDeleted(); emptied { // that entry covers no listed record; see restoreLastDeleted
		l.epochs.Clear()
	}

	for _, e := range later {
		if e.Start >= m.End() && e.Epoch > l.epochs.Latest() {
			l.epochs.Assign(e.Epoch, e.Start)
		}
	}
}

// restoreLastDeleted takes the epoch of an emptied log's last record from its manifest. The checkpoint has it
// too, but without a checksum, and an epoch that is too high would win an election.
func (ld *loader) restoreLastDeleted(m *manifest.Manifest, end int64) {
	l := ld.log
	last, ok := m.LastDeleted()
	if !ok || last.Start != l.segments.Start()-1 {
		return
	}

	// Recovery may have found only the older records of the deleted ones, and left their epoch.
	if last.Start == end-1 {
		l.epochs.Clear()
	}
	l.epochs.SetLastDeleted(last)
}

// epochsContradicted reports whether a batch beside one of the newest entries or before the first,
// in the offsets [from, end), has another epoch.
func (ld *loader) epochsContradicted(segs []*segment.Segment, from, end int64) bool {
	epochs := &ld.log.epochs
	entries := epochs.All()
	offsets := []int64{end - 1}
	if epochs.ForOffset(from) < 0 { // a manifest has no epoch if all its records were deleted
		offsets = append(offsets, from)
	}
	for _, e := range entries[max(len(entries)-verifiedEpochs, 0):] {
		offsets = append(offsets, max(e.Start-1, from), max(e.Start, from))
	}
	return slices.ContainsFunc(slices.Compact(offsets), func(offset int64) bool {
		h := segment.EpochAt(segs, offset)
		return h.Epoch >= 0 && (h.Epoch != epochs.ForOffset(h.Last) || h.Epoch != epochs.ForOffset(max(h.Base, from)))
	})
}

// verifyEpochs rebuilds the epochs of the offsets [from, end) if their batches contradict them, or
// if recovery has not read all of them: the checkpoint may lack the epochs above the recovery point.
func (ld *loader) verifyEpochs(segs []*segment.Segment, from, end int64) error {
	l := ld.log
	allRead := ld.unreadTo <= from
	if from >= end || (allRead && !ld.epochsContradicted(segs, from, end)) {
		return nil
	}
	old := l.epochs.All()
	l.epochs.TruncateFromEnd(from)
	next := from
	batches := segment.EpochFilter{Stored: &ld.stored, Previous: l.epochs.Latest(), Emit: func(h segment.HeaderEpoch) {
		// A follower may have the records that are missing here, and must not truncate them.
		for ; len(old) > 0 && old[0].Start < h.Base; old = old[1:] {
			if e := old[0]; e.Start >= next && e.Epoch > l.epochs.Latest() && e.Epoch <= h.Epoch {
				l.epochs.Assign(e.Epoch, e.Start)
			}
		}
		l.epochs.Assign(h.Epoch, max(h.Base, from))
		next = h.Last + 1
	}}
	defer batches.Finish()
	l.dir().events.Info("rebuilding leader epochs from the log", "partition", l.tp.String(), "first_offset", from)
	return l.eachBatch(segs, from, func(_ *segment.Segment, sc *segment.Scanner) error {
		batches.Add(segment.HeaderEpochOf(sc.Header))
		return nil
	})
}

// dropSavedEpochs durably removes the checkpoint's entries that start at or beyond the log end.
// The caller holds maintenance, and the log does not grow.
func (l *Log) dropSavedEpochs() error {
	saved := l.epochs.Saved()
	if len(saved) == 0 || saved[len(saved)-1].Start < l.segments.End() {
		return nil
	}
	if data, _ := l.epochs.Unsaved(true, l.segments.End()); data == nil { // the entry of an emptied log stays
		return nil
	}

	if err := l.saveEpochs(true); err != nil {
		return err
	}
	return l.files().Sync()
}
