package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
)

// originsCommand asks any broker which of its cluster's topics were mirrored, and from where.
const originsCommand = "mirror.origins"

type topicOrigin struct {
	state.Origin
	ID       state.TopicID
	Finished bool
	Copied   map[int32]int64
	// Consistent is set if the link was, as far as that is still known.
	Consistent bool                `json:",omitempty"`
	History    state.ConfigHistory `json:",omitzero"`
	// These are the topic's (state.TopicNode).
	Ended    int64 `json:",omitempty"`
	Failback bool  `json:",omitempty"`
}

// origins serves originsCommand, for the topics that the caller may describe. The other cluster learns from it
// which topics it can take over, and how far their logs agree.
func (a *Agent) origins(_ context.Context, caller command.Caller, _ struct{}) (map[string]topicOrigin, error) {
	origins := map[string]topicOrigin{}
	current := a.state()
	for name, t := range current.Topics {
		if caller.MayDescribe(command.Topic, name) {
			link := current.Links[t.Link]
			origins[name] = topicOrigin{Origin: t.Origin, ID: t.ID, Finished: t.State == Finished, Copied: t.Copied,
				Consistent: link.ID == t.LinkID && link.Consistent, History: t.ConfigHistory, Ended: t.Ended, Failback: t.Failback}
		}
	}
	return origins, nil
}

// isOriginOf reports whether a topic of the source is a copy of the one with its name here.
func (m *Manager) isOriginOf(name string, from SourceTopic, o topicOrigin) bool {
	local := m.o.Broker.Metadata.Topic(name)
	return local != nil && o.ID == state.TopicID(from.ID) && o.Origin == state.Origin{Cluster: m.o.Broker.ClusterID, SourceID: state.TopicID(local.ID)}
}

// checkNotReversal catches a create where the operator needs follow. The link would skip the topics, and the usual
// remedy, deleting them here, would lose the records that were never copied.
func (m *Manager) checkNotReversal(ctx context.Context, link state.LinkNode, source Cluster,
	topics map[string]SourceTopic) error {
	matches, _ := state.Matcher(link.Topics) // it was validated
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(topics)), func(name string) bool {
		return link.Excludes(name) || m.o.Broker.Metadata.Topic(name) == nil || !matches(name)
	})
	var origins map[string]topicOrigin
	if len(names) > 0 { // the call fails with Kafka, or without Describe on the cluster
		_ = command.Call(ctx, source.Request, originsCommand, struct{}{}, &origins)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return !origins[name].Finished || !m.isOriginOf(name, topics[name], origins[name])
	})
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the source has mirrored topics from this cluster (%s); use `mirror follow` "+
		"to follow it, or leave them out of --topics", joinSome(names))
}

// checkTakeover returns an error if a log here goes beyond what both clusters share, unless the operator lets
// it be truncated (invariant 4). The warnings say what the takeover gives up. Offsets cannot show records that
// were replaced or arrive after this check; see partitionCopy.checkCopied. Even with truncate, `mirror follow`
// is rejected if it would set records aside while producers write here.
func (m *Manager) checkTakeover(ctx context.Context, link state.LinkNode, topics map[string]takeover, truncate bool) (warnings []string, err error) {
	var ids []namedTopic
	wasConsistent := false
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if local := m.o.Broker.Metadata.Topic(name); local != nil {
			ids = append(ids, namedTopic{name, state.TopicID(local.ID)})
		}
		wasConsistent = wasConsistent || topics[name].wasConsistent
	}

	if wasConsistent && !link.FollowsCuts() {
		warnings = append(warnings, "the source's link from this cluster was consistent, but this link is not, "+
			"so exactly-once processing would end at its failover; a promotion stays exact, and "+
			"`mirror update --consistent` changes the link")
	}

	excess, unreported := m.findExcess(ctx, ids, topics)
	switch {
	case !truncate && unreported != nil:
		return nil, unreported
	case len(excess) == 0:
		return warnings, nil
	case !truncate:
		return nil, fmt.Errorf("the command changed nothing: this cluster has records that the source lacks (%s). "+
			"If the clients use the source, add --truncate to set those records aside. If they use this cluster, "+
			"as they use the primary after a drill, run `mirror follow` on the other one instead", joinSome(excess))
	}

	err = m.checkNoWrites(ctx, ids)
	return append(warnings, fmt.Sprintf("records that only this cluster has are set aside (%s)", joinSome(excess))), err
}

