package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// This file records how far a topic went back to its recovery point, and lets an operator give that up.

// reachCut records that all partitions are at the point, except the late ones.
func reachCut(t state.TopicNode, point *recoveryPoint, late []int32) state.TopicNode {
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

// abandonCut records that no partition is known to be at the point, which may be nil. Even one that was
// truncated may lack the cut's group offsets.
func abandonCut(t state.TopicNode, name string, point *recoveryPoint, all reports) state.TopicNode {
	t.Failover = slices.Clone(t.Failover)
	t.Copied = map[int32]int64{}
	for index := range t.Failover {
		tp := wire.TopicPartition{Topic: name, Partition: int32(index)}
		var at pointPartition
		if point != nil {
			at, _ = point.position(tp, t) // zero if it is void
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

// abandonRewind lets the topics that match a pattern become writable without going back any further.
func (s *Service) abandonRewind(ctx context.Context, link state.LinkNode, pattern string, all reports) error {
	matches, err := state.Matcher(pattern)
	if err != nil {
		return err
	}
	current := s.state()
	names := omit(current.Rewinding(link.ID), func(name string) bool { return !matches(name) })
	if len(names) == 0 {
		return nil
	}
	// These failures may be the very reason for giving up, so they must not prevent it.
	unlowered := s.lowerOffsets(ctx, current, names, all)
	point, _ := s.loadPoint(ctx, link.ID)
	s.log.Warn("giving up going back to the recovery point", "topics", joinSome(names), "offsets_err", unlowered)
	if unlowered != nil {
		err := s.store.update(ctx, func(next *state.Tree) error {
			link, err := next.Link(link.Name)
			if err != nil {
				return err
			}
			link.UnsafeGroups = state.SortOmissions(slices.Concat(link.UnsafeGroups, []state.Omission{state.UnloweredOffsets}))
			next.Links[link.Name] = link
			return nil
		})
		if err != nil {
			return err
		}
	}
	return s.endRewind(ctx, current, names, func(name string, t state.TopicNode) state.TopicNode {
		return abandonCut(t, name, point, all)
	})
}

// lowerOffsets leaves no group beyond the end of a partition that was truncated, or else returns an error.
func (s *Service) lowerOffsets(ctx context.Context, current *state.Tree, names []string, all reports) error {
	var limits []Offset
	var unreported error
	for _, name := range names {
		for _, tp := range s.partitionsOf(name, current.Topics[name]) {
			r, reported := all[tp]
			if !reported {
				unreported = fmt.Errorf("%s has no leader here, or it does not respond", tp)
				continue
			}
			limits = append(limits, Offset{TopicPartition: tp, Offset: r.End})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	_, err := askAll[struct{}](ctx, s, clampCommand, split(limits)...)
	return cmp.Or(err, s.checkCoordinators(), unreported)
}
