package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
)

// No checksum covers a leader epoch, in leader-epoch-checkpoint or in a batch header.
// Epochs decide elections and truncation, so each copy is checked against the other.

// verifiedEpochs is how many of the newest checkpoint entries a load verifies. Older
// ones are verified when a follower's truncation or a repair first depends on them.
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
			if sc.header.LastOffset() < offset || s.damage.Load().misplaces(sc) {
				return nil
			}
			h = headerEpochOf(sc.header)
			return errBatchFound
		}) != nil {
			break
		}
	}
	return h
}

// newestBoundaries returns the offsets on both sides of the n newest epochs' starts.
func (e *epochs) newestBoundaries(logStart int64, n int) (offsets []int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, entry := range e.mu.entries[max(0, len(e.mu.entries)-n):] {
		if entry.start > logStart {
			offsets = append(offsets, entry.start-1, entry.start)
		} else if len(e.mu.entries) > 1 || entry.epoch > 0 {
			offsets = append(offsets, logStart)
		}
	}
	return offsets
}

// checksum returns the checksum of the saved entries, except for the first one's offset,
// which the retention of other brokers moves too.
func (e *epochs) checksum() txnSum {
	e.mu.Lock()
	defer e.mu.Unlock()
	return epochsChecksum(e.mu.saved)
}

// savedEpochsRefuted reports whether the checkpoint on disk is malformed, or has an entry that the
// log's epochs contradict. A checksum would make it overrule the batches after a crash.
func (l *Log) savedEpochsRefuted() bool {
	l.epochs.mu.Lock()
	saved := l.epochs.mu.saved
	l.epochs.mu.Unlock()
	if len(saved) == 0 || l.epochs.malformed() {
		return len(saved) > 0
	}
	return len(l.changedEpochs(saved, min(saved[len(saved)-1].start+1, l.tail.end.Load()))) > 0
}

// firstEpochOnly is the checksum of a log whose leader has never changed. It is not saved, which
// spares most logs a file: any other epoch in that checkpoint is higher, and the lower one is kept.
var firstEpochOnly = epochsChecksum([]epochStart{{}})

func epochsChecksum(entries []epochStart) txnSum {
	var b []byte
	for i, entry := range entries {
		if b = binary.BigEndian.AppendUint32(b, uint32(entry.epoch)); i > 0 {
			b = binary.BigEndian.AppendUint64(b, uint64(entry.start))
		}
	}
	return txnSum{len(entries), crc32.Checksum(b, castagnoli)}
}

// confirmedEpochs returns the offsets in which a single batch that contradicts the checkpoint
// is damage: the checkpoint has its checksum, and there is a peer to settle the matter. If
// the batch was right after all, adoptEpoch corrects the checkpoint. That takes a later
// batch, so the verifier only disputes the last one.
func (l *Log) confirmedEpochs() extent {
	if !l.epochsConfirmed.Load() || !l.replicated.Load() {
		return extent{}
	}
	return extent{first: l.start.Load(), end: l.hw.Load()}
}

// isOld reports whether the end of an epoch depends on an entry that loading skips.
func (e *epochs) isOld(epoch int32) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	n := len(e.mu.entries)
	return n > verifiedEpochs && epoch < e.mu.entries[n-verifiedEpochs].epoch
}

// verifyAllEpochs verifies the entries that loading has skipped, once.
func (l *Log) verifyAllEpochs() {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	old := l.epochs.all()
	if l.readyLoaded() != nil || l.epochsVerified.Load() || l.epochs.isOld(-1) && l.verifyEpochs(*l.segments.Load(), l.tail.end.Load(), math.MaxInt32) != nil {
		return
	}
	l.doubtEpochs(old, l.tail.end.Load())
	l.epochsVerified.Store(true)
	l.touch()
}

// contradicts reports whether the checkpoint has another epoch for any offset of a batch.
func (l *Log) contradicts(h headerEpoch) bool { return l.epochs.contradict(h, l.start.Load()) }

func (e *epochs) contradict(h headerEpoch, logStart int64) bool {
	return h.epoch >= 0 && (h.epoch != e.forOffset(h.last) || h.epoch != e.forOffset(max(h.base, logStart)))
}

