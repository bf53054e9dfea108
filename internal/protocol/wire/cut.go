package wire

import "encoding/binary"

// CutTag is a tagged field beside a LogEnd in a LeaderAndIsr response. Its value is a Cut
// other than CutNone, in one byte, and then, if they are known, the leader epoch (int32) and
// the end offset (int64) that the log can reach at most.
const CutTag = ExtensionTag + 27

// Cut reports whether a log can regain intact batches that recovery has truncated.
type Cut uint8

// The values of Cut.
const (
	CutNone      Cut = iota
	CutBlocked       // it first needs the batch at its log end offset from another replica
	CutContinues     // it has that batch
)

// Encode returns the value of a CutTag field. An end with a negative epoch is unknown.
func (c Cut) Encode(end LogEnd) []byte {
	b := []byte{byte(c)}
	if end.Epoch < 0 {
		return b
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(end.Epoch)), uint64(end.Offset))
}

// DecodeCut is the inverse of [Cut.Encode].
func DecodeCut(b []byte) (c Cut, end LogEnd) {
	if end.Epoch = -1; len(b) > 0 {
		c = Cut(b[0])
	}
	if len(b) >= 13 {
		end.Epoch, end.Offset = int32(binary.BigEndian.Uint32(b[1:])), int64(binary.BigEndian.Uint64(b[5:]))
	}
	return c, end
}
