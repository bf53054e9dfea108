package storage

import (
	"encoding/binary"
	"maps"
	"slices"
)

// Recovery takes the epochs from the batches, because the checkpoint is saved up to a second
// late. But it is never ahead of them: entries without records are not saved, and those of
// truncated records are removed durably. So within what it has seen, it overrules one batch.

// restoreEpochs rewrites, while the log loads, the epoch of the last batch and of those next to
// an entry that recovery has changed, if the trusted entries and both neighbors contradict it. A
// leader cannot wait for the peers with that: its followers would truncate.
func (l *Log) restoreEpochs(segs []*segment, trusted []epochStart, end int64) error {
	if len(trusted) == 0 || end <= l.start.Load() {
		return nil
	}
	var saved epochs
	saved.mu.entries = trusted
	offsets := []int64{end - 1}
	for _, start := range l.changedEpochs(trusted, end) {
		offsets = append(offsets, start-1, start)
		if i := slices.IndexFunc(trusted, func(e epochStart) bool { return e.start > start }); i >= 0 {
			offsets = append(offsets, trusted[i].start-1) // a lower epoch there erases the entry
		}
	}
	for _, offset := range offsets {
		h := epochAt(segs, max(offset, l.start.Load()))
		want := saved.forOffset(h.last)
		if h.epoch < 0 || want < 0 || h.epoch == want {
			continue
		}
		before, after := epochAt(segs, h.base-1), epochAt(segs, h.last+1)
		hasBefore := before.epoch >= 0 && before.base < h.base && before.last >= trusted[0].start
		seen := h.epoch < want || h.last < l.found.recovery || trusted[len(trusted)-1].start >= h.base || after.epoch == want
		switch {
		case !seen, hasBefore && before.epoch != saved.forOffset(before.last):
			continue
		case !hasBefore && after.epoch != want && !l.epochsMatch: // a single entry may have no checksum
			continue
		case after.epoch >= 0 && after.epoch != saved.forOffset(after.last) && (after.epoch < want || after.base <= trusted[len(trusted)-1].start):
			continue
		case after.epoch == h.epoch && after.epoch != saved.forOffset(after.last):
			continue
		}
		s := segs[max(floorSegment(segs, h.base), 0)]
		at, ok, err := s.locate(h.last, s.size.Load())
		if err != nil || !ok || at.base != h.base || !s.validAt(at.pos) {
			continue // a read reports it
		}
		if err := l.writeEpoch(s, at.pos, h, want, "the epoch checkpoint"); err != nil {
			return err
		}
		l.epochs.replaceBelow(h.last+1, slices.DeleteFunc(slices.Clone(trusted), func(e epochStart) bool { return e.start > h.last }))
		l.epochs.recovered(after.epoch, after.base)
		l.epochs.truncateFromStart(l.start.Load())
		l.doubt(offsetRange{h.base, h.last + 1})
	}
	return nil
}

// changedEpochs returns the offsets below end at which an epoch starts in the trusted entries
// or in the log's, but not in both.
func (l *Log) changedEpochs(trusted []epochStart, end int64) []int64 {
	start, seen := l.start.Load(), map[epochStart]int{}
	for _, entries := range [][]epochStart{trusted, l.epochs.all()} {
		for i, e := range entries {
			if max(e.start, start) < end && (i+1 == len(entries) || entries[i+1].start > start) {
				seen[epochStart{e.epoch, max(e.start, start)}]++
			}
		}
	}
	changed := map[int64]bool{}
	for e, n := range seen {
		if n == 1 {
			changed[e.start] = true
		}
	}
	return slices.Sorted(maps.Keys(changed))
}

// writeEpoch overwrites the leader epoch of the batch at a position. The caller holds maintenance.
func (l *Log) writeEpoch(s *segment, pos int64, h headerEpoch, epoch int32, source string) error {
	ref, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer ref.release()
	d := l.dir()
	d.log.Warn("repairing corrupt leader epoch of a batch", "partition", l.tp.String(), "base_offset", h.base, "corrupt_epoch", h.epoch, "leader_epoch", epoch, "from", source)
	d.damage.detected.Add(1)
	d.damage.repaired.Add(1)
	return l.keepingModTime(s, func() error {
		_, err := ref.file.WriteAt(binary.BigEndian.AppendUint32(nil, uint32(epoch)), pos+leaderEpochAt)
		return err
	})
}

// dropSavedEpochs durably removes the checkpoint's entries that start at or beyond the log end.
// The caller holds maintenance, and the log does not grow.
func (l *Log) dropSavedEpochs() error {
	l.epochs.mu.Lock()
	saved := l.epochs.mu.saved
	l.epochs.mu.Unlock()
	if len(saved) == 0 || saved[len(saved)-1].start < l.tail.end.Load() {
		return nil
	}
	if err := l.saveEpochs(true); err != nil {
		return err
	}
	return l.dir().syncDir(l.path())
}
