package wire

import "encoding/binary"

// GapDoubtTag, on a partition of OffsetForLeaderEpoch from a broker, is two offsets (int64). The same
// field of the response lists the gaps in doubt that end above the first and at most at the second:
//
//	count * (end (int64) | inherited (bool))
//
// Kafka and older releases ignore the field, and so list none.
const GapDoubtTag = ExtensionTag + 26

// DoubtedGap is a gap in a log that may be a lost segment rather than compaction.
type DoubtedGap struct {
	End int64
	// Inherited is set if the log has copied the gap from a replica that doubted it.
	Inherited bool
}

// EncodeGapQuery returns the value of GapDoubtTag in a request.
func EncodeGapQuery(after, upTo int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(after)), uint64(upTo))
}

// DecodeGapQuery returns an empty range if b is too short.
func DecodeGapQuery(b []byte) (after, upTo int64) {
	if len(b) < 16 {
		return 0, 0
	}
	return int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))
}

// EncodeDoubtedGaps returns the value of GapDoubtTag in a response.
func EncodeDoubtedGaps(gaps []DoubtedGap) (b []byte) {
	for _, g := range gaps {
		if b = append(binary.BigEndian.AppendUint64(b, uint64(g.End)), 0); g.Inherited {
			b[len(b)-1] = 1
		}
	}
	return b
}

// DecodeDoubtedGaps ignores an incomplete last entry.
func DecodeDoubtedGaps(b []byte) (gaps []DoubtedGap) {
	for ; len(b) >= 9; b = b[9:] {
		gaps = append(gaps, DoubtedGap{int64(binary.BigEndian.Uint64(b)), b[8] != 0})
	}
	return gaps
}
