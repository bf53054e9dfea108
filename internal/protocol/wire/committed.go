package wire

import "encoding/binary"

// CommittedTag is a tagged field beside a LogEnd in a LeaderAndIsr response. Its value is a Committed:
// the high watermark (int64) and a byte that is 1 if the last epoch is doubted.
const CommittedTag = ExtensionTag + 30

// Committed lets an election disregard a leader epoch that is corrupt.
type Committed struct {
	HighWatermark int64
	// DoubtsEpoch is set if only the last batch has the log's latest epoch, and nothing has confirmed it.
	DoubtsEpoch bool
}

// Encode returns the value of a CommittedTag field.
func (c Committed) Encode() []byte {
	b := append(binary.BigEndian.AppendUint64(nil, uint64(c.HighWatermark)), 0)
	if c.DoubtsEpoch {
		b[8] = 1
	}
	return b
}

// DecodeCommitted is the inverse of [Committed.Encode]. A short value gives the zero Committed.
func DecodeCommitted(b []byte) Committed {
	if len(b) < 9 {
		return Committed{}
	}
	return Committed{int64(binary.BigEndian.Uint64(b)), b[8] == 1}
}
