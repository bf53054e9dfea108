package wire

import "encoding/binary"

// LossTag is a tagged field on a partition of DeleteRecords v2, whose offset is then 0
// so that other brokers delete nothing. In a request it holds a Loss that the operator
// accepts. In the response it is one byte, 1 if the replica has damage in that range,
// followed by a message if the replica needs an Outcome.
const LossTag = ExtensionTag + 16

// Loss is the offsets [First, End), encoded as two int64 and an int8.
type Loss struct {
	First, End int64
	Outcome    Outcome
}

// Outcome is the operator's decision on the transactions whose outcome is lost.
type Outcome int8

// The outcomes.
const (
	OutcomeUndecided Outcome = iota
	OutcomeAbort
	OutcomeCommit
)

// Encode returns the value of a LossTag field.
func (l Loss) Encode() []byte {
	return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(l.First)), uint64(l.End)), byte(l.Outcome))
}

// DecodeLoss reports false for a malformed value or an empty range.
func DecodeLoss(value []byte) (Loss, bool) {
	in := NewReader(value)
	l := Loss{in.Int64(), in.Int64(), Outcome(in.Int8())}
	return l, in.Err() == nil && 0 <= l.First && l.First < l.End && OutcomeUndecided <= l.Outcome && l.Outcome <= OutcomeCommit
}
