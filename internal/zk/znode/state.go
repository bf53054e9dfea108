package znode

import "barnabas/internal/protocol/wire"

// Values of PartitionState.RecoveryState (KIP-704).
const (
	Recovered  int8 = 0
	Recovering int8 = 1 // elected uncleanly, and not yet recovered
)

// NoLeader is PartitionState.Leader when there is none.
const NoLeader int32 = -1

// PartitionState is the data of a partition's state node, version 1. The data
// version of the node is the partition epoch, so it is not in here.
type PartitionState struct {
	Leader          int32 // broker id, or NoLeader
	LeaderEpoch     int32
	ControllerEpoch int32   // of the controller that chose this leader
	ISR             []int32 // order is not significant
	// RecoveryState is written by 3.2-IV0 and later, and only when it is not
	// Recovered.
	RecoveryState int8
	// Unverified are the replicas that restarted with a log that may have lost
	// records. The key is our own and lasts until the next election. Kafka
	// ignores it, and drops it when it writes the state.
	Unverified []int32
	// Eligible are the replicas outside the ISR that hold every committed record (KIP-966), and MinISR
	// is the min.insync.replicas under which they left. These keys are our own too; see Eligibility.
	Eligible []int32
	MinISR   int32
	// FormerISR are the replicas that were in sync or eligible when the partition last had a leader,
	// and have shown no sign of loss since but a reboot. The key is our own, and lasts like Unverified.
	FormerISR []int32
	// Lossless are the unverified replicas that were complete, and whose signs of loss concern no
	// acknowledged record. It lets them remember that across restarts, and lasts like Unverified.
	Lossless []int32
	// Fsynced are the lossless replicas that fsynced each record before they acknowledged it, and have
	// shown only reboots. Lossless also has inherited logs, and those beside restored metadata. It lasts like Unverified.
	Fsynced []int32
	// Absent are the replicas whose brokers were down when the partition was created, and that no
	// controller has told of a leader since. They hold no records. The key is our own.
	Absent []int32
	// TransactionsEnd comes from a replica that was complete, fsynced its transactions, and has only
	// rebooted since. It is nil without one. The key is our own, and lasts like Unverified.
	TransactionsEnd *wire.TransactionsEnd
}

// Encode writes version 1.
func (s PartitionState) Encode() []byte {
	return s.AppendTo(make([]byte, 0, 96+6*len(s.ISR)))
}

// AppendTo appends version 1 to dst.
func (s PartitionState) AppendTo(dst []byte) []byte {
	dst = appendInt(append(dst, `{"controller_epoch":`...), int64(s.ControllerEpoch))
	dst = appendInt(append(dst, `,"leader":`...), int64(s.Leader))
	dst = appendInt(append(dst, `,"version":1,"leader_epoch":`...), int64(s.LeaderEpoch))
	dst = appendInt32s(append(dst, `,"isr":`...), s.ISR)
	if s.RecoveryState != Recovered {
		dst = appendInt(append(dst, `,"leader_recovery_state":`...), int64(s.RecoveryState))
	}

	if len(s.Unverified) > 0 {
		dst = appendInt32s(append(dst, `,"unverified_replicas":`...), s.Unverified)
	}
	if len(s.Eligible) > 0 {
		dst = appendInt32s(append(dst, `,"eligible_replicas":`...), s.Eligible)
		dst = appendInt(append(dst, `,"min_isr":`...), int64(s.MinISR))
	}
	if len(s.FormerISR) > 0 {
		dst = appendInt32s(append(dst, `,"former_isr":`...), s.FormerISR)
	}
	if len(s.Lossless) > 0 {
		dst = appendInt32s(append(dst, `,"lossless_replicas":`...), s.Lossless)
	}
	if len(s.Fsynced) > 0 {
		dst = appendInt32s(append(dst, `,"fsynced_replicas":`...), s.Fsynced)
	}
	if len(s.Absent) > 0 {
		dst = appendInt32s(append(dst, `,"absent_replicas":`...), s.Absent)
	}
	if end := s.TransactionsEnd; end != nil {
		dst = appendInt(append(dst, `,"transactions_end":{"epoch":`...), int64(end.Epoch))
		dst = appendInt(append(dst, `,"offset":`...), end.Offset)
		dst = append(dst, '}')
	}
	return append(dst, '}')
}

// DecodePartitionState requires leader, leader_epoch, controller_epoch and
// isr; it does not look at "version".
func DecodePartitionState(data []byte) (PartitionState, error) {
	p := parse("partition state", data)
	var s PartitionState
	var leader, epoch, controller, isr bool
	for key := range p.fields() {
		switch string(key) {
		case "leader":
			s.Leader, leader = p.int32(), true
		case "leader_epoch":
			s.LeaderEpoch, epoch = p.int32(), true
		case "controller_epoch":
			s.ControllerEpoch, controller = p.int32(), true
		case "isr":
			s.ISR, isr = p.int32s(), true
		case "unverified_replicas":
			s.Unverified = p.int32s()
		case "eligible_replicas":
			s.Eligible = p.int32s()
		case "former_isr":
			s.FormerISR = p.int32s()
		case "lossless_replicas":
			s.Lossless = p.int32s()
		case "fsynced_replicas":
			s.Fsynced = p.int32s()
		case "absent_replicas":
			s.Absent = p.int32s()
		case "transactions_end":
			s.TransactionsEnd = p.transactionsEnd()
		case "min_isr":
			s.MinISR = p.int32()
		case "leader_recovery_state":
			n := p.int32()
			if n != int32(Recovered) && n != int32(Recovering) {
				p.fail("unknown recovery state")
			}
			s.RecoveryState = int8(n)
		default:
			p.skip()
		}
	}

	p.require(leader, "leader")
	p.require(epoch, "leader_epoch")
	p.require(controller, "controller_epoch")
	p.require(isr, "isr")
	if p.err != nil {
		return PartitionState{}, p.err
	}
	return s, nil
}

// transactionsEnd returns nil for an incomplete value, which proves nothing.
func (p *parser) transactionsEnd() *wire.TransactionsEnd {
	var end wire.TransactionsEnd
	var hasEpoch, hasOffset bool
	for key := range p.fields() {
		switch string(key) {
		case "epoch":
			end.Epoch = p.int32()
			hasEpoch = true
		case "offset":
			end.Offset = p.int64()
			hasOffset = true
		default:
			p.skip()
		}
	}
	if !hasEpoch || !hasOffset {
		return nil
	}
	return &end
}
