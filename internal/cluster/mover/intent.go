package mover

import (
	"cmp"
	"slices"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"
)

// Tag is a tagged field that only Barnabas knows. On a partition of an AlterPartitionReassignments request
// it is empty and marks a planned move, which the controller rejects while the partition is offline.
const Tag = wire.ExtensionTag + 32

// Intent is what an operator has asked for. The controller stores it in ZooKeeper.
type Intent struct {
	Goal balance.Goal `json:"goal"`
	// Throttle is in bytes per second and broker. For the controller, 0 is its default.
	Throttle int64 `json:"throttle,omitempty"`
	// ElectAll elects the preferred leader of every partition at the end.
	ElectAll bool `json:"elect_all,omitempty"`
	// Cancel stops all moves. In a request with Goal.Remove, it stops only the removal of those brokers.
	Cancel bool `json:"cancel,omitempty"`
	// Keep lists the brokers whose removal was canceled, until its moves have stopped.
	Keep []int32 `json:"keep,omitempty"`
}

// IsZero reports whether the intent asks for nothing.
func (in Intent) IsZero() bool { return !in.Cancel && len(in.Keep) == 0 && in.Goal.IsZero() }

// CancelsAll reports whether a request stops the moves of all commands.
func (in Intent) CancelsAll() bool { return in.Cancel && len(in.Goal.Remove) == 0 }

// With returns the intent after a request, and the brokers whose cordon the request changes.
func (in Intent) With(request Intent) (next Intent, brokers []int32) {
	brokers = request.Goal.Remove
	switch {
	case request.CancelsAll():
		return Intent{Cancel: true}, in.Goal.Remove
	case request.Cancel:
		in.Goal.Remove = balance.Without(in.Goal.Remove, brokers)
		in.Keep = append(balance.Without(in.Keep, brokers), brokers...)
		return in, brokers
	}

	return Intent{
		Goal:     in.Goal.Merge(request.Goal),
		Throttle: cmp.Or(request.Throttle, in.Throttle),
		ElectAll: in.ElectAll || request.ElectAll,
		Keep:     balance.Without(in.Keep, brokers),
	}, brokers
}

// Includes reports whether the intent still has an entry of a request.
func (in Intent) Includes(request Intent) bool {
	named := func(id int32) bool { return slices.Contains(request.Goal.Remove, id) }
	if request.Cancel {
		return in.Cancel || slices.ContainsFunc(in.Keep, named)
	}

	for topic, factor := range request.Goal.Factors {
		if in.Goal.Factors[topic] == factor {
			return true
		}
	}
	return (in.Goal.Balance && request.Goal.Balance) || slices.ContainsFunc(in.Goal.Remove, named)
}

// Remaining returns the entries of an intent that are not reached, given the snapshot and the
// progress of the last Step. A topic that was deleted has none.
func (m *Mover) Remaining(c *balance.Cluster, in Intent, progress Progress) Intent {
	rest := in
	rest.Cancel = in.Cancel && !progress.Idle
	if m.balanced(c, progress) {
		rest.Goal.Balance = false
		rest.Goal.EmptyCordoned = false
		rest.Goal.Rebuild = nil
		rest.ElectAll = false
	}

	occupied, draining := map[int32]bool{}, map[int32]bool{}
	rest.Goal.Factors = map[string]int{}
	rest.Goal.TopicIDs = nil
	for i := range c.Partitions {
		p := &c.Partitions[i]
		f := m.flights[flightKey{p.TopicPartition, -1}]

		// While a partition moves, metadata may show its old replicas, the new ones, or both.
		moving := f != nil || m.foreign[p.TopicPartition] != nil
		if factor := in.Goal.Factor(p); factor > 0 && (moving || len(p.Replicas) != factor) {
			rest.Goal.Factors[p.Topic] = factor
		}
		for _, id := range in.Goal.Remove {
			inFlight := f != nil && (slices.Contains(f.From, id) || slices.Contains(f.To, id))
			occupied[id] = occupied[id] || p.On(id) || inFlight
		}
		for _, id := range in.Keep {
			draining[id] = draining[id] || (f != nil && drains(f.Move, id))
		}
	}
	rest.Goal = rest.Goal.WithTopicIDs(c)
	rest.Goal.Remove = slices.DeleteFunc(slices.Clone(in.Goal.Remove), func(id int32) bool { return !occupied[id] })
	rest.Keep = slices.DeleteFunc(slices.Clone(in.Keep), func(id int32) bool { return !draining[id] })

	if rest.IsZero() {
		return Intent{} // the throttle and the disk limit end with the last entry
	}
	return rest
}

// balanced reports whether a rebalance has moved all that it can. It plans nothing while a broker is missing.
func (m *Mover) balanced(c *balance.Cluster, p Progress) bool {
	return p.Done || (p.Idle && len(c.Missing(nil)) == 0)
}

// drains reports whether a move serves the removal of one of the brokers. An adopted move has no reason.
func drains(move balance.Move, brokers ...int32) bool {
	leaves := func(id int32) bool { return slices.Contains(move.From, id) && !slices.Contains(move.To, id) }
	return (move.Reason == balance.ForRemoval || move.Reason == "") && slices.ContainsFunc(brokers, leaves)
}

// Status is the state of a Barnabas controller's balancer.
type Status struct {
	// Mixed reports that some brokers are Apache Kafka, so that the controller accepts no
	// intent: its successor might not continue it.
	Mixed bool `json:"mixed"`
	// Auto reports whether the automatic mode is on, and Paused why it holds back.
	Auto   bool   `json:"auto"`
	Paused string `json:"paused,omitempty"`
	// Intent has the entries that are neither reached nor canceled. It is nil if there are none.
	Intent    *Intent  `json:"intent,omitempty"`
	Progress  Progress `json:"progress"`
	DiskLimit int      `json:"disk_limit"`
	Totals    Totals   `json:"totals"`
	// Problems are the failure detector's findings, which the status command shows.
	Problems []string `json:"problems,omitempty"`
}

// Totals count from the start of a controller's term.
type Totals struct {
	Moves         int `json:"moves"`         // that have finished
	Cancellations int `json:"cancellations"` // of all moves
}
