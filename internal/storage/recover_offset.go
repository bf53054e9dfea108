package storage

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// A batch's CRC does not cover its base offset. If only that is corrupt, a lower value
// would truncate the log and a higher one would make it jump. Recovery repairs the
// offset if the next batch determines it or a single bit has flipped. Kafka keeps such
// a batch as it is.

// errRestored means that a batch's offset was repaired and the scan must restart.
var errRestored = errors.New("batch offset repaired")

// implausibleGap is the size from which a gap that one bit explains is taken for
// corruption, not for compaction.
const implausibleGap = 1 << 16

// scannedBatch is a batch that recovery has accepted.
type scannedBatch struct {
	pos, base, last int64
	before          int64 // the log end offset before it
}

// maxRestoredRun is the longest raisedRun that recovery restores, with one scan for each batch. A
// longer one is left to the other replicas.
const maxRestoredRun = 8

// raisedRun is the last batches of a scan, if the first follows a gap that is in doubt, and one
// flipped bit in each of the others explains its distance from where it would be without the gap.
type raisedRun struct {
	scannedBatch // as if they were one batch
	batches      int
	end          int64 // the offset after the last
}

// addToRun adds the next batch of a scan. afterGap is whether it follows a gap that is in doubt.
func (l *Log) addToRun(r *raisedRun, b scannedBatch, afterGap bool) {
	unraised, suspect := r.before+r.last-r.base+1, l.doubts.suspect.Load()
	appended := suspect != nil && b.base >= suspect.end && r.end == suspect.end // by a leader, which has acknowledged it there
	switch {
	case r.batches > 0 && r.before >= l.cleaned.Load() && !appended &&
		(afterGap || b.base == b.before) && bits.OnesCount64(uint64(b.base^unraised)) == 1:
		r.last, r.batches, r.end = r.last+b.last-b.base+1, r.batches+1, b.last+1
	case afterGap:
		*r = raisedRun{b, 1, b.last + 1}
	default:
		r.batches = 0
	}
}

// unflipped returns the base offset of a batch that reaches beyond its successor's base
// offset next, if clearing one high bit puts it in order. Unlike the log end offset
// before it, that holds after a compaction gap too.
func (p scannedBatch) unflipped(next int64) (int64, bool) {
	for bit := int64(maxOffset); bit >= implausibleGap && p.pos >= 0 && p.last >= next; bit >>= 1 {
		if p.base&bit != 0 && p.base-bit >= p.before && p.last-bit < next {
			return p.base - bit, true
		}
	}
	return 0, false
}

// restore repairs the offset of the current batch, which does not follow end, or of
// the previous one, which left a gap. until is the next segment's base offset, or -1.
// It returns errRestored if it repaired one, and otherwise nil.
func (l *Log) restore(s *segment, ref *FileRef, sc *scanner, p scannedBatch, end, until int64, scratch []byte) error {
	h := sc.header
	if p.pos >= 0 && p.base > p.before && h.BaseOffset() == p.before+p.last-p.base+1 {
		return l.restoreAt(s, ref, p.pos, p.before, scratch)
	}
	if base, ok := p.unflipped(h.BaseOffset()); ok {
		return l.restoreAt(s, ref, p.pos, base, scratch)
	}
	if h.Magic() < 2 || h.BaseOffset() >= end || h.LastOffsetDelta() < 0 {
		return nil
	}
	next := end + int64(h.LastOffsetDelta()) + 1
	behind := scan(ref.file, sc.next, s.size.Load(), scratch)
	ok, err := behind.step()
	sure := bits.OnesCount64(uint64(h.BaseOffset()^end)) == 1
	switch {
	case err == nil && ok:
		sure = behind.header.BaseOffset() == next
	case err == nil && until >= 0:
		sure = until == next
	}
	if !sure {
		return nil
	}
	return l.restoreAt(s, ref, sc.pos, end, scratch)
}

// restoreLast is restore for the last batch of a segment, which left a gap and
// ends beyond the next segment's base, or ends the log.
func (l *Log) restoreLast(s *segment, ref *FileRef, p scannedBatch, until int64, scratch []byte) error {
	if p.pos < 0 || p.base <= p.before {
		return nil
	}
	sure := p.last >= until && p.before+p.last-p.base+1 == until
	if until < 0 && bits.OnesCount64(uint64(p.base^p.before)) == 1 {
		switch end := p.before + p.last - p.base + 1; {
		case l.found.clean && l.found.known && end == l.found.recovery:
			sure = true
		case p.last+1 == l.found.recovery:
		case end != p.base && !l.hasOffsetSums.Load() && (end == l.found.recovery || l.found.clean && end == l.found.highWatermark):
			sure = true // the log has ended there, and not because it was truncated in a gap
		default:
			sure = p.base-p.before >= implausibleGap
		}
	}
	if sure {
		return l.restoreAt(s, ref, p.pos, p.before, scratch)
	}
	if base, ok := p.unflipped(until); ok && until >= 0 {
		return l.restoreAt(s, ref, p.pos, base, scratch)
	}
	return nil
}

// restoreAt overwrites a batch's base offset if its checksum is valid.
func (l *Log) restoreAt(s *segment, ref *FileRef, pos, base int64, scratch []byte) error {
	sc := scan(ref.file, pos, s.size.Load(), make([]byte, lookupWindow))
	if ok, err := sc.step(); err != nil || !ok || sc.header.Magic() < 2 {
		return nil
	}
	if err := sc.check(scratch); err != nil {
		return nil // corrupt or unreadable; the recovery scan diagnoses it
	}
	l.dir().log.Warn("repaired corrupt batch offset from adjacent batches", "partition", l.tp.String(), "segment", s.base,
		"position", pos, "corrupt_offset", sc.header.BaseOffset(), "base_offset", base)
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(base))
	if _, err := ref.file.WriteAt(b[:], pos); err != nil {
		return err
	}
	s.dirty.Store(true)
	return errRestored
}
