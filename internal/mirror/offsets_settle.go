package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
)

// This file prepares the groups for a failover, without the source.

// The reasons why a group does not continue from an offset of the source.
const (
	restartedAtStart = "it had no safe offset in some partitions, and starts at their log start"
	maySkip          = "it keeps offsets from before the topics followed again, and may skip work whose results were set aside"
	sharesMaySkip    = "share groups may keep offsets from before the topics followed again, and skip work whose results were set aside"
)

// settlement is the work of one call of settleOffsets.
type settlement struct {
	link    linkNode
	topics  []string // sorted
	reports reports
	toPoint bool // the topics go back to the recovery point, which then sets atPoint
	atPoint groupOffsets

	known    map[string]bool // the source's groups
	allKnown bool
	outcome  copyOutcome

	reasons map[string]string      // by group
	edits   map[int32][]offsetEdit // by coordinator
	// replaced are the offsets that get the source's value, or the log start, although a sync has left them.
	replaced map[groupPartition]bool
}

// settleOffsets prepares the groups for a failover of the sorted topics. It returns the groups that do not
// continue from an offset of the source, and settlement.replaced. A failure is listed, and stops nothing.
// point is nil unless the topics go back to it.
func (s *Service) settleOffsets(ctx context.Context, link linkNode, topics []string, reports reports,
	point *recoveryPoint) (list []Omission, replaced map[groupPartition]bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*peerTimeout)
	defer cancel()
	x := settlement{link: link, topics: topics, reports: reports, toPoint: point != nil,
		reasons: map[string]string{}, edits: map[int32][]offsetEdit{}, replaced: map[groupPartition]bool{}}
	if point != nil {
		x.atPoint = point.offsets(func(string) bool { return true })
	}
	x.known = x.atPoint.groups()
	_, unclamped := askAll[struct{}](ctx, s, clampCommand, split(x.unreviewedLimits())...)
	staleShares := slices.ContainsFunc(topics, s.state().hasStaleShares)
	var uncopied error
	if r := s.runner(link.ID); r != nil {
		uncopied = x.copyLast(ctx, r, staleShares)
	}
	groups, unlisted := askAll[linkedGroup](ctx, s, linkedGroupsCommand, link.ID)
	for _, g := range groups {
		x.review(g)
	}
	if len(x.reasons) > 0 {
		s.log.Warn("groups have no safe offsets at the failover", "link", link.Name,
			"groups", joinSome(slices.Sorted(maps.Keys(x.reasons))))
	}
	for name, reason := range x.reasons {
		list = append(list, Omission{OmittedGroup, name, reason})
	}
	if staleShares && !x.allKnown {
		list = append(list, Omission{Kind: OmittedGroup, Reason: sharesMaySkip})
	}
	unsent := s.sendEdits(ctx, x.edits)
	if err := cmp.Or(unclamped, uncopied, unlisted, s.checkCoordinators(), unsent); err != nil {
		return append(list, Omission{Kind: OmittedGroup, Reason: "some may lack offsets here: " + err.Error()}), nil
	}
	return list, x.replaced
}

func (x *settlement) selects(topic string) bool {
	_, selected := slices.BinarySearch(x.topics, topic)
	return selected
}

// unreviewedLimits returns the ends of partitions whose groups the controller has not reviewed since they were truncated.
func (x *settlement) unreviewedLimits() (limits []Offset) {
	for tp, r := range x.reports {
		if x.selects(tp.Topic) && r.Truncating && x.link.Truncated {
			limits = append(limits, Offset{TopicPartition: tp, Offset: r.End})
		}
	}
	return limits
}

// copyLast applies the offsets that the controller has read, and that have become safe since.
func (x *settlement) copyLast(ctx context.Context, r *runner, staleShares bool) (err error) {
	f := r.findings.Load()
	check := progressCheck{awaited: f.awaited, reports: x.reports, sourceLost: true}
	state := f.offsets
	if !x.toPoint {
		state.queue = state.queue.advance(check)
	}
	maps.Copy(x.known, state.queue.latest.groups())
	x.allKnown = f.allGroups
	x.outcome, err = r.copyOffsets(ctx, state, check, staleShares)
	for _, name := range x.outcome.atStart {
		x.reasons[name] = restartedAtStart
	}
	current := r.s.state()
	for key, o := range state.queue.latest {
		if !o.share || !x.selects(key.Topic) || !current.hasStaleShares(key.Topic) {
			continue
		}
		if _, trusted := x.outcome.shares[key]; !trusted {
			x.reasons[key.group] = maySkip
		} else if _, rejected := x.outcome.rejected[key]; !rejected {
			x.replaced[key] = true
		}
	}
	for name, failure := range x.outcome.failed {
		x.reasons[name] = "its offsets could not be committed here: " + failure.Error()
	}
	return err
}

// review decides what becomes of the offsets that a consumer group has not committed since the topics follow.
func (x *settlement) review(g linkedGroup) {
	if reason := g.pastPoint(x.topics, x.atPoint); x.toPoint && reason != "" {
		x.reasons[g.Name] = reason
	}
	for _, c := range g.Offsets {
		key := groupPartition{g.Name, c.TopicPartition}
		report, reported := x.reports[c.TopicPartition]
		_, inPoint := x.atPoint[key]
		safe, rejected := x.outcome.rejected[key]
		distrusted := c.Origin == group.Replaceable && x.link.Truncated
		switch {
		case !x.selects(c.Topic):
		case inPoint:
			x.replaced[key] = true
		case distrusted && rejected:
			x.edit(g, c, copiedOffset(safe))
		case !restartsAtFailover(c, report.Start, x.link.Truncated && x.known[g.Name]):
			if distrusted && !x.allKnown {
				x.reasons[g.Name] = maySkip
			}
		case reported:
			x.reasons[g.Name] = cmp.Or(x.reasons[g.Name], restartedAtStart)
			x.edit(g, c, provisional(c.TopicPartition, report.Start))
		case distrusted: // its log start is not known
			x.reasons[g.Name] = maySkip
		default:
			x.reasons[g.Name] = cmp.Or(x.reasons[g.Name], restartedAtStart)
		}
	}
}

func (x *settlement) edit(g linkedGroup, from, to group.StoredOffset) {
	x.edits[g.Coordinator] = append(x.edits[g.Coordinator], offsetEdit{g.Name, from, to})
	x.replaced[groupPartition{g.Name, from.TopicPartition}] = from.Origin == group.Replaceable
}

// pastPoint returns why a group's own commits in the sorted topics keep it from the offsets of a cut, or "".
func (g linkedGroup) pastPoint(topics []string, atPoint groupOffsets) string {
	for _, c := range g.Own {
		_, selected := slices.BinarySearch(topics, c.Topic)
		if selected && c.Offset > atPoint[groupPartition{g.Name, c.TopicPartition}].offset {
			return "its consumers have committed offsets here beyond the cut's, which it keeps up to the new end of each partition"
		}
	}
	return ""
}

// afterReplacing returns the findings without the differences that a failover has removed.
func (f *findings) afterReplacing(replaced map[groupPartition]bool) *findings {
	next := *f
	next.differing = nil
	differs := map[string]bool{}
	for _, d := range f.differing {
		if !replaced[groupPartition{d.Group, wire.TopicPartition{Topic: d.Topic, Partition: d.Partition}}] {
			next.differing = append(next.differing, d)
			differs[d.Group] = true
		}
	}
	next.activeGroups = omit(f.activeGroups, func(name string) bool { return !differs[name] })
	return &next
}
