package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
)

// This file prepares the groups for a failover, without the source.

// The reasons why a group does not simply continue from an offset of the source.
const (
	restartedAtStart = "it had no safe offset in some partitions, and starts at their log start"
	maySkip          = "it keeps offsets from before the topics followed again, and may skip work whose results were set aside unless you reset them"
	sharesMaySkip    = "share groups may keep offsets from before the topics followed again, " +
		"and skip work whose results were set aside unless you reset them"
	hadMembers = "its offsets were replaced while it had members here; restart any that still run, or they skip work"
)

// settlement is the work of one call of settleOffsets.
type settlement struct {
	link    state.LinkNode
	topics  []string // sorted
	reports plan.Reports
	last    *findings
	toPoint bool // the topics go back to the recovery point, which then sets atPoint
	atPoint plan.GroupOffsets

	known   map[string]bool // the source's groups
	safe    map[plan.GroupPartition]Offset
	outcome *copyOutcome // nil unless the last copy has succeeded

	reasons  map[string]string      // by group
	edits    map[int32][]offsetEdit // by coordinator
	replaced map[plan.GroupPartition]bool
	moved    map[string]bool // the groups with members in which a replaced offset changes
}

// settleOffsets prepares the groups for a failover of the sorted topics. It returns those that need the operator's
// attention, and the link's findings as they are afterwards. A failure is listed, and stops nothing.
// point is nil unless the topics go back to it.
func (s *Service) settleOffsets(ctx context.Context, link state.LinkNode, topics []string, reports plan.Reports,
	point *plan.RecoveryPoint) (list []state.Omission, after *findings) {
	ctx, cancel := context.WithTimeout(ctx, 2*peerTimeout)
	defer cancel()
	x := settlement{link: link, topics: topics, reports: reports, last: s.findingsOf(link), toPoint: point != nil,
		safe: map[plan.GroupPartition]Offset{}, reasons: map[string]string{}, edits: map[int32][]offsetEdit{},
		replaced: map[plan.GroupPartition]bool{}, moved: map[string]bool{}}
	if point != nil {
		x.atPoint = point.Offsets(func(string) bool { return true })
	}
	x.known = x.atPoint.Groups()
	_, clampErr := askAll[struct{}](ctx, s, clampCommand, split(x.truncatingEnds())...)
	replaceableShares := slices.ContainsFunc(topics, s.state().HasReplaceableShares)
	var uncopied error
	if r := s.runner(link.ID); r != nil {
		uncopied = x.copyLast(ctx, r, replaceableShares)
	}
	groups, unlisted := askAll[linkedGroup](ctx, s, linkedGroupsCommand, link.ID)
	for _, g := range groups {
		x.review(g)
	}
	if len(x.reasons) > 0 {
		s.log.Warn("groups have no safe offsets at the failover", "link", link.Name,
			"groups", joinSome(slices.Sorted(maps.Keys(x.reasons))))
	}
	for name := range x.moved {
		x.reasons[name] = strings.TrimPrefix(x.reasons[name]+"; "+hadMembers, "; ")
	}
	for name, reason := range x.reasons {
		list = append(list, state.Omission{Kind: state.OmittedGroup, Name: name, Reason: reason})
	}
	if replaceableShares && !x.last.allGroups {
		list = append(list, state.Omission{Kind: state.OmittedGroup, Reason: sharesMaySkip})
	}
	unsent := s.sendEdits(ctx, x.edits)
	if err := cmp.Or(clampErr, uncopied, unlisted, s.checkCoordinators(), unsent); err != nil {
		return append(list, state.Omission{Kind: state.OmittedGroup, Reason: "some may lack offsets here: " + err.Error()}), x.last
	}
	return list, x.findings()
}

func (x *settlement) selects(topic string) bool {
	_, selected := slices.BinarySearch(x.topics, topic)
	return selected
}

// truncatingEnds returns the ends of partitions whose groups the controller has not reviewed since they were truncated.
func (x *settlement) truncatingEnds() (limits []Offset) {
	for tp, r := range x.reports {
		if x.selects(tp.Topic) && r.Truncating && x.link.Truncated {
			limits = append(limits, Offset{TopicPartition: tp, Offset: r.End})
		}
	}
	return limits
}

