package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
)

// This file prepares the groups for a failover, without the source.

// The reasons why a group does not simply continue from an offset of the source.
const (
	restartedAtStart = "it had no safe offset in some partitions, and starts at their log start"
	hadMembers       = "its offsets were replaced while it had members here; restart any that still run, or they skip work"
	pastPoint        = "its consumers have committed offsets here beyond the cut's, which it keeps up to the new end of each partition"
)

// offsetFailover is the work of one call of failOverOffsets.
type offsetFailover struct {
	plan.Failover
	topics []string         // sorted
	after  findings         // those of the last sync, with the offsets that still differ
	named  []state.Omission // the groups that the failover has moved, or failed to move
}

// failOverOffsets gives the groups their last offsets in the sorted topics. A failure is listed, and stops
// nothing. point is nil unless the topics go back to it.
func (m *Manager) failOverOffsets(ctx context.Context, link state.LinkNode, topics []string, reports plan.Reports,
	point *plan.RecoveryPoint) *offsetFailover {
	ctx, cancel := context.WithTimeout(ctx, 2*peerTimeout)
	defer cancel()
	x := &offsetFailover{topics: topics, after: *m.findingsOf(link)}
	x.Failover = plan.Failover{Truncated: link.Truncated, Reports: reports.Of(topics), Safe: map[plan.GroupPartition]Offset{}}
	if point != nil {
		x.AtPoint = point.Offsets(func(string) bool { return true })
	}
	x.SourceGroups = x.AtPoint.Groups()

	// The end of a truncation would have made these partitions' offsets replaceable.
	_, clampErr := askAll[struct{}](ctx, m, clampCommand, split(x.truncatingEnds())...)
	var copyErr error
	if r := m.runners.get(link.ID); r != nil {
		copyErr = x.copyLast(ctx, r, reports)
	}
	groups, listErr := m.linkedGroups(ctx, link.ID)
	editErr := x.apply(ctx, m, groups)
	if err := cmp.Or(clampErr, copyErr, listErr, editErr); err != nil {
		x.name("", "some may lack offsets here: "+err.Error(), topics...)
	}
	x.named = state.SortOmissions(x.named)
	if len(x.named) > 0 {
		inexact := compare.Claim(x.named, nil, topics, false).Groups
		m.log.Warn("groups have no safe offsets at the failover", "link", link.Name, "groups", joinSome(slices.Sorted(maps.Keys(inexact))))
	}
	return x
}

func (x *offsetFailover) name(group, reason string, topics ...string) {
	x.named = append(x.named, compare.InexactGroup(group, reason, topics...))
}

func (x *offsetFailover) truncatingEnds() (limits []Offset) {
	for tp, r := range x.Reports {
		if r.Truncating && x.Truncated {
			limits = append(limits, Offset{TopicPartition: tp, Offset: r.End})
		}
	}
	return limits
}

// copyLast sends the offsets that the controller has read to the coordinators once more. Unless the topics go
// back to a recovery point, it first checks whether more have become safe since the last sync. all has the
// reports of the whole link, because whether an offset is safe also depends on the topics that do not fail over.
func (x *offsetFailover) copyLast(ctx context.Context, r *runner, all plan.Reports) error {
	check := plan.ProgressCheck{Awaited: x.after.awaited, Reports: all, SourceLost: true}
	offsets := x.after.offsets
	if x.AtPoint == nil {
		if r.link.Cuts == state.CutsFollowed { // the last cut's offsets may be far older than the records that stay
			offsets.queue = offsets.withoutCuts
		}
		offsets.queue = offsets.queue.Advance(check)
	}
	maps.Copy(x.SourceGroups, offsets.queue.Latest.Groups())

	check.Reports = x.Reports
	copies, _ := plan.Copies(offsets.queue, offsets.copied, check)
	for name, g := range copies {
		for i := range g.Offsets {
			if c := g.At(i); c.Safe() {
				x.Safe[plan.GroupPartition{Group: name, TopicPartition: c.TopicPartition}] = c.Offset
			}
		}
	}

	outcome, err := r.copyOffsets(ctx, offsets, check, slices.ContainsFunc(x.topics, r.manager.state().HasReplaceableShares))
	for _, name := range outcome.atStart {
		x.name(name, restartedAtStart, x.topics...)
	}
	for _, name := range unreplacedShares(r.manager.state(), offsets.queue.Latest, x.topics, outcome) {
		x.name(name, compare.MaySkip, x.topics...)
	}
	for name, failure := range outcome.failed {
		x.name(name, "its offsets could not be committed here: "+failure.Error(), x.topics...)
	}
	if err != nil {
		return err
	}

	comparedAgain := func(d OffsetDifference) bool {
		r, reported := x.Reports[d.TopicPartition()]
		return reported && !r.Truncating && !r.Stopped
	}
	x.after.differing = slices.Concat(omit(x.after.differing, comparedAgain), outcome.differing)
	x.after.activeGroups = slices.Compact(slices.Sorted(slices.Values(slices.Concat(x.after.activeGroups, outcome.active))))
	return nil
}

// apply carries out plan.Failover.Decide for the consumer groups, except that it leaves the offsets of a
// recovery point to rewindGroups. It names the groups that may repeat or skip work, and drops from x.after the
// differences that are replaced even if the group has members.
func (x *offsetFailover) apply(ctx context.Context, m *Manager, groups []plan.LocalGroup) error {
	edits := map[int32][]offsetEdit{}
	replaced := map[plan.GroupPartition]bool{}
	for _, g := range groups {
		for _, here := range slices.Concat(g.Offsets, g.Own) {
			if _, selected := slices.BinarySearch(x.topics, here.Topic); !selected {
				continue
			}

			next, action := x.Decide(g.Name, here)
			switch action {
			case plan.Keep:
				continue
			case plan.KeepPastPoint:
				x.name(g.Name, pastPoint, here.Topic)
				continue
			case plan.Restart:
				x.name(g.Name, restartedAtStart, here.Topic)
			}

			if action != plan.TakePoint {
				edits[g.Coordinator] = append(edits[g.Coordinator], offsetEdit{g.Name, here, next})
			}
			despiteMembers := action == plan.TakePoint || here.Origin == group.Replaceable // see offsetEdit
			replaced[plan.GroupPartition{Group: g.Name, TopicPartition: here.TopicPartition}] = despiteMembers
			if despiteMembers && g.HasMembers && here.Offset != next.Offset {
				// A running member keeps its position, and cannot be told from a killed one.
				x.name(g.Name, hadMembers, here.Topic)
			}
		}
	}

	if err := m.sendEdits(ctx, edits); err != nil {
		return err
	}

	x.after.differing = omit(x.after.differing, func(d OffsetDifference) bool {
		return replaced[plan.GroupPartition{Group: d.Group, TopicPartition: d.TopicPartition()}]
	})
	x.after.activeGroups = omit(x.after.activeGroups, func(name string) bool {
		return !slices.ContainsFunc(x.after.differing, func(d OffsetDifference) bool { return d.Group == name })
	})
	return nil
}
