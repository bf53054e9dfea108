package znode

// EligibilityPath is our own znode. It exists once a cluster has used a min.insync.replicas above 1.
const EligibilityPath = "/barnabas_eligibility"

// Eligibility is the latest unbroken run of controller epochs whose controllers maintained eligible
// leader replicas. An election extends it in its own transaction. Kafka does not, which
// voids every PartitionState.Eligible, even in the states that they leave alone.
type Eligibility struct {
	FirstEpoch, LastEpoch int32
}

// Encode writes version 1.
func (e Eligibility) Encode() []byte {
	dst := appendInt([]byte(`{"version":1,"first_controller_epoch":`), int64(e.FirstEpoch))
	return append(appendInt(append(dst, `,"last_controller_epoch":`...), int64(e.LastEpoch)), '}')
}

// DecodeEligibility returns the zero Eligibility, which covers nothing, for missing or malformed data.
func DecodeEligibility(data []byte) (e Eligibility) {
	p := parse("eligibility", data)
	for key := range p.fields() {
		switch string(key) {
		case "first_controller_epoch":
			e.FirstEpoch = p.int32()
		case "last_controller_epoch":
			e.LastEpoch = p.int32()
		default:
			p.skip()
		}
	}
	if p.err != nil || e.FirstEpoch <= 0 {
		return Eligibility{}
	}
	return e
}

// Reaches reports whether the run includes the current controller epoch.
func (e Eligibility) Reaches(epoch int32) bool { return e.FirstEpoch > 0 && e.LastEpoch >= epoch }

// Eligible returns a state's eligible leader replicas, if they still count in the current controller epoch.
func (e Eligibility) Eligible(s PartitionState, epoch int32) []int32 {
	if !e.Reaches(epoch) || s.ControllerEpoch < e.FirstEpoch {
		return nil
	}
	return s.Eligible
}
