package wire

import "encoding/binary"

// LossTag is a tagged field on a partition of DeleteRecords v2, whose offset is then 0
// so that other brokers delete nothing. In a request it holds an OffsetRange whose
// loss the operator accepts. In the response it is one byte: 1 if the replica has
// damage in that range.
const LossTag = ExtensionTag + 16

// OffsetRange is the offsets [First, End), encoded as two int64.
type OffsetRange struct{ First, End int64 }

// Encode returns the value of a LossTag field.
func (r OffsetRange) Encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(r.First)), uint64(r.End))
}

// DecodeOffsetRange reports false for a malformed or empty range.
func DecodeOffsetRange(value []byte) (OffsetRange, bool) {
	in := NewReader(value)
	r := OffsetRange{in.Int64(), in.Int64()}
	return r, in.Err() == nil && 0 <= r.First && r.First < r.End
}
