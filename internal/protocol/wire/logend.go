package wire

import (
	"encoding/binary"
	"slices"
)

// LogEnd is a replica's report for the election of the most complete log. The
// controller requests it with an empty ExtensionTag field on a leaderless partition of
// LeaderAndIsr, and the same field of the response carries it:
//
//	epoch (int32) | offset (int64) | lost (one byte) |
//	count (uint16) | that many of: epoch (int32), first offset (int64)
//
// Kafka ignores both fields. Earlier releases send only the first line, and later ones may
// append bytes.
type LogEnd struct {
	Epoch  int32 // leader epoch of the last record, or -1
	Offset int64 // log end offset
	Lost   bool  // the log is known to be missing or shorter than it was

	Epochs []EpochStart // the last MaxEpochs that have records, in ascending order; nil if unknown
}

// EpochStart is the first offset of a leader epoch in a log.
type EpochStart struct {
	Epoch  int32
	Offset int64
}

// MaxEpochs bounds the size of a LogEnd and of a Lineage.
const MaxEpochs = 100

// Encode returns the value of the tagged field.
func (e LogEnd) Encode() []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 15+12*len(e.Epochs)), uint32(e.Epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Offset))
	if b = append(b, 0); e.Lost {
		b[12] = 1
	}
	b = binary.BigEndian.AppendUint16(b, uint16(len(e.Epochs)))
	for _, s := range e.Epochs {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(s.Epoch)), uint64(s.Offset))
	}
	return b
}

// DecodeLogEnd returns false if the value is too short.
func DecodeLogEnd(b []byte) (LogEnd, bool) {
	if len(b) < 13 {
		return LogEnd{}, false
	}
	e := LogEnd{Epoch: int32(binary.BigEndian.Uint32(b)), Offset: int64(binary.BigEndian.Uint64(b[4:])), Lost: b[12] != 0}
	if len(b) < 15 {
		return e, true
	}
	n := 12 * int(binary.BigEndian.Uint16(b[13:]))
	if len(b) < 15+n {
		return LogEnd{}, false
	}
	for b = b[15 : 15+n]; len(b) > 0; b = b[12:] {
		e.Epochs = append(e.Epochs, EpochStart{int32(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint64(b[4:]))})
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

// Contains reports whether the other log is known to be a prefix of this one.
func (e LogEnd) Contains(other LogEnd) bool {
	if other.Offset > e.Offset {
		return false
	}
	for _, start := range slices.Backward(e.Epochs) {
		if start.Offset < other.Offset {
			return start.Epoch == other.Epoch
		}
	}
	return other.Offset == 0
}

// CompleteTag is a tagged field of a partition in a LeaderAndIsr request, without a value. It says
// that the leader had every committed record when it was elected, although it was not known to be complete before.
const CompleteTag = ExtensionTag + 33
