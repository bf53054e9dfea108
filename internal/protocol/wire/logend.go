package wire

import "encoding/binary"

// LogEnd is a replica's report for the election of the most complete log. The
// controller requests it with an empty ExtensionTag field on a leaderless partition of
// LeaderAndIsr, and the same field of the response carries it:
//
//	epoch (int32) | offset (int64) | lost (one byte)
//
// Kafka ignores both fields. Later releases may append bytes.
type LogEnd struct {
	Epoch  int32 // leader epoch of the last record, or -1
	Offset int64 // log end offset
	Lost   bool  // the log is known to be missing or shorter than it was
}

// Encode returns the value of the tagged field.
func (e LogEnd) Encode() []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 13), uint32(e.Epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Offset))
	if e.Lost {
		return append(b, 1)
	}
	return append(b, 0)
}

// DecodeLogEnd returns false if the value is too short.
func DecodeLogEnd(b []byte) (LogEnd, bool) {
	if len(b) < 13 {
		return LogEnd{}, false
	}
	return LogEnd{int32(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint64(b[4:])), b[12] != 0}, true
}

// Behind reports whether the other log is more complete. Empty logs and old
// message formats have no epoch, so only their offsets can be compared.
func (e LogEnd) Behind(other LogEnd) bool {
	if e.Epoch >= 0 && other.Epoch >= 0 && e.Epoch != other.Epoch {
		return e.Epoch < other.Epoch
	}
	return e.Offset < other.Offset
}
