package storage

import (
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// After a crash, a last batch whose leader epoch was raised looks like the start of a new
// epoch. Only a replica that has the same batch can show the difference.

// BeforeLoneEpoch returns the end of the log without its last batch, if that batch alone has
// the latest epoch. Before a log's only batch, the epoch is -1.
func (l *Log) BeforeLoneEpoch() (before wire.LogEnd, ok bool) {
	if l.ready() != nil || l.EndOffset() <= l.StartOffset() {
		return before, false
	}
	last := epochAt(*l.segments.Load(), l.EndOffset()-1)
	if last.base <= l.StartOffset() {
		return wire.LogEnd{Epoch: -1, Offset: last.base}, last.epoch >= 0
	}
	before = wire.LogEnd{Epoch: l.epochs.forOffset(last.base - 1), Offset: last.base}
	return before, 0 <= before.Epoch && before.Epoch < last.epoch
}

// DoubtsLastEpoch reports whether such a batch is in doubt. It does not load the log.
func (l *Log) DoubtsLastEpoch() bool {
	if doubts := l.doubts.all(); len(doubts) == 0 || doubts[len(doubts)-1].end < l.EndOffset() {
		return false
	}
	_, lone := l.BeforeLoneEpoch()
	return lone
}

// TakeLastEpoch gives the last batch the leader epoch of a peer's batch, and returns false if
// they differ in anything else. The caller has verified that the logs agree before it, and
// appends nothing meanwhile.
func (l *Log) TakeLastEpoch(peer record.Batch) (bool, error) {
	changes, end := l.changes.Load(), l.EndOffset()
	s, own, _, err := l.batchesIn(offsetRange{end - 1, end})
	if err != nil || len(own) != 1 {
		return false, err
	}
	b := own[0]
	if peer.Check() != nil || peer.BaseOffset() != b.first || peer.CRC() != b.crc || int64(len(peer)) != b.limit-b.pos {
		return false, nil
	}
	return true, l.rewriteEpoch(s, b, peer.LeaderEpoch(), changes)
}
