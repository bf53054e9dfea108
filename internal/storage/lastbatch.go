package storage

import (
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/segment"
)

// After a crash, the last batch has neither a hash nor a successor to check its offset and leader
// epoch. If it follows a gap, or the epoch checkpoint does not have its epoch, it is unvalidated.
// It stays in the log, but wins no election by its offset, and a replica that is out of sync
// fetches it again.

// unvalidatedBatch is the last batch of a log.
type unvalidatedBatch struct {
	segment.HeaderEpoch
	before int64 // the end of the previous batch
	// implausible is set if it follows a gap or lowers the epoch. A lagging checkpoint explains neither.
	implausible bool
}

// checkLastBatch runs while the log loads. With again, an earlier
// load has found the batch unvalidated.
func (ld *loader) checkLastBatch(segs []*segment.Segment, end int64, again bool) {
	l := ld.log
	last := segment.EpochAt(segs, end-1)
	if last.Epoch < 0 || last.Last != end-1 {
		return
	}
	b := &unvalidatedBatch{HeaderEpoch: last, before: max(segment.EndBefore(segs, last.Base), l.segments.Start())}
	previous, recorded := int32(-1), ld.stored.ForOffset(last.Last)
	if b.before > l.segments.Start() {
		previous = l.epochs.ForOffset(b.before - 1)
	}
	gap := b.before < last.Base && (again || end != l.found.recovery)
	// The checkpoint is not written for a log that is still in epoch 0.
	confirmed := recorded == last.Epoch || (max(previous, 0) == last.Epoch && recorded < last.Epoch)
	if b.implausible = gap || (!confirmed && last.Epoch < previous); again || gap || !confirmed {
		l.unvalidated.Store(b)
	}
}

// unvalidatedBatch returns nil once the log has grown or was truncated.
func (l *Log) unvalidatedBatch() *unvalidatedBatch {
	if b := l.unvalidated.Load(); b != nil && b.Last+1 == l.segments.End() {
		return b
	}
	return nil
}

// DropUnvalidated moves an unvalidated last batch to the quarantine, and reports whether there was one.
func (l *Log) DropUnvalidated() (bool, error) {
	if err := l.ready(); err != nil {
		return false, err
	}
	b := l.unvalidatedBatch()
	if b == nil {
		return false, nil
	}
	if err := l.exclusive(func() error { return l.copyToQuarantine(b.Base) }); err != nil {
		return false, err
	}
	l.SetHighWatermark(min(l.hw.Load(), b.before)) // keeps it from being set aside as well
	return true, l.TruncateTo(b.before)
}

// copyToQuarantine copies the bytes of a segment from an offset on; it runs under exclusive.
func (l *Log) copyToQuarantine(offset int64) error {
	segs := l.segments.All()
	s := segs[max(segment.Floor(segs, offset), 0)]
	at, ok, err := s.Locate(offset, s.Size.Load())
	if err == nil && ok {
		_, err = l.quarantineBytes(s, at.Pos, s.Size.Load(), false)
	}
	return err
}

// DoubtsLastEpoch reports whether the last batch is unvalidated, and alone has the latest epoch. It
// does not load the log.
func (l *Log) DoubtsLastEpoch() bool {
	if l.unvalidatedBatch() == nil {
		return false
	}
	_, lone := l.BeforeLoneEpoch()
	return lone
}

// EndBefore returns the offset after the last batch that is wholly below an offset, as far as one
// segment shows it. A truncation there leaves no gap that a raised offset may have made.
func (l *Log) EndBefore(offset int64) int64 {
	return min(offset, max(segment.EndBefore(l.segments.All(), offset), l.segments.Start()))
}

// BeforeLoneEpoch returns the end of the log without its last batch, if that batch alone has
// the latest epoch. Before a log's only batch, the epoch is -1.
func (l *Log) BeforeLoneEpoch() (before wire.LogEnd, ok bool) {
	if l.ready() != nil || l.EndOffset() <= l.StartOffset() {
		return before, false
	}
	last := segment.EpochAt(l.segments.All(), l.EndOffset()-1)
	if last.Base <= l.StartOffset() {
		return wire.LogEnd{Epoch: -1, Offset: last.Base}, last.Epoch >= 0
	}
	before = wire.LogEnd{Epoch: l.epochs.ForOffset(last.Base - 1), Offset: last.Base}
	return before, 0 <= before.Epoch && before.Epoch < l.epochs.ForOffset(last.Last)
}

// ConfirmedEpoch returns the latest leader epoch that the last two batches have both
// reached, or -1. One corrupt header cannot raise it.
func (l *Log) ConfirmedEpoch() int32 {
	if l.ready() != nil || l.EndOffset() <= l.StartOffset() {
		return -1
	}
	segs := l.segments.All()
	last := segment.EpochAt(segs, l.EndOffset()-1)
	if previous := segment.EpochAt(segs, last.Base-1); previous.Last < last.Base {
		return min(previous.Epoch, last.Epoch)
	}
	return -1
}

// TakeLastEpoch replaces the last batch with a peer's, and returns false if they differ in more
// than the leader epoch. The caller has verified that the logs agree before it, and appends
// nothing meanwhile.
func (l *Log) TakeLastEpoch(peer record.Batch) (bool, error) {
	end := l.EndOffset()
	if peer.Check() != nil || peer.NextOffset() != end {
		return false, nil
	}
	s, err := l.Read(end-1, 1, end, true)
	if err != nil {
		return false, err
	}
	own := make(record.Batch, s.Len)
	_, err = s.ReadAt(own, 0)
	if s.Release(); err != nil || len(own) != len(peer) || own.BaseOffset() != peer.BaseOffset() || own.CRC() != peer.CRC() {
		return false, err
	}
	hw := l.hw.Load()
	l.SetHighWatermark(min(hw, peer.BaseOffset())) // no committed record is lost
	if err = l.TruncateTo(peer.BaseOffset()); err == nil {
		_, err = l.AppendFollower(peer)
	}
	l.SetHighWatermark(min(hw, l.EndOffset()))
	return true, err
}
