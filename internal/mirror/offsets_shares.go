package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

// When a link sets records aside, the offsets that groups have reached here may stand for work whose
// results are gone. A consumer group's are marked group.Replaceable. A share group's have no origin, so
// their topic is marked with ReplaceableShares until the source's safe offsets have replaced them all.

// markShares sets ReplaceableShares on those of the topics that a link has taken over. It marks none if the
// cluster has no topic of share state.
func (m *Manager) markShares(next *state.Tree, topics []string) {
	if m.o.Broker.Metadata.Topic(topicname.ShareState) == nil { // no share group has offsets here
		return
	}
	for _, name := range topics {
		if t := next.Topics[name]; t.WasTakenOver() {
			t.ReplaceableShares = true
			next.Topics[name] = t
		}
	}
}

const linkedSharesCommand = "mirror.shares"

// linkedShares returns the share groups that have offsets in topics which a link still copies. With an error it
// may return some.
func (m *Manager) linkedShares(ctx context.Context, linkID string) ([]Group, error) {
	if m.o.Broker.Metadata.Topic(topicname.ShareState) == nil {
		return nil, nil
	}
	groups, err := askAll[Group](ctx, m, linkedSharesCommand, linkID)
	return groups, cmp.Or(err, m.checkCoordinators())
}

// serveLinkedShares returns the share groups that this broker coordinates and that have offsets in topics
// which the link still copies.
func (a *Agent) serveLinkedShares(ctx context.Context, linkID string) (list []Group, err error) {
	groups, err := a.localGroups(ctx)
	if err != nil {
		return nil, err
	}
	current := a.state()
	for _, g := range slices.DeleteFunc(groups, func(g Group) bool { return !g.Share }) {
		offsets, err := FetchOffsets(ctx, a.o.Broker.Local, g.Name, true)
		if err != nil {
			return nil, err
		}
		for tp, o := range offsets {
			if current.Topics[tp.Topic].LinkID == linkID && current.Follows(tp.Topic) {
				g.Offsets = append(g.Offsets, o.Offset)
			}
		}
		if len(g.Offsets) > 0 {
			list = append(list, g)
		}
	}
	return list, nil
}

// unmarkShares removes the mark from the topics in which every share group of the source has a safe offset,
// and the comparison has found no other that needs a reset. The mark stays while a partition of the topic is
// truncating, or if the groups of either cluster could not all be read.
func (r *runner) unmarkShares(ctx context.Context, f *findings) error {
	current := r.manager.state()
	done := map[string]bool{}
	for name := range f.topics {
		if current.HasReplaceableShares(name) && !compare.HasLeftoverShares(f.omissions, name) {
			done[name] = true
		}
	}

	for key, o := range f.offsets.queue.Latest {
		if o.Share && !f.safeShares[key] {
			delete(done, key.Topic)
		}
	}
	for tp, report := range f.reports {
		if report.Truncating { // its log start offset may yet fall below an offset
			delete(done, tp.Topic)
		}
	}

	if len(done) == 0 || !f.allGroups || !f.read.here.Shares.Known {
		return nil
	}
	return r.manager.store.update(ctx, func(next *state.Tree) error {
		for name := range done {
			if t := next.Topics[name]; t.LinkID == r.link.ID {
				t.ReplaceableShares = false
				next.Topics[name] = t
			}
		}
		return nil
	})
}

// unreplacedShares returns the source's share groups that may still have offsets here from before records
// were set aside, and so may skip work. A group counts if one of its topics is marked with ReplaceableShares,
// and outcome does not show that its offset there was replaced. Only the given topics count. They must be
// sorted, and so is the result.
func unreplacedShares(s *state.Tree, offsets plan.GroupOffsets, topics []string, outcome copyOutcome) (groups []string) {
	for key, o := range offsets {
		_, selected := slices.BinarySearch(topics, key.Topic)
		if _, replaced := outcome.shares[key]; o.Share && selected && !replaced && s.HasReplaceableShares(key.Topic) {
			groups = append(groups, key.Group)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// replaceShares applies plan.DecideShares at a share group's coordinator, in the topics that are marked with
// ReplaceableShares. If an offset must change and the group has members, it fails with wire.NonEmptyGroup. A
// failover instead removes them and tries once more, since those of a drill outlast their processes.
func (a *Agent) replaceShares(ctx context.Context, g plan.GroupCopy, failover bool) error {
	replaceable := func(topic string) bool { return a.state().HasReplaceableShares(topic) }
	if !g.Share || !slices.ContainsFunc(g.Offsets, func(o Offset) bool { return replaceable(o.Topic) }) {
		return nil
	}
	committed, err := FetchOffsets(ctx, a.o.Broker.Local, g.Name, true)
	if err != nil {
		return err
	}
	changes := plan.DecideShares(g, committed, replaceable, failover)
	if len(changes) == 0 {
		return nil
	}
	err = a.commitShare(ctx, g.Name, changes)
	if !failover || !errors.Is(err, wire.NonEmptyGroup) {
		return err
	}
	return a.forceShare(ctx, g.Name, changes)
}

// forceShare is commitShare for a failover, and removes the group's members. A member that still runs joins again.
func (a *Agent) forceShare(ctx context.Context, name string, offsets []group.StoredOffset) error {
	var changes []group.ShareChange
	for _, o := range offsets {
		topic := a.o.Broker.Metadata.Topic(o.Topic)
		if topic == nil {
			return wire.UnknownTopicOrPartition
		}
		changes = append(changes, group.ShareChange{ID: topic.ID, Name: o.Topic, Partition: o.Partition, Start: o.Offset})
	}

	// The coordinator needs the changes of a topic to be adjacent.
	slices.SortFunc(changes, func(a, b group.ShareChange) int { return cmp.Compare(a.Name, b.Name) })
	return a.o.Broker.ForceOffsets(ctx, name, changes)
}

// missingShareOffsets returns offset 0 for the partitions of a share group's topics in which neither g nor
// committed has an offset. Such a partition may have been added after the group's last heartbeat, or after its
// offsets were read. Here it is as old as its topic, so share.auto.offset.reset=latest would skip its records.
func (a *Agent) missingShareOffsets(g Group, committed plan.LocalOffsets) (changes []group.StoredOffset) {
	if !g.Share {
		return nil
	}

	copied := map[wire.TopicPartition]bool{}
	var names []string
	for _, o := range g.Offsets {
		copied[o.TopicPartition] = true
		names = append(names, o.Topic)
	}
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		topic := a.o.Broker.Metadata.Topic(name)
		if topic == nil {
			continue
		}
		for index := range int32(len(topic.Partitions)) {
			tp := wire.TopicPartition{Topic: name, Partition: index}
			if _, exists := committed[tp]; !exists && !copied[tp] {
				changes = append(changes, group.StoredOffset{TopicPartition: tp})
			}
		}
	}
	return changes
}