// verifyEpochs rebuilds a well-formed checkpoint if the batches contradict its n newest
// entries, unless the load finds it with its checksum: then those batches are in doubt. If
// only one batch does, either may be corrupt, and the checksum decides. Without one the lower
// plausible epoch is kept: it cannot win an election. The caller holds maintenance.
func (l *Log) verifyEpochs(segs []*segment, end int64, n int) error {
	start := l.start.Load()
	if end <= start || !slices.ContainsFunc(append(l.epochs.newestBoundaries(start, n), end-1), func(offset int64) bool {
		return l.contradicts(epochAt(segs, offset))
	}) {
		return nil
	}
	if l.state.Load() == loaded {
		l.blockAppends()
		defer l.unblockAppends()
		segs, end = *l.segments.Load(), l.tail.end.Load()
	}
	confirmed := l.state.Load() != loaded && l.epochsMatch && epochsChecksum(l.epochs.all()) == l.epochsSum && l.epochs.firstOffset(start) <= start
	confirmed = confirmed || l.epochsConfirmed.Load() && l.Damaged() // the damaged batches may be those that differ
	var rebuilt epochs
	batches := rebuilt.rebuildFrom(start, l.epochs.all())
	mismatches, previous, corrupt := 0, int32(-1), false
	last, ordered := int64(-1), true // no checksum covers the offsets either
	err := l.eachBatch(segs, start, func(_ *segment, sc *scanner) error {
		ordered = ordered && sc.header.LastOffset() > last && sc.header.LastOffset() < end
		last = sc.header.LastOffset()
		epoch, stored := sc.header.LeaderEpoch(), l.epochs.forOffset(sc.header.LastOffset())
		if epoch >= 0 && epoch != stored {
			if mismatches++; mismatches == 1 || confirmed && mismatches <= compareBatches { // otherwise the batches are right
				l.doubt(offsetRange{sc.header.BaseOffset(), last + 1})
			}
			late := last+1 < end && epoch == l.epochs.forOffset(last+1) // an early start only makes followers truncate more
			late = late || last+1 == end && l.epochs.savedBeyond(end, epoch)
			corrupt = corrupt || late || mismatches > 1 || stored < 0 || previous <= epoch && epoch < stored
		} else if l.contradicts(headerEpoch{epoch, sc.header.BaseOffset(), last}) { // no epoch starts inside a batch
			corrupt = true
		}
		batches.add(headerEpochOf(sc.header))
		previous = epoch
		return nil
	})
	batches.flush()
	if found := rebuilt.mu.entries; mismatches == 1 && l.epochsSum.entries > 0 {
		// A checksum that fits neither is stale: Kafka or an older release has rewritten the file.
		if fits := epochsChecksum(found[:min(len(found), l.epochsSum.entries)]) == l.epochsSum; fits || l.epochsMatch {
			corrupt = !l.epochsMatch || l.epochs.firstOffset(start) > start
		}
	}
	old := l.epochs.all()
	if err != nil || !corrupt || confirmed || !ordered || !l.epochs.replaceBelow(end, rebuilt.mu.entries) {
		return err
	}
	if mismatches == 1 && l.state.Load() != loaded && l.epochsSum.entries == 0 && len(l.doubts.replacedEarlier.all()) == 0 {
		l.doubts.replacedEarlier.replaceBelow(math.MaxInt64, old) // the batch is as likely to be wrong
	}
	l.dir().log.Warn("corrupt leader-epoch-checkpoint; rebuilding it from the log", "partition", l.tp.String(),
		"err", "the batches have other epochs", "batches", mismatches)
	return nil
}

// savedBeyond reports whether the checkpoint has an epoch starting at or after the log end.
func (e *epochs) savedBeyond(end int64, epoch int32) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(e.mu.saved, func(entry epochStart) bool { return entry.epoch == epoch && entry.start >= end })
}

// replaceBelow replaces the entries that start below end, and reports whether they differ.
func (e *epochs) replaceBelow(end int64, entries []epochStart) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.mu.entries
	for _, entry := range old {
		if entry.start >= end && (len(entries) == 0 || entry.epoch > entries[len(entries)-1].epoch) {
			entries = append(entries, entry)
		}
	}
	e.mu.entries = entries
	return !slices.Equal(old, entries)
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
