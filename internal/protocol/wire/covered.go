package wire

import "encoding/binary"

// CoveredTag is a tagged field beside a [LogEnd]. It lists, as int32 broker ids, the
// absent replicas that hold no acknowledged record beyond the reported log.
const CoveredTag = ExtensionTag + 5

// EncodeCovered returns the value of CoveredTag.
func EncodeCovered(brokers []int32) (b []byte) {
	for _, id := range brokers {
		b = binary.BigEndian.AppendUint32(b, uint32(id))
	}
	return b
}

// DecodeCovered is the inverse of EncodeCovered.
func DecodeCovered(b []byte) (brokers []int32) {
	for ; len(b) >= 4; b = b[4:] {
		brokers = append(brokers, int32(binary.BigEndian.Uint32(b)))
	}
	return brokers
}