// findExcess returns a text for each topic whose local logs have offsets beyond what both clusters share, with
// their number. With an error, some are not counted.
func (m *Manager) findExcess(ctx context.Context, ids []namedTopic, topics map[string]takeover) (excess []string, err error) {
	leaders := m.bounds(ctx, ids)
	for _, t := range ids {
		count := int64(0)
		for _, tp := range m.partitionsOf(t.Name, state.TopicNode{ID: t.ID}) {
			r, reported := leaders[tp]
			if !reported && err == nil {
				err = fmt.Errorf("%s has no leader here, or it does not respond; try again", tp)
			}
			count += max(r.End-max(r.Start, topics[t.Name].agreed[tp.Partition]), 0)
		}
		if count > 0 {
			excess = append(excess, fmt.Sprintf("%s: up to %d", t.Name, count))
		}
	}
	return excess, err
}

// statusWith is the Status of a request's link, with the warnings of that request.
func (m *Manager) statusWith(ctx context.Context, request Request, warnings []string) ([]LinkStatus, error) {
	list, err := m.Status(ctx, request)
	for i := range list {
		list[i].Warnings = append(list[i].Warnings, warnings...)
	}
	return list, err
}

// joinSome shortens a list for an error message.
func joinSome(list []string) string { return prose.Join(list, prose.MostNamed, "; ") }

type namedTopic struct {
	Name string
	ID   state.TopicID
}

// serveBounds reports the local log start and end offsets, and the open transactions, of the topics'
// partitions that this broker leads. It leaves out those whose log has failed.
func (a *Agent) serveBounds(_ context.Context, topics []namedTopic) (list []plan.Report, err error) {
	for _, t := range topics {
		for _, p := range a.led(t.Name, state.TopicNode{ID: t.ID}) {
			bounds := PartitionStatus{Partition: p.Index, Start: p.Log().StartOffset(), End: p.Log().EndOffset()}
			if p.Log().Err() != nil {
				continue
			}
			r := plan.Report{Topic: t.Name, TopicID: t.ID, Epoch: p.Epoch, PartitionStatus: bounds,
				Oldest: p.Records().StartOffset(), HasRemote: p.Records().StartOffset() < bounds.Start}
			_, r.OpenTransaction = p.Log().FirstOpenTransaction()
			producers, unread := p.Log().Producers() // without them, ListsOpen is false
			if r.OpenTransaction {
				r.Open = openTransactions(p, producers)
			}
			r.NoTransactions = unread == nil && !slices.ContainsFunc(producers, isTransactional)
			r.ListsOpen = !r.OpenTransaction || len(r.Open) > 0
			list = append(list, r)
		}
	}
	return list, nil
}

// bounds asks the leaders for the offsets and open transactions of the topics, which need not be mirrored. A
// partition whose leader does not respond is missing from the result.
func (m *Manager) bounds(ctx context.Context, topics []namedTopic) plan.Reports {
	list, _ := askAll[plan.Report](ctx, m, boundsCommand, split(topics)...)
	leaders := plan.Reports{}
	for _, r := range list {
		if p := m.o.Broker.Metadata.Partition(r.Topic, r.Partition); p != nil && r.Epoch >= p.LeaderEpoch {
			leaders[wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}] = r
		}
	}
	return leaders
}

// isFailback reports whether clients have left this cluster for the source since the topics last followed it.
// Otherwise a takeover ends a drill, or makes this cluster the standby again after a failback.
func (m *Manager) isFailback(names []string, origins map[string]topicOrigin) (failback bool) {
	current := m.state()
	for _, name := range names {
		there := origins[name]
		if !there.Finished || there.Cluster != m.o.Broker.ClusterID {
			continue
		}
		if there.Failback {
			return false
		}

		here, known := current.Topics[name]
		followedSince := known && here.SourceBegan == there.History.Began
		abandoned := here.Failback && current.Links[here.Link].ID != here.LinkID
		failback = failback || !followedSince || abandoned
	}
	return failback
}
