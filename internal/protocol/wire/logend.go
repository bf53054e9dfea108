package wire

import "encoding/binary"

// LogEnd is a replica's report for the election of the most complete log. The
// controller requests it with an empty ExtensionTag field on a leaderless partition of
// LeaderAndIsr, and the same field of the response carries it:
//
//	epoch (int32) | offset (int64) | lost (one byte) |
//	epoch start (int64) | lineage: leader epoch (int32), epoch (int32), offset (int64)
//
// Kafka ignores both fields. Earlier releases send only the first line, and later ones may
// append bytes.
type LogEnd struct {
	Epoch  int32 // leader epoch of the last record, or -1
	Offset int64 // log end offset
	Lost   bool  // the log is known to be missing or shorter than it was

	EpochStart int64   // no less than the first offset of Epoch
	Lineage    Lineage // zero if the replica has recorded none
}

// Lineage states that a leader took over a log and then committed records. The epochs between
// that log's last and the leader's own are superseded: none of their records is committed.
// It stands in for the empty record with which a Raft leader begins its term.
type Lineage struct {
	LeaderEpoch int32
	Epoch       int32 // of the last record that the leader took over
	Offset      int64 // its log end offset then
}

// Supersedes reports whether a log has records of a superseded epoch in place of some that
// the leader took over.
func (l Lineage) Supersedes(e LogEnd) bool {
	return l.Epoch < e.Epoch && e.Epoch < l.LeaderEpoch && e.EpochStart < l.Offset
}

// Encode returns the value of the tagged field.
func (e LogEnd) Encode() []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 37), uint32(e.Epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Offset))
	if b = append(b, 0); e.Lost {
		b[12] = 1
	}
	b = binary.BigEndian.AppendUint64(b, uint64(e.EpochStart))
	b = binary.BigEndian.AppendUint32(b, uint32(e.Lineage.LeaderEpoch))
	b = binary.BigEndian.AppendUint32(b, uint32(e.Lineage.Epoch))
	return binary.BigEndian.AppendUint64(b, uint64(e.Lineage.Offset))
}

// DecodeLogEnd returns false if the value is too short.
func DecodeLogEnd(b []byte) (LogEnd, bool) {
	if len(b) < 13 {
		return LogEnd{}, false
	}
	e := LogEnd{Epoch: int32(binary.BigEndian.Uint32(b)), Offset: int64(binary.BigEndian.Uint64(b[4:])), Lost: b[12] != 0}
	if e.EpochStart = e.Offset; len(b) >= 37 {
		e.EpochStart = int64(binary.BigEndian.Uint64(b[13:]))
		e.Lineage = Lineage{int32(binary.BigEndian.Uint32(b[21:])), int32(binary.BigEndian.Uint32(b[25:])), int64(binary.BigEndian.Uint64(b[29:]))}
	}
	return e, true
}

// Behind reports whether the other log is more complete. Empty logs and old
// message formats have no epoch, so only their offsets can be compared.
func (e LogEnd) Behind(other LogEnd) bool {
	if e.Epoch >= 0 && other.Epoch >= 0 && e.Epoch != other.Epoch {
		return e.Epoch < other.Epoch
	}
	return e.Offset < other.Offset
}
