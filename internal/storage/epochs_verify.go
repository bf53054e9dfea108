package storage

import (
	"errors"
	"slices"
)

// No checksum covers a leader epoch, in leader-epoch-checkpoint or in a batch header.
// Epochs decide elections and truncation, so each copy is checked against the other.

// verifiedEpochs is how many of the newest checkpoint entries a load verifies. Older
// ones matter only to a follower that has missed that many epochs with records.
const verifiedEpochs = 4

var errBatchFound = errors.New("batch found")

// headerEpoch is the leader epoch in a batch's header, with the batch's offsets.
type headerEpoch struct {
	epoch      int32
	base, last int64
}

// epochAt returns the header of the first batch that ends at or after offset. The
// epoch is -1 if there is none, or if it is unreadable: a read reports that.
func epochAt(segs []*segment, offset int64) headerEpoch {
	buf := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(buf)
	h := headerEpoch{epoch: -1}
	for _, s := range segs[max(floorSegment(segs, offset), 0):] {
		if s.eachBatch(offset, *buf, func(_ *segment, sc *scanner) error {
			h = headerEpoch{sc.header.LeaderEpoch(), sc.header.BaseOffset(), sc.header.LastOffset()}
			return errBatchFound
		}) != nil {
			break
		}
	}
	return h
}

// newestBoundaries returns the offsets on both sides of the newest epochs' starts.
func (e *epochs) newestBoundaries(logStart int64) (offsets []int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, entry := range e.mu.entries[max(0, len(e.mu.entries)-verifiedEpochs):] {
		if entry.start > logStart {
			offsets = append(offsets, entry.start-1, entry.start)
		} else if len(e.mu.entries) > 1 {
			offsets = append(offsets, logStart)
		}
	}
	return offsets
}

// verifyEpochs rebuilds a well-formed checkpoint that the batches contradict. If only
// one batch does, either may be corrupt, and the lower plausible epoch is kept: it
// cannot win an election.
func (l *Log) verifyEpochs(segs []*segment, end int64) error {
	start := l.start.Load()
	if end <= start || !slices.ContainsFunc(append(l.epochs.newestBoundaries(start), end-1), func(offset int64) bool {
		h := epochAt(segs, offset)
		return h.epoch >= 0 && h.epoch != l.epochs.forOffset(h.last)
	}) {
		return nil
	}
	var rebuilt epochs
	mismatches, previous, corrupt := 0, int32(-1), false
	last, ordered := int64(-1), true // no checksum covers the offsets either
	err := l.eachBatch(segs, start, func(_ *segment, sc *scanner) error {
		ordered = ordered && sc.header.LastOffset() > last && sc.header.LastOffset() < end
		last = sc.header.LastOffset()
		epoch, stored := sc.header.LeaderEpoch(), l.epochs.forOffset(sc.header.LastOffset())
		if epoch >= 0 && epoch != stored {
			mismatches++
			corrupt = mismatches > 1 || stored < 0 || previous <= epoch && epoch < stored
		}
		rebuilt.assign(epoch, max(sc.header.BaseOffset(), start))
		previous = epoch
		return nil
	})
	if err != nil || !corrupt || !ordered || slices.Equal(rebuilt.mu.entries, l.epochs.mu.entries) {
		return err
	}
	l.dir().log.Warn("corrupt leader-epoch-checkpoint; rebuilding it from the log", "partition", l.tp.String(),
		"err", "the batches have other epochs", "batches", mismatches)
	l.epochs.copyFrom(&rebuilt)
	return nil
}

// ConfirmedEpoch returns the latest leader epoch that the last two batches have both
// reached, or -1. One corrupt header cannot raise it.
func (l *Log) ConfirmedEpoch() int32 {
	if l.ready() != nil || l.EndOffset() <= l.StartOffset() {
		return -1
	}
	segs := *l.segments.Load()
	last := epochAt(segs, l.EndOffset()-1)
	if previous := epochAt(segs, last.base-1); previous.last < last.base {
		return min(previous.epoch, last.epoch)
	}
	return -1
}
