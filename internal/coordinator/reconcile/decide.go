package reconcile

import "barnabas/internal/coordinator/txn"

// Outcomes that follow from the lack of responses.
const (
	pending txn.Outcome = "pending" // a coordinator may respond later
	// unsupported means that the only coordinators without a response run Kafka.
	unsupported txn.Outcome = "unsupported"
)

// leadership is the leader of a partition of __transaction_state, according to ZooKeeper.
type leadership struct {
	broker int32
	epoch  int32
}

// poll is the responses of the brokers to one request.
type poll struct {
	responses map[int32][]response // by broker
	foreign   map[int32]bool       // the brokers that do not know the request
	leaders   []leadership         // by partition, read after the responses
}

// responseOf returns the response of a partition's coordinator, if it counts (invariant 2).
func (p *poll) responseOf(partition int32) (response, bool) {
	leader := p.leaders[partition]
	for _, a := range p.responses[leader.broker] {
		if a.Partition == partition && a.LeaderEpoch == leader.epoch {
			return a, true
		}
	}
	return response{}, false
}

// decide returns the verdict on the transaction at index i of the request. coordinatorLost is
// whether any partition of __transaction_state may have lost records.
func (p *poll) decide(i int, o txn.Open, coordinatorLost bool) txn.Verdict {
	missing := len(p.leaders) == 0
	foreign := false
	for partition, leader := range p.leaders {
		a, ok := p.responseOf(int32(partition))
		verdict, owned := a.Verdicts[i]
		switch {
		case owned:
			return verdict
		case !ok && p.foreign[leader.broker]:
			foreign = true
		case !ok:
			missing = true
		}
	}
	switch {
	case missing:
		return txn.Verdict{Outcome: pending}
	case foreign:
		return txn.Verdict{Outcome: unsupported}
	case o.Suspect || coordinatorLost:
		return txn.AbortOf(o)
	}
	return txn.Verdict{Outcome: txn.Hanging}
}
