package plan

import (
	"slices"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// GoBack marks a topic that has just been failed over, and adds what it sets aside to its shortfall.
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

// ReachCut records that all partitions are at the point, except the late ones.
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
