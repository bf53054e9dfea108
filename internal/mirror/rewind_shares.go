package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/replica/delivery"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Workers that read a standby can hold or finish records that a failover sets aside. Their group would then skip the
// next records at those offsets (invariant 17). serveClamp does not prevent that: it sees only start offsets, and
// cannot change those of a share group with members.

const (
	unloadCommand = "mirror.unload"
	evictCommand  = "mirror.evict"
)

// settleShares resets the share groups that have anything beyond ends, and records in the link each group that still
// may. It makes one attempt, since a failover must not wait for a group, and fails only if it cannot store that
// record. The topics must still have their Rewind mark, so that no producer moves the ends.
func (m *Manager) settleShares(ctx context.Context, linkID string, ends []Offset) error {
	if m.o.Broker.Metadata.Topic(topicname.ShareState) == nil { // no share group has offsets here
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, 4*peerTimeout) // one for each step
	defer cancel()

	// Locks are not stored. Once they are gone, no acknowledgement can take a stored state beyond an end.
	m.unloadShares(bounded, ends)
	reset, err := askAll[string](bounded, m, evictCommand, split(ends)...)
	if err != nil {
		m.log.Warn("failed to lower the offsets of share groups", "err", err)
	}

	// A fetch may have loaded the state again before the reset. That window would deliver records, and
	// learn of the reset only when their acknowledgements fail.
	unchecked := m.unloadShares(bounded, ends)

	beyond, err := m.findSharesBeyond(bounded, ends, unchecked, reset)
	if err != nil {
		m.log.Warn("failed to read the offsets of share groups after a failover", "err", err)
		beyond = append(beyond, compare.UnreadShares(ends))
	}
	return m.recordEnded(ctx, linkID, beyond...)
}

// unloadShares has the leaders unload what is beyond ends. It returns the partitions for which none has confirmed that.
func (m *Manager) unloadShares(ctx context.Context, ends []Offset) (unchecked map[wire.TopicPartition]bool) {
	done, err := askAll[wire.TopicPartition](ctx, m, unloadCommand, split(ends)...)
	if err != nil {
		m.log.Warn("failed to have leaders unload the state of share groups", "err", err)
	}

	unchecked = map[wire.TopicPartition]bool{}
	for _, end := range ends {
		unchecked[end.TopicPartition] = true
	}
	for _, tp := range done {
		delete(unchecked, tp)
	}
	return unchecked
}

// serveUnload unloads the share partitions that reach beyond the limits, in topics that are going back to a recovery
// point. It returns the partitions of those topics that this broker leads.
func (a *Agent) serveUnload(ctx context.Context, limits []Offset) (led []wire.TopicPartition, err error) {
	ends := map[wire.TopicPartition]int64{}
	for _, limit := range limits {
		p := a.o.Broker.Replicas.Partition(limit.TopicPartition)
		if p != nil && p.View().Role == replica.Leader && a.state().Topics[limit.Topic].Rewind {
			ends[limit.TopicPartition] = limit.Offset
			led = append(led, limit.TopicPartition)
		}
	}

	if err := a.o.Broker.UnloadBeyond(ctx, ends); err != nil {
		return nil, err
	}
	return led, nil
}

// serveEvict resets the share groups that this broker coordinates where their state is beyond the limits, in topics
// that are going back to a recovery point. It removes the members of those groups, and of no other, and returns their names.
func (a *Agent) serveEvict(ctx context.Context, limits []Offset) (reset []string, failure error) {
	groups, failure := a.localGroups(ctx)
	for _, g := range slices.DeleteFunc(groups, func(g Group) bool { return !g.Share }) {
		states, err := a.readShare(ctx, a.o.Broker.Local, g.Name, limits)

		var changes []group.StoredOffset
		for _, st := range states {
			if st.isBeyond() && a.state().Topics[st.limit.Topic].Rewind {
				changes = append(changes, group.StoredOffset{TopicPartition: st.limit.TopicPartition, Offset: min(st.Start, st.limit.Offset)})
			}
		}
		if len(changes) > 0 {
			err = cmp.Or(a.forceShare(ctx, g.Name, changes), err)
			reset = append(reset, g.Name)
		}

		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("group %s: %w", g.Name, err))
		}
	}
	return reset, failure
}

// shareState is what a share group has stored for a partition, and where that partition ends.
type shareState struct {
	share.Extent
	limit Offset
}

func (st shareState) isBeyond() bool { return st.End > st.limit.Offset }

// readShare returns a group's state in those partitions of limits in which it has an offset. send reaches its
// coordinator. With an error it may return some, and of some only the start offset.
func (v *view) readShare(ctx context.Context, send command.Sender, name string, limits []Offset) (states []shareState, failure error) {
	offsets, failure := FetchOffsets(ctx, send, name, true)

	var keys []delivery.Key
	for _, limit := range limits {
		o, exists := offsets[limit.TopicPartition]
		if topic := v.o.Broker.Metadata.Topic(limit.Topic); exists && topic != nil {
			keys = append(keys, delivery.Key{Group: name, Topic: topic.ID, Partition: limit.Partition})
			states = append(states, shareState{share.Extent{Start: o.Offset.Offset, End: o.Offset.Offset}, limit})
		}
	}

	extents, err := v.o.Broker.Extents(ctx, keys)
	for i, extent := range extents {
		if extent.End > 0 {
			states[i].Extent = extent
		}
	}
	return states, cmp.Or(failure, err)
}

// findSharesBeyond returns an entry for each partition in which a share group is beyond the end, or is unchecked and
// the group has members or has just lost them to a reset. With an error it may return some. It asks with Kafka's
// requests, because linkedSharesCommand leaves out the topics that have stopped following.
func (m *Manager) findSharesBeyond(ctx context.Context, ends []Offset, unchecked map[wire.TopicPartition]bool,
	reset []string) ([]state.Omission, error) {
	brokers := m.o.Brokers()
	lists := make([][]state.Omission, len(brokers))
	errs := make([]error, len(brokers))

	var calls sync.WaitGroup
	for i, broker := range brokers {
		send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return m.o.Send(ctx, broker, r) }
		calls.Go(func() { lists[i], errs[i] = m.findSharesBeyondAt(ctx, send, ends, unchecked, reset) })
	}
	calls.Wait()
	return slices.Concat(lists...), errors.Join(errs...)
}

func (m *Manager) findSharesBeyondAt(ctx context.Context, send command.Sender, ends []Offset,
	unchecked map[wire.TopicPartition]bool, reset []string) (list []state.Omission, failure error) {
	listed, failure := grouplist.OfBroker(ctx, send)
	for _, g := range listed {
		if g.ProtocolType != "share" {
			continue
		}
		states, err := m.readShare(ctx, send, g.Group, ends)
		failure = cmp.Or(failure, err)

		for _, st := range states {
			switch {
			case st.isBeyond():
				list = append(list, compare.ShareBeyondEnd(g.Group, st.Start, st.End, st.limit))
			case unchecked[st.limit.TopicPartition] && (g.GroupState != "Empty" || slices.Contains(reset, g.Group)):
				list = append(list, compare.UncheckedShare(g.Group, st.Start, st.limit))
			}
		}
	}
	return list, failure
}
