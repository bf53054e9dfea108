package storage

import (
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func headerEpochOf(b record.Batch) headerEpoch {
	return headerEpoch{b.LeaderEpoch(), b.BaseOffset(), b.LastOffset()}
}

// epochFilter passes on the epochs of consecutive batches, except one that is out of order
// between neighbors that are in order. That header is corrupt, and a lower epoch in it
// would otherwise erase the epochs before it.
type epochFilter struct {
	emit     func(headerEpoch)
	previous int32 // the last epoch passed on, or -1
	pending  headerEpoch
	waiting  bool // pending is set
}

func (f *epochFilter) add(next headerEpoch) {
	if e := f.pending.epoch; f.previous < 0 || f.previous > next.epoch || f.previous <= e && e <= next.epoch {
		f.flush()
	}
	f.pending, f.waiting = next, true
}

// flush passes on the last batch.
func (f *epochFilter) flush() {
	if f.waiting {
		f.emit(f.pending)
		f.previous, f.waiting = f.pending.epoch, false
	}
}

// rebuildFrom returns a filter that fills e from the batches at and after start. Where
// batches are missing or corrupt, it keeps the entries of old that fit between their
// neighbors: a follower may have those records, and must not truncate them.
func (e *epochs) rebuildFrom(start int64, old []epochStart) *epochFilter {
	next := start
	return &epochFilter{previous: -1, emit: func(h headerEpoch) {
		for ; len(old) > 0 && old[0].start < h.base; old = old[1:] {
			if o := old[0]; o.start >= next && o.epoch > e.latest() && o.epoch <= h.epoch {
				e.assign(o.epoch, o.start)
			}
		}
		e.assign(h.epoch, max(h.base, start))
		next = h.last + 1
	}}
}

// maxUnflipped is the size of the largest epoch checkpoint that is searched for a flipped bit.
// The cost is quadratic.
const maxUnflipped = 4 << 10

// unflipEpochs restores, while the log loads, the entries of a checkpoint that is one bit away
// from its listed checksum, unless a batch contradicts them. Unlike the manifest, the checksum
// also covers the newest segments; see epochs_missing.go.
func (l *Log) unflipEpochs(segs []*segment, listed txnSum, end int64) error {
	current := l.epochs.all()
	if listed.entries == 0 || l.epochsMatch || l.epochsSum != listed && !l.epochs.malformed() ||
		epochsChecksum(current[:min(len(current), listed.entries)]) == listed {
		return nil
	}
	data, err := vfs.ReadFile(l.dir().fs, filepath.Join(l.path(), epochFile), maxSmallFile)
	if err != nil || len(data) > maxUnflipped {
		return err
	}
	restored := unflippedEpochs(data, listed)
	if restored == nil {
		return nil
	}
	last := restored.all()[listed.entries-1]
	for _, e := range current {
		if e.epoch > last.epoch && e.start > last.start { // recovery has found it
			restored.assign(e.epoch, e.start)
		}
	}
	restored.truncateFromEnd(end)
	restored.truncateFromStart(l.start.Load())
	changed := l.changedEpochs(restored.all(), end)
	for _, start := range changed {
		for _, offset := range []int64{max(start-1, l.start.Load()), start} {
			if restored.contradict(epochAt(segs, offset), l.start.Load()) {
				return nil // the checksum is stale
			}
		}
	}
	if len(changed) > 0 {
		l.epochs.copyFrom(restored)
		l.dir().log.Warn("corrected a flipped bit in leader-epoch-checkpoint by its checksum", "partition", l.tp.String())
	}
	return nil
}

// unflippedEpochs returns the entries that have a checksum and whose file differs from data in
// one bit, or nil.
func unflippedEpochs(data []byte, sum txnSum) *epochs {
	for i, c := range data {
		for bit := range 8 {
			if data[i] = c ^ 1<<bit; strings.IndexByte("0123456789 \n", data[i]) < 0 {
				continue
			}
			if e := new(epochs); e.parse(data) == nil && e.checksum() == sum {
				data[i] = c
				return e
			}
		}
		data[i] = c
	}
	return nil
}

func (e *epochs) all() []epochStart {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.mu.entries)
}

// correct gives the offsets [first, end) an epoch, unless an earlier offset has a higher
// one. Later offsets keep theirs if it is higher.
func (e *epochs) correct(epoch int32, first, end int64) bool {
	before, after := e.forOffset(first-1), e.forOffset(end)
	if before > epoch {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var below, between, above []epochStart
	for _, entry := range e.mu.entries {
		if entry.start < first {
			below = append(below, entry)
		} else if entry.start > end && entry.epoch > epoch {
			above = append(above, entry)
		}
	}
	if before < epoch {
		between = append(between, epochStart{epoch, first})
	}
	if after > epoch {
		between = append(between, epochStart{after, end})
	}
	e.mu.entries = slices.Concat(below, between, above)
	return true
}

// adoptEpoch corrects the log's epochs for the offsets of a peer's batch from first on, and
// reports whether it did. Epochs that were rebuilt while the records were missing are a
// guess. The peer's are right if it continues this log after the hole.
func (r *rewrite) adoptEpoch(p Peer, b record.Batch, first int64) bool {
	l := r.log
	if after := epochAt(*l.segments.Load(), r.hole.end); after.epoch >= 0 && after.epoch < b.LeaderEpoch() || !r.continues(p, r.hole.end) {
		return false
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if _, _, err := r.current(); err != nil || !l.epochs.correct(b.LeaderEpoch(), first, b.NextOffset()) {
		return false
	}
	l.touch()
	return true
}

// eachIntactAfter calls f with the header of each intact batch that begins after a position, also
// beyond corrupt lengths. The segment ends at the offset end. A read of the records reports an I/O error.
func (s *segment) eachIntactAfter(pos, end int64, f func(record.Batch)) {
	ref, err := s.file.acquire()
	if err != nil {
		return
	}
	defer ref.release()
	v := verifier{file: ref.file, size: s.size.Load(), base: s.base, end: end, each: func(h record.Batch, at extent) error {
		if at.pos > pos {
			f(h)
		}
		return nil
	}}
	_ = v.run(0, v.size)
}
