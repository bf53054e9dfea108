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

// PledgeTag is a tagged field beside a [LogEnd]. It lists Pledges, each as two int32 and a bool.
const PledgeTag = ExtensionTag + 19

// Pledge states that a replica has sent another no record since it was in a leader epoch.
type Pledge struct {
	Broker, LeaderEpoch int32
	// Covered is set if the replica led in that epoch, and the reported log reaches as far
	// as its log did then.
	Covered bool
}

// EncodePledges returns the value of PledgeTag.
func EncodePledges(all []Pledge) (b []byte) {
	for _, p := range all {
		b = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(p.Broker)), uint32(p.LeaderEpoch)), 0)
		if p.Covered {
			b[len(b)-1] = 1
		}
	}
	return b
}

// DecodePledges is the inverse of EncodePledges.
func DecodePledges(b []byte) (all []Pledge) {
	for ; len(b) >= 9; b = b[9:] {
		all = append(all, Pledge{int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:])), b[8] == 1})
	}
	return all
}
