package storage

import (
	"math"

	"barnabas/internal/protocol/record"
)

// maxMovedBytes bounds the memory of moveLast. A longer tail is repaired as Damage.
const maxMovedBytes = 64 << 20

// settleMoved handles a batch whose right offset is first, as a peer has it, and reports whether
// that ends the doubt.
func (c *comparison) settleMoved(s *segment, p Peer, b ownBatch, first int64, changes uint64) bool {
	l := c.log
	own := append([]ownBatch{b}, l.batchesAfter(s, b)...)
	bases, last := c.movedWith(p, own, first), own[len(own)-1]
	if c.change != nil && l.endsWithSuspect(b) && first < b.first && last.end == l.EndOffset() && last.limit-b.pos <= maxMovedBytes {
		return c.change(func() error { return l.moveLast(own, bases, changes) }) == nil
	}
	l.rejectBatches(s, own[:len(bases)], changes)
	return false // the repair is compared too
}

// batchesAfter returns the batches that follow one in its segment, up to any damage.
func (l *Log) batchesAfter(s *segment, b ownBatch) (all []ownBatch) {
	for {
		in, own, _, _ := l.batchesIn(offsetRange{b.end, math.MaxInt64})
		if in != s || len(own) == 0 || own[0].pos != b.limit {
			return all
		}
		all, b = append(all, own...), own[len(own)-1]
	}
}

// movedWith returns the offset of own[0] on a peer, which is first, and those of the next batches
// that it has at lower offsets too. The repair of the first alone would duplicate them.
func (c *comparison) movedWith(p Peer, own []ownBatch, first int64) []int64 {
	bases := []int64{first}
	var theirs []record.Batch
	for i := 1; i < len(own); i, theirs = i+1, theirs[1:] {
		if len(theirs) == 0 {
			theirs, _ = c.fetch(p, bases[i-1]+own[i-1].end-own[i-1].first)
		}
		if len(theirs) == 0 || theirs[0].CRC() != own[i].crc || theirs[0].BaseOffset() >= own[i].first {
			break
		}
		bases = append(bases, theirs[0].BaseOffset())
	}
	return bases
}

// rejectBatches makes adjacent batches Damage.
func (l *Log) rejectBatches(s *segment, batches []ownBatch, changes uint64) {
	b := batches[0]
	l.maintenance.Lock()
	if l.changes.Load() == changes {
		for _, o := range batches {
			s.rejected = append(s.rejected, o.pos)
		}
		l.doubts.rejections.Add(1)
		l.noteCorrected(offsetRange{b.room.first, batches[len(batches)-1].end})
		l.truncatedTo.Store(min(l.truncatedTo.Load(), b.room.first)) // a move copies it again
	}
	l.maintenance.Unlock()
	_ = l.inspect(b.first) // the doubt stays, so a failure is retried
}

// Rejections counts the times that a batch which was served turned out to have a wrong offset, or a
// gap to be a loss.
func (l *Log) Rejections() int64 { return l.doubts.rejections.Load() }

// moveLast gives the first of the log's last batches lower base offsets, by setting them all aside and
// appending them again. The later ones keep their offsets until they are compared. The caller appends
// nothing meanwhile.
func (l *Log) moveLast(own []ownBatch, bases []int64, changes uint64) error {
	b, end, suspect := own[0], l.EndOffset(), l.doubts.suspect.Load()
	if l.changes.Load() != changes || !l.endsWithSuspect(b) || own[len(own)-1].end != end {
		return errAborted
	}
	moved := make([]byte, own[len(own)-1].limit-b.pos)
	slice, err := l.Read(b.first, len(moved), end, true)
	if err != nil {
		return err
	}
	_, err = slice.ReadAt(moved, 0)
	if slice.Release(); err != nil {
		return err
	}
	for i, o := range own {
		batch := record.Batch(moved[o.pos-b.pos : o.limit-b.pos])
		if err := batch.Check(); err != nil {
			return err
		}
		if i < len(bases) {
			batch.SetBaseOffset(bases[i])
		}
	}
	d := l.dir()
	d.log.Warn("repairing corrupt offset of the last batch from other replicas", "partition", l.tp.String(), "corrupt_offset", b.first, "base_offset", bases[0], "batches", len(bases))
	d.damage.detected.Add(1)
	if err := l.TruncateTo(b.room.first); err != nil {
		return err
	}
	if _, err := l.AppendFollower(moved); err != nil {
		return err
	}
	if len(own) > len(bases) { // another Comparer may have seen the shorter log
		l.doubt(offsetRange{own[len(bases)].first, end})
		l.doubts.suspect.Store(suspect)
	}
	d.damage.repaired.Add(1)
	l.noteCorrected(offsetRange{b.room.first, end})
	return l.Flush()
}