// copyLast applies the offsets that the controller has read, and that have become safe since.
func (x *settlement) copyLast(ctx context.Context, r *runner, replaceableShares bool) error {
	check := plan.ProgressCheck{Awaited: x.last.awaited, Reports: x.reports, SourceLost: true}
	offsets := x.last.offsets
	if !x.toPoint {
		offsets.queue = offsets.queue.Advance(check)
	}
	maps.Copy(x.known, offsets.queue.Latest.Groups())
	check.Reports = x.reports.Of(x.topics)
	copies, _ := plan.Copies(offsets.queue, offsets.copied, check)
	for name, g := range copies {
		for i := range g.Offsets {
			if c := g.At(i); c.Safe() {
				x.safe[plan.GroupPartition{Group: name, TopicPartition: c.TopicPartition}] = c.Offset
			}
		}
	}
	outcome, err := r.copyOffsets(ctx, offsets, check, replaceableShares)
	if err == nil {
		x.outcome = &outcome
	}
	for _, name := range outcome.atStart {
		x.reasons[name] = restartedAtStart
	}
	for _, name := range unreplacedShares(r.s.state(), offsets.queue.Latest, x.topics, outcome) {
		x.reasons[name] = maySkip
	}
	for name, failure := range outcome.failed {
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
		key := plan.GroupPartition{Group: g.Name, TopicPartition: c.TopicPartition}
		report, reported := x.reports[c.TopicPartition]
		atPoint, inPoint := x.atPoint[key]
		safe, hasSafe := x.safe[key]
		distrusted := c.Origin == group.Replaceable && x.link.Truncated
		switch {
		case !x.selects(c.Topic):
		case inPoint:
			x.noteReplaced(g, c, atPoint.Offset)
		case distrusted && hasSafe: // members have kept the copy from it
			x.edit(g, c, plan.CopiedOffset(safe))
		case !plan.RestartsAtFailover(c, report.Start, x.link.Truncated && x.known[g.Name]):
			if distrusted && !x.last.allGroups {
				x.reasons[g.Name] = maySkip
			}
		case distrusted && !reported: // its log start is not known
			x.reasons[g.Name] = maySkip
		default:
			x.reasons[g.Name] = cmp.Or(x.reasons[g.Name], restartedAtStart)
			if reported {
				x.edit(g, c, plan.Provisional(c.TopicPartition, report.Start))
			}
		}
	}
}

func (x *settlement) edit(g linkedGroup, from, to group.StoredOffset) {
	x.edits[g.Coordinator] = append(x.edits[g.Coordinator], offsetEdit{g.Name, from, to})
	if from.Origin == group.Replaceable { // see offsetEdit
		x.noteReplaced(g, from, to.Offset)
	}
}

// noteReplaced notes that an offset changes. A running member keeps its position, and cannot be told from a killed one.
func (x *settlement) noteReplaced(g linkedGroup, from group.StoredOffset, to int64) {
	x.replaced[plan.GroupPartition{Group: g.Name, TopicPartition: from.TopicPartition}] = true
	if g.HasMembers && from.Offset != to {
		x.moved[g.Name] = true
	}
}

// pastPoint returns why a group's own commits in the sorted topics keep it from the offsets of a cut, or "".
func (g linkedGroup) pastPoint(topics []string, atPoint plan.GroupOffsets) string {
	for _, c := range g.Own {
		_, selected := slices.BinarySearch(topics, c.Topic)
		if selected && c.Offset > atPoint[plan.GroupPartition{Group: g.Name, TopicPartition: c.TopicPartition}].Offset {
			return "its consumers have committed offsets here beyond the cut's, which it keeps up to the new end of each partition"
		}
	}
	return ""
}

// findings returns those of the last sync, with the differences that remain after the failover.
func (x *settlement) findings() *findings {
	differing, active := x.last.differing, x.last.activeGroups
	if x.outcome != nil {
		compared := func(d OffsetDifference) bool {
			r, reported := x.reports[d.TopicPartition()]
			return reported && x.selects(d.Topic) && !r.Truncating && !r.Stopped
		}
		differing = slices.Concat(omit(differing, compared), x.outcome.differing)
		active = slices.Compact(slices.Sorted(slices.Values(slices.Concat(active, x.outcome.active))))
	}
	next := *x.last
	next.differing = omit(differing, func(d OffsetDifference) bool {
		return x.replaced[plan.GroupPartition{Group: d.Group, TopicPartition: d.TopicPartition()}]
	})
	differs := map[string]bool{}
	for _, d := range next.differing {
		differs[d.Group] = true
	}
	next.activeGroups = omit(active, func(name string) bool { return !differs[name] })
	return &next
}
