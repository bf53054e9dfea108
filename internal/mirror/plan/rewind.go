package plan

import (
	"fmt"
	"slices"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// GoBack marks a topic that has just been failed over as one that must go back to the recovery point. It
// truncates nothing itself. In each partition's shortfall, it records how many offsets lie after the point,
// and adds them to the lag if that is known.
func GoBack(t state.TopicNode, name string, point *RecoveryPoint, all Reports) state.TopicNode {
	t.Rewind = true
	t.Failover = slices.Clone(t.Failover)
	for index := range t.Failover {
		tp := wire.TopicPartition{Topic: name, Partition: int32(index)}
		at, _ := point.Position(tp, t) // CheckFailover has accepted it
		f := &t.Failover[index]
		f.SetAside = max(all[tp].End-at.End, 0)
		f.OpenTransaction = at.Stable < at.End
		if f.Lag >= 0 {
			f.Lag += f.SetAside
		}
	}
	return t
}

// Rewound is a leader's response to the request to truncate a partition at the recovery point.
type Rewound struct {
	Report
	TooLate bool `json:",omitempty"` // it keeps its records: it cannot be truncated safely, or ends before the cut
}

// RewindProgress is how far the partitions of a failover have gone back.
type RewindProgress struct {
	// Complete means that every partition has its final end on all in-sync replicas.
	Complete bool
	// NeedNewEpoch has the partitions whose leaders can truncate only in a new leader epoch.
	NeedNewEpoch []wire.TopicPartition
	// Failure is the last problem that a leader has reported for a partition that is not done, or nil.
	Failure error

	// Ends has the end of each partition. It is final only with Complete.
	Ends []Offset
	// TooLate has, by topic, the partitions that cannot go back. They do not hold up the others.
	TooLate map[string][]int32
}

// AssessRewind decides whether all partitions have gone back, and what the others need. leaders has
// those of the responses that came from a current leader.
func AssessRewind(partitions []wire.TopicPartition, responses []Rewound, leaders Reports) RewindProgress {
	progress := RewindProgress{Complete: true, TooLate: map[string][]int32{}}
	for _, r := range responses {
		if r.TooLate {
			progress.TooLate[r.Topic] = append(progress.TooLate[r.Topic], r.Partition)
		}
		if r.Problem != "" && !r.Replicated {
			progress.Failure = fmt.Errorf("%s-%d: %s", r.Topic, r.Partition, r.Problem)
		}
	}

	for _, tp := range partitions {
		leader := leaders[tp]
		progress.Ends = append(progress.Ends, Offset{TopicPartition: tp, Offset: leader.End})

		// An in-sync follower that has not truncated yet could be elected with the records after the cut.
		// A partition whose leader did not respond is not done either.
		if !leader.Replicated {
			progress.Complete = false
		}

		// Followers could not tell the truncated records from others of the same epoch that replace them.
		if leader.NewEpoch {
			progress.NeedNewEpoch = append(progress.NeedNewEpoch, tp)
		}
	}
	return progress
}

// ReachCut records the result of going back to the recovery point. late has the partitions that could not go
// back. If there are none, the topic gets the point's time. Otherwise they are marked as having missed the
// cut, with nothing set aside.
func ReachCut(t state.TopicNode, point *RecoveryPoint, late []int32) state.TopicNode {
	if len(late) == 0 {
		t.Cut = point.Time.UnixMilli()
		return t
	}
	t.Failover = slices.Clone(t.Failover)
	for index := range t.Failover {
		if slices.Contains(late, int32(index)) {
			t.Failover[index].MissedCut = true
			t.Failover[index].SetAside = 0
		}
	}
	return t
}

// AbandonCut records that no partition is known to be at the point, which may be nil. Even one that was
// truncated may lack the cut's group offsets.
func AbandonCut(t state.TopicNode, name string, point *RecoveryPoint, all Reports) state.TopicNode {
	t.Failover = slices.Clone(t.Failover)
	t.Copied = map[int32]int64{}
	for index := range t.Failover {
		tp := wire.TopicPartition{Topic: name, Partition: int32(index)}
		var at PointPartition
		if point != nil {
			at, _ = point.Position(tp, t) // zero if it is void
		}
		r, reported := all[tp]
		t.Failover[index].MissedCut = true
		if !reported || r.End > at.End {
			t.Failover[index].SetAside = 0
		}
		// A truncation may still be in progress, so nothing after the cut counts as copied.
		t.Copied[tp.Partition] = min(at.End, r.End)
	}
	return t
}
