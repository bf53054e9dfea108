package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/topicname"
)

// The controller reviews the offsets that a link has left here when the source deletes some, and at a
// failover. It finds them by their recorded origins, so it need not have copied them itself.

// linkedGroup is a consumer group's offsets in the topics of a link.
type linkedGroup struct {
	Name        string
	Coordinator int32
	Offsets     []group.StoredOffset // apart from Own
	Own         []group.StoredOffset `json:",omitempty"` // what its consumers have committed here
	// InUse means that the group has members here, or commits of its own.
	InUse bool
}

// offsetEdit replaces an offset unless it has changed, or its group has members.
type offsetEdit struct {
	Group    string
	From, To group.StoredOffset
}

// serveLinkedGroups returns the groups that this broker coordinates.
func (s *Service) serveLinkedGroups(ctx context.Context, linkID string) (list []linkedGroup, err error) {
	groups, err := s.localGroups(ctx)
	if err != nil {
		return nil, err
	}
	current := s.state()
	for _, g := range slices.DeleteFunc(groups, func(g Group) bool { return g.Share }) {
		linked := linkedGroup{Name: g.Name, Coordinator: s.o.Broker.ID}
		err := s.editOffsets(ctx, g, func(committed localOffsets, hasMembers bool) []group.StoredOffset {
			linked.InUse = hasMembers
			for _, c := range committed {
				linked.InUse = linked.InUse || c.Origin == group.Own
				switch t := current.topics[c.Topic]; {
				case t.LinkID != linkID || t.State != Mirroring:
				case c.Origin == group.Own:
					linked.Own = append(linked.Own, c)
				default:
					linked.Offsets = append(linked.Offsets, c)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if len(linked.Offsets)+len(linked.Own) > 0 {
			list = append(list, linked)
		}
	}
	return list, nil
}

func (s *Service) serveEdits(ctx context.Context, edits []offsetEdit) ([]struct{}, error) {
	byGroup := map[string][]offsetEdit{}
	for _, e := range edits {
		byGroup[e.Group] = append(byGroup[e.Group], e)
	}
	for name, edits := range byGroup {
		err := s.editOffsets(ctx, Group{Name: name}, func(committed localOffsets, hasMembers bool) []group.StoredOffset {
			var changes []group.StoredOffset
			for _, e := range edits {
				if !hasMembers && committed[e.From.TopicPartition] == e.From {
					changes = append(changes, e.To)
				}
			}
			return changes
		})
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// sendEdits takes the edits by coordinator.
func (s *Service) sendEdits(ctx context.Context, edits map[int32][]offsetEdit) error {
	_, err := askEach[struct{}](ctx, s, editCommand, func(broker int32) [][]offsetEdit { return split(edits[broker]) })
	return err
}

// checkCoordinators returns an error if a request to all brokers would miss some groups.
func (s *Service) checkCoordinators() error {
	topic := s.o.Broker.Metadata.Topic(topicname.Offsets)
	if topic == nil {
		return nil
	}
	for _, p := range topic.Partitions {
		if p.Leader < 0 {
			return fmt.Errorf("%s-%d has no leader here", topicname.Offsets, p.Index)
		}
	}
	return nil
}

// sweep removes the copies of offsets that the source has deleted. It reports whether every other
// copy belongs to a group that the source has listed.
func (r *runner) sweep(ctx context.Context, source Source, f *findings) bool {
	cluster, live := source.(Cluster)
	if f.offsets.swept || !live || !f.allGroups {
		return f.offsets.swept
	}
	groups, err := askAll[linkedGroup](ctx, r.s, linkedGroupsCommand, r.link.ID)
	if errors.Is(err, command.ErrUnsupported) { // deletions must not wait for the end of an upgrade
		return true
	}
	complete := err == nil && r.s.checkCoordinators() == nil
	listed := true
	edits := map[int32][]offsetEdit{}
	for _, g := range groups {
		unlisted := slices.DeleteFunc(g.Offsets, func(c group.StoredOffset) bool {
			_, mirrored := f.topics[c.Topic]
			_, remains := f.offsets.queue.latest[groupPartition{g.Name, c.TopicPartition}]
			return !mirrored || remains || c.Origin == group.Replaceable
		})
		if g.InUse || len(unlisted) == 0 {
			continue
		}
		// The source's list also lacks groups that have no coordinator, or that the link may not describe.
		there, err := FetchOffsets(ctx, cluster.Request, g.Name, false)
		if err != nil {
			f.noteGroup(g.Name, "the source no longer lists group "+g.Name+", and its offsets cannot be read", err)
			listed = false
			continue
		}
		for _, c := range unlisted {
			if _, remains := there[c.TopicPartition]; remains {
				listed = false
				continue
			}
			deleted := group.StoredOffset{TopicPartition: c.TopicPartition, Offset: -1}
			edits[g.Coordinator] = append(edits[g.Coordinator], offsetEdit{g.Name, c, deleted})
		}
	}
	f.offsets.swept = r.s.sendEdits(ctx, edits) == nil && complete && listed
	return listed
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

// settleOffsets prepares the groups for a failover of the sorted topics, without the source. It returns
// the groups that do not continue from an offset of the source. A failure is listed, and stops nothing.
// point is nil unless the topics go back to it, which then sets the offsets that it has.
func (s *Service) settleOffsets(ctx context.Context, link linkNode, topics []string, reports reports,
	point *recoveryPoint) []Omission {
	const (
		restarted = "it had no safe offset in some partitions, and starts at their log start"
		unknown   = "it keeps offsets from before the topics followed again, and may skip work whose results were set aside"
	)
	ctx, cancel := context.WithTimeout(ctx, 2*peerTimeout)
	defer cancel()
	reasons := map[string]string{}
	var limits []Offset // of partitions whose groups the controller has not reviewed since they were truncated
	for tp, r := range reports {
		if _, selected := slices.BinarySearch(topics, tp.Topic); selected && r.Truncating && link.Truncated {
			limits = append(limits, Offset{TopicPartition: tp, Offset: r.End})
		}
	}
	_, unclamped := askAll[struct{}](ctx, s, clampCommand, split(limits)...)
	var err error
	var atPoint groupOffsets
	if point != nil {
		atPoint = point.offsets(func(string) bool { return true })
	}
	known := atPoint.groups() // the source's groups
	allKnown := false
	if r := s.runner(link.ID); r != nil {
		f := r.findings.Load()
		check := progressCheck{awaited: f.awaited, reports: reports, sourceLost: true}
		state := f.offsets
		if point == nil {
			state.queue = state.queue.advance(check)
		}
		maps.Copy(known, state.queue.latest.groups())
		allKnown = f.allGroups
		var outcome copyOutcome
		outcome, err = r.copyOffsets(ctx, state, check)
		for _, name := range outcome.atStart {
			reasons[name] = restarted
		}
		for name, failure := range outcome.failed {
			reasons[name] = "its offsets could not be committed here: " + failure.Error()
		}
	}
	groups, unlisted := askAll[linkedGroup](ctx, s, linkedGroupsCommand, link.ID)
	edits := map[int32][]offsetEdit{}
	for _, g := range groups {
		if reason := g.pastPoint(topics, atPoint); point != nil && reason != "" {
			reasons[g.Name] = reason
		}
		for _, c := range g.Offsets {
			_, selected := slices.BinarySearch(topics, c.Topic)
			start := reports[c.TopicPartition].Start
			_, inPoint := atPoint[groupPartition{g.Name, c.TopicPartition}]
			switch {
			case !selected, inPoint:
			case restartsAtFailover(c, start, link.Truncated && known[g.Name]):
				reasons[g.Name] = restarted
				if _, reported := reports[c.TopicPartition]; reported {
					edit := offsetEdit{g.Name, c, provisional(c.TopicPartition, start)}
					edits[g.Coordinator] = append(edits[g.Coordinator], edit)
				}
			case c.Origin == group.Replaceable && link.Truncated && !allKnown:
				reasons[g.Name] = unknown
			}
		}
	}
	if len(reasons) > 0 {
		s.log.Warn("groups have no safe offsets at the failover", "link", link.Name,
			"groups", joinSome(slices.Sorted(maps.Keys(reasons))))
	}
	var list []Omission
	for name, reason := range reasons {
		list = append(list, Omission{OmittedGroup, name, reason})
	}
	unsent := s.sendEdits(ctx, edits)
	if err := cmp.Or(unclamped, err, unlisted, s.checkCoordinators(), unsent); err != nil {
		list = append(list, Omission{Kind: OmittedGroup, Reason: "some may lack offsets here: " + err.Error()})
	}
	return list
}
