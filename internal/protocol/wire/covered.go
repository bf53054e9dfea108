package wire

import "encoding/binary"

// CoveredTag is a tagged field beside a [LogEnd]. It lists Covers, each as two int32.
const CoveredTag = ExtensionTag + 5

// Cover states that a replica has been absent since the reporting one led in an epoch, and
// that the reported log reaches as far as it did then.
type Cover struct{ Broker, LeaderEpoch int32 }

// EncodeCovered returns the value of CoveredTag.
func EncodeCovered(all []Cover) (b []byte) {
	for _, c := range all {
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(c.Broker)), uint32(c.LeaderEpoch))
	}
	return b
}

// DecodeCovered is the inverse of EncodeCovered.
func DecodeCovered(b []byte) (all []Cover) {
	for ; len(b) >= 8; b = b[8:] {
		all = append(all, Cover{int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:]))})
	}
	return all
}

// FetchFenceTag is a tagged field beside a [LogEnd]. It lists FetchFences, each as two int32 and a bool.
const FetchFenceTag = ExtensionTag + 19

// FetchFence states that a replica has sent another no record since it was in a leader epoch.
type FetchFence struct {
	Broker, LeaderEpoch int32
	// Covered is set if the replica led in that epoch, and the reported log reaches as far
	// as its log did then.
	Covered bool
}

// EncodeFetchFences returns the value of FetchFenceTag.
func EncodeFetchFences(all []FetchFence) (b []byte) {
	for _, p := range all {
		b = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(p.Broker)), uint32(p.LeaderEpoch)), 0)
		if p.Covered {
			b[len(b)-1] = 1
		}
	}
	return b
}

// DecodeFetchFences is the inverse of EncodeFetchFences.
func DecodeFetchFences(b []byte) (all []FetchFence) {
	for ; len(b) >= 9; b = b[9:] {
		all = append(all, FetchFence{int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:])), b[8] == 1})
	}
	return all
}
