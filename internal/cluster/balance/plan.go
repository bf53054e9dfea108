package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Reason is the goal that a move serves.
type Reason string

// The reasons for moves.
const (
	ForRemoval  Reason = "broker removal"
	ForFactor   Reason = "replication factor"
	ForFailure  Reason = "failed directory"
	ForRacks    Reason = "rack spread"
	ForDisk     Reason = "disk limit"
	ForCordon   Reason = "cordoned directory"
	ForReplicas Reason = "replica count"
	ForBytes    Reason = "bytes"
	ForLeaders  Reason = "leader count"
	ForFailover Reason = "failover spread"
)

// Move is a new replica list for a partition.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	// Dirs are the directories of new replicas on brokers that have several.
	Dirs   map[int32]string `json:"dirs,omitempty"`
	Bytes  int64            `json:"bytes"` // to copy
	Reason Reason           `json:"reason"`
	// TopicID keeps the move from applying to a later topic of the same name. It may be zero.
	TopicID wire.UUID `json:"-"`
}

// TopicPartition returns the partition that moves.
func (m Move) TopicPartition() wire.TopicPartition {
	return wire.TopicPartition{Topic: m.Topic, Partition: m.Partition}
}

// IsFor reports whether the move was planned for the topic with this id, as far as that is known.
func (m Move) IsFor(id wire.UUID) bool { return m.TopicID == id || m.TopicID.IsZero() || id.IsZero() }

// LogMove moves a log to another directory of its broker. With ForFailure, the new log
// copies the leader.
type LogMove struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	From      string `json:"from"`
	To        string `json:"to"`
	Bytes     int64  `json:"bytes"`
	Reason    Reason `json:"reason"`
}

// TopicPartition returns the partition whose log moves.
func (m LogMove) TopicPartition() wire.TopicPartition {
	return wire.TopicPartition{Topic: m.Topic, Partition: m.Partition}
}

// Blocked is a move that a goal needs but that is impossible.
type Blocked struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Goal      Reason `json:"goal"`
	Reason    string `json:"reason"`
}

// Required reports whether a removal or a change of replication factor needs the move.
func (b Blocked) Required() bool { return b.Goal == ForRemoval || b.Goal == ForFactor }

func (b Blocked) String() string { return fmt.Sprintf("%s-%d: %s", b.Topic, b.Partition, b.Reason) }

// Plan is the moves that reach a goal, ordered by topic and partition.
type Plan struct {
	Moves    []Move    `json:"moves"`
	LogMoves []LogMove `json:"log_moves"`
	Blocked  []Blocked `json:"blocked"`
	Copies   int       `json:"copies"` // replicas to create
	Bytes    int64     `json:"bytes"`  // to copy
}

// Empty reports whether nothing moves.
func (p *Plan) Empty() bool { return len(p.Moves)+len(p.LogMoves) == 0 }

// NewPlan returns the moves that take a cluster to a goal. It does not modify c.
func NewPlan(c *Cluster, g Goal) Plan {
	s := newState(c, g)
	s.eachTopic(s.moveRequired)
	if g.Balance && g.EmptyCordoned {
		s.emptyCordoned()
	}
	if g.Balance {
		s.eachTopic(s.spreadRacks)
		s.relieveDisks()
	}

	s.evenReplicas()
	for g.Balance && s.evenBytes() {
		s.evenReplicas() // a swap can unblock a move between racks
	}

	s.evenLeaders()
	s.spreadFollowers(map[failover]int{})
	if g.Balance {
		s.evenDirs()
		s.reportUnfilled()
	}
	return s.plan()
}

// Check returns an error if a goal must be rejected: it is invalid, or its plan cannot
// reach it.
func Check(c *Cluster, g Goal, p *Plan) error {
	if g.DiskLimit < 0 || g.DiskLimit > 100 {
		return fmt.Errorf("the disk limit must be between 1 and 100 percent, not %d", g.DiskLimit)
	}
	for _, topic := range slices.Sorted(maps.Keys(g.Factors)) {
		if n := g.Factors[topic]; n < 1 {
			return fmt.Errorf("the replication factor of %s must be at least 1, not %d", topic, n)
		}
	}
	if missing := c.Missing(g.Remove); g.Balance && len(missing) > 0 {
		return fmt.Errorf("brokers %v are down; start or decommission them before a rebalance", missing)
	}
	required := slices.DeleteFunc(slices.Clone(p.Blocked), func(b Blocked) bool { return !b.Required() })
	switch len(required) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("cannot move %s", required[0])
	}
	return fmt.Errorf("cannot move %d partitions, such as %s", len(required), required[0])
}

// plan turns the differences between the original and the current placement into a Plan. A changed
// replica list becomes a Move, and a replica that changes disks within its broker becomes a
// LogMove.
func (s *state) plan() Plan {
	plan := Plan{Moves: []Move{}, LogMoves: []LogMove{}, Blocked: append([]Blocked{}, s.blocked...)}
	for i := range s.parts {
		p := &s.parts[i]
		if p.reason == "" {
			continue
		}

		m := Move{Topic: p.Topic, Partition: p.Partition.Partition, From: p.Replicas, Reason: p.reason, TopicID: p.TopicID}
		copies := 0
		for _, r := range p.slots {
			n := &s.nodes[r.node]
			m.To = append(m.To, n.ID)
			switch at := indexOf(p.origin, r.node); {
			case at < 0:
				copies++
				if len(n.disks) > 1 {
					if m.Dirs == nil {
						m.Dirs = map[int32]string{}
					}
					m.Dirs[n.ID] = n.disks[r.disk].Path
				}
			case p.origin[at].disk != r.disk:
				from, to := n.disks[p.origin[at].disk].Path, n.disks[r.disk].Path
				plan.LogMoves = append(plan.LogMoves, LogMove{m.Topic, m.Partition, n.ID, from, to, p.Size, p.reason})
				plan.Bytes += p.Size
			}
		}

		if !slices.Equal(m.From, m.To) {
			if m.Bytes = int64(copies) * p.Size; copies == 0 && len(m.From) == len(m.To) {
				// Only the order has changed: either the preferred leader, or who succeeds it.
				m.Reason = ForLeaders
				if m.From[0] == m.To[0] {
					m.Reason = ForFailover
				}
			}
			plan.Moves = append(plan.Moves, m)
			plan.Copies += copies
			plan.Bytes += m.Bytes
		}
	}

	slices.SortStableFunc(plan.Blocked, func(a, b Blocked) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return plan
}
