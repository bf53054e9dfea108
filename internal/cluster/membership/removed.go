package membership

import (
	"context"
	"errors"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// This file applies the controller's records of replicas that a reassignment has removed from
// this broker (invariant 8). Usually StopReplica has deleted the log, and only the record is left.

// removal is one record.
type removal struct {
	wire.TopicPartition
	topicID wire.UUID
	path    string
	local   replica.Leftover // from before the barrier
}

// removalAction is what becomes of a record and its log.
type removalAction int8

const (
	removalWaits     removalAction = iota // both stay, and are examined again
	removalIsVoid                         // only the record goes
	removalDeletes                        // both go
	removalSetsAside                      // the record goes, and the log becomes a stray directory
)

// removalFacts decide on a removalAction. All but the log's were read after a barrier.
type removalFacts struct {
	broker       int32
	hasLog       bool
	logEpoch     int32
	topicDeleted bool              // or queued for deletion
	assignment   *znode.Assignment // nil if it is unreadable
	state        *versionedState   // likewise
	leaderLive   bool
	announced    bool // the controller's metadata shows the partition without this broker
	possibleLoss bool
	lossEpoch    int32 // the leader epoch of the latest one
	matchedEpoch int32 // see replica.Manager.MatchedEpoch
}

// matchedSinceLoss reports whether the log has since been truncated to a leader's, which has set the lost records aside.
func (f removalFacts) matchedSinceLoss() bool {
	return f.matchedEpoch > 0 && f.matchedEpoch >= f.lossEpoch
}

func (f removalFacts) action() removalAction {
	if a := f.assignment; a != nil && slices.Contains(a.Replicas, f.broker) {
		// The record precedes the assignment that finishes or cancels a move.
		if slices.Contains(a.Adding, f.broker) || slices.Contains(a.Removing, f.broker) {
			return removalWaits
		}
		return removalIsVoid
	}
	switch {
	case f.topicDeleted:
		return removalDeletes
	case !f.hasLog:
		return removalIsVoid
	case f.assignment == nil, f.state == nil, slices.Contains(f.state.ISR, f.broker):
		return removalWaits
	case !f.announced:
		// An older LeaderAndIsr request may still be on its way, and would make an empty log lead.
		return removalWaits
	case !f.leaderLive, f.possibleLoss && !f.matchedSinceLoss():
		return removalSetsAside
	case f.state.RecoveryState == znode.Recovering:
		// The leader was elected uncleanly, and may not have saved its loss yet.
		return removalSetsAside
	case f.logEpoch > f.state.LeaderEpoch: // ZooKeeper was restored, and the record with it
		return removalSetsAside
	}
	return removalDeletes
}

// applyRemovals handles the records among the children of znode.DeletedReplicasPath. It reports
// whether any has to be examined again.
func (m *Member) applyRemovals(ctx context.Context, names []string, replicas *replica.Manager) (waiting bool, err error) {
	removals, err := m.readRemovals(ctx, names, replicas)
	if err != nil || len(removals) == 0 {
		return false, err
	}
	facts, err := m.readRemovalFacts(ctx, removals)
	if err != nil {
		return false, err
	}

	var done []zookeeper.Op
	for i, r := range removals {
		// On a running broker, the record can overtake the StopReplica request.
		facts[i].matchedEpoch = replicas.MatchedEpoch(r.TopicPartition)
		switch err := m.applyRemoval(r, facts[i].action(), replicas); {
		case err == nil:
			done = append(done, zookeeper.DeleteOp(r.path, zookeeper.AnyVersion))
		case errors.Is(err, replica.ErrInUse):
			waiting = true
		default:
			m.log.Error("failed to delete the log of a removed replica", "partition", r.String(), "err", err)
		}
	}

	// The deletions are fsynced before their records go. Otherwise a power loss could bring back a log that nothing
	// would delete again.
	_ = m.logs.SyncDeletions() // a failure takes the directory offline
	// An offline directory may hold further logs, so the records stay for the next startup.
	if len(done) == 0 || slices.ContainsFunc(m.logs.Dirs(), func(d storage.DirInfo) bool { return d.Err != nil }) {
		return waiting, nil
	}

	for _, call := range m.zk.GoAll(done) {
		if _, err := call.Wait(ctx); err != nil && !errors.Is(err, jute.ErrNoNode) {
			return waiting, err
		}
	}
	return waiting, nil
}

func (m *Member) applyRemoval(r removal, action removalAction, replicas *replica.Manager) error {
	switch {
	case action == removalWaits:
		return replica.ErrInUse
	case action == removalIsVoid, r.local.Log == nil:
		return nil
	case action == removalSetsAside:
		return replicas.SetAsideLeftover(r.local)
	}
	return replicas.DeleteLeftover(r.local)
}

func (m *Member) readRemovals(ctx context.Context, names []string, replicas *replica.Manager) ([]removal, error) {
	var listed []removal
	var paths []string
	for _, name := range names {
		id, partition, err := znode.ParseRemovedReplica(name)
		if err != nil {
			continue // the record of a whole topic
		}
		r := removal{topicID: id, path: znode.DeletedReplicasPath(m.id) + "/" + name,
			Partition: partition}
		listed = append(listed, r)
		paths = append(paths, r.path)
	}
	nodes, err := m.readExisting(ctx, paths)
	if err != nil {
		return nil, err
	}
	var removals []removal
	for _, r := range listed {
		if topic := nodes[r.path]; len(topic) > 0 {
			r.Topic = string(topic)
			r.local = replicas.Leftover(r.TopicPartition, r.topicID)
			removals = append(removals, r)
		}
	}
	return removals, nil
}

// readRemovalFacts returns, for each removal in order, the facts that decide whether its log may be
// deleted (invariant 8). It decides nothing itself, and leaves matchedEpoch to the caller.
func (m *Member) readRemovalFacts(ctx context.Context, removals []removal) ([]removalFacts, error) {
	// readStates begins with the barrier, on which the later reads rely too. A stale read could hide
	// a new assignment or a possible loss, and the caller would delete a log that is still needed.
	states, err := m.readStates(ctx, len(removals), func(i int) wire.TopicPartition { return removals[i].TopicPartition })
	if err != nil {
		return nil, err
	}

	paths := map[string]bool{}
	for i, r := range removals {
		paths[znode.TopicPath(r.Topic)] = true
		paths[znode.DeleteTopicPath(r.Topic)] = true
		if s := states[i]; s != nil {
			paths[znode.BrokerPath(s.Leader)] = true
		}
	}
	nodes, err := m.readExisting(ctx, slices.Sorted(maps.Keys(paths)))
	if err != nil {
		return nil, err
	}

	lost, err := m.readPossibleLosses(ctx)
	if err != nil {
		return nil, err
	}

	topics := map[string]znode.Topic{}
	facts := make([]removalFacts, len(removals))
	for i, r := range removals {
		data, exists := nodes[znode.TopicPath(r.Topic)]
		topic, decoded := topics[r.Topic]
		if !decoded {
			topic, _ = znode.DecodeTopic(data) // an unreadable one has no id and no partitions
			topics[r.Topic] = topic
		}

		// A znode with another topic id belongs to a new topic of the same name. The log's own topic
		// is then gone, and the new assignment says nothing about this log.
		_, queued := nodes[znode.DeleteTopicPath(r.Topic)]
		replaced := !topic.ID.IsZero() && topic.ID != r.topicID
		f := removalFacts{broker: m.id, state: states[i], hasLog: r.local.Log != nil}
		f.topicDeleted = !exists || replaced || queued
		f.lossEpoch, f.possibleLoss = lost[lostPartition{r.topicID.String(), r.Partition}]
		if a, ok := topic.Partitions[r.Partition]; ok && !replaced {
			f.assignment = &a
		}

		if f.state != nil {
			_, f.leaderLive = nodes[znode.BrokerPath(f.state.Leader)]
		}
		if p := m.o.Metadata().Partition(r.Topic, r.Partition); p != nil {
			f.announced = !slices.Contains(p.Replicas, m.id)
		}
		if f.hasLog {
			f.logEpoch = r.local.Log.StoredEpoch()
		}
		facts[i] = f
	}
	return facts, nil
}

type lostPartition struct {
	topicID   string
	partition int32
}

// readPossibleLosses returns the partitions whose leader may lack acknowledged records, with the
// leader epoch of the latest loss. It reads ZooKeeper, because the ledger may be older than the barrier.
func (m *Member) readPossibleLosses(ctx context.Context) (map[lostPartition]int32, error) {
	var paths []string
	for _, parent := range []string{znode.Losses, znode.PlainLosses} {
		names, err := m.children(ctx, parent)
		if err != nil && !errors.Is(err, jute.ErrNoNode) {
			return nil, err
		}
		for _, name := range names {
			paths = append(paths, parent+"/"+name)
		}
	}

	nodes, err := m.readExisting(ctx, paths)
	if err != nil {
		return nil, err
	}
	if len(nodes) < len(paths) { // acknowledging some entries moves all of them to a new znode
		return m.readPossibleLosses(ctx)
	}

	lost := map[lostPartition]int32{}
	for _, data := range nodes {
		entries, _ := znode.DecodeLosses(data) // the ledger logs and ignores an unreadable list
		for _, entry := range entries {
			// An operator's acknowledgement ends only the report. A new mount id alone is no
			// reason to keep a log, since each restart of a container brings one.
			if !entry.NewMount {
				p := lostPartition{entry.TopicID, entry.Partition}
				lost[p] = max(lost[p], entry.LeaderEpoch)
			}
		}
	}
	return lost, nil
}

// readExisting returns the data of those znodes that exist, by path.
func (m *Member) readExisting(ctx context.Context, paths []string) (map[string][]byte, error) {
	reads, err := m.zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}
	nodes := map[string][]byte{}
	for i, read := range reads {
		if read.Err == nil {
			nodes[paths[i]] = read.Data
		} else if !errors.Is(read.Err, jute.ErrNoNode) {
			return nil, read.Err
		}
	}
	return nodes, nil
}
