package membership

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// This file repairs a ZooKeeper that is older than the logs, because it was restored
// from a backup or rebuilt (invariant 6).

// Reasons to distrust the ISRs, but not the logs.
const (
	zooKeeperIsOlder = "ZooKeeper is older than the log directories"
	quorumRecovered  = "the quorum was recovered since this broker last ran"
)

// producerIDFile holds the last producer id of this broker's latest block. If ZooKeeper
// issued an id again, a log would acknowledge the new producer's first batches as
// duplicates and drop them.
const producerIDFile = ".barnabas_producer_id"

// SaveProducerID records the last id of a new block. It needs no fsync, since it
// matters only if ZooKeeper loses data too.
func (m *Member) SaveProducerID(id int64) {
	if err := vfs.WriteFileAtomic(m.o.FS, filepath.Join(m.sessionDir(), producerIDFile), vfs.AppendChecksum(fmt.Appendln(nil, id)), 0o644, false); err != nil {
		m.log.Warn("saving the latest producer id failed", "err", err)
	}
}

// restoreProducerIDs moves /latest_producer_id_block past the ids that this broker had.
func (m *Member) restoreProducerIDs(ctx context.Context) error {
	data, _ := vfs.ReadFile(m.o.FS, filepath.Join(m.sessionDir(), producerIDFile), 64) // missing before the first block
	if len(data) == 0 {
		return nil
	}
	if text, err := vfs.VerifyChecksum(data); err == nil { // earlier releases wrote only the number
		data = text
	}
	used, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || used < 0 {
		m.log.Warn("ignoring corrupt producer id file", "file", filepath.Join(m.sessionDir(), producerIDFile))
		return nil
	}
	for {
		node, err := m.read(ctx, znode.ProducerIDBlock)
		if err != nil {
			return err
		}
		if stored, err := znode.DecodeProducerIDs(node.Data); len(node.Data) > 0 && (err != nil || stored.End >= used) {
			return nil // no ids are issued from a malformed znode
		}
		m.distrust = zooKeeperIsOlder
		m.log.Warn("ZooKeeper is older than the log directories; skipping used producer ids", "last_producer_id", used)
		block := znode.ProducerIDs{Broker: m.id, Start: max(0, used-znode.ProducerIDBlockSize+1), End: used}
		if _, err := m.zk.Set(ctx, znode.ProducerIDBlock, block.Encode(), node.Stat.Version); !isConflict(err) {
			return err
		}
	}
}

func isConflict(err error) bool {
	return errors.Is(err, jute.ErrBadVersion) || errors.Is(err, jute.ErrNodeExists) || errors.Is(err, jute.ErrConnectionLoss)
}

// restoreAttempts bounds the retries, because a malformed state conflicts forever.
const restoreAttempts = 10

// restoreStates replaces the states that are missing or older than this broker's logs.
// Under a leader epoch that goes back, followers cannot replicate.
func (r *rejoin) restoreStates(ctx context.Context, replicas []assignment) error {
	for attempt := 0; len(replicas) > 0 && attempt < restoreAttempts; attempt++ {
		states, err := r.readStates(ctx, len(replicas), func(i int) wire.TopicPartition { return replicas[i].TopicPartition })
		if err != nil {
			return err
		}
		live, err := r.liveBrokers(ctx)
		if err != nil {
			return err
		}
		deleting, err := r.children(ctx, znode.DeleteTopics)
		if err != nil {
			return err
		}

		var conflicts []assignment
		for i, s := range states {
			// A live leader may have acknowledged new records, which this log would replace.
			if s != nil && slices.Contains(live, s.Leader) || slices.Contains(deleting, replicas[i].Topic) {
				continue
			}
			if err := r.restoreState(ctx, replicas[i], s); isConflict(err) {
				conflicts = append(conflicts, replicas[i])
			} else if err != nil && !errors.Is(err, jute.ErrNoNode) {
				return fmt.Errorf("restoring the state of %s: %w", replicas[i], err)
			}
		}
		replicas = conflicts
	}
	return nil
}

// restoreState replaces a partition's state if the local log has a later leader epoch, or creates it
// if stored is nil. The new state has no leader, an epoch beyond the log's, and only this broker in
// its ISR (invariant 6).
//
// Such a log shows that ZooKeeper has gone back, as after a restore from backup. Under a leader epoch that
// goes back, followers cannot replicate. The caller skips partitions with a live leader, which may have
// acknowledged new records that this log would replace.
func (r *rejoin) restoreState(ctx context.Context, rep assignment, stored *versionedState) (err error) {
	log, ok := r.logs.Log(rep.TopicPartition)
	if !ok {
		return nil
	}

	// StoredEpoch rules out most logs without loading them. The epochs of a log with another
	// topic id say nothing about this topic.
	newer := func(epoch int32) bool { return epoch >= 0 && (stored == nil || epoch > stored.LeaderEpoch) }
	if !newer(log.StoredEpoch()) || log.TopicID() != rep.topicID {
		return nil
	}

	// Loading the log verifies the epoch checkpoint against the batches, or for an emptied log against the
	// manifest. Otherwise one flipped bit in that file could make a stale replica replace the ISR, and be elected.
	end, err := log.LogEnd()
	epoch := end.Epoch
	if err != nil || !newer(epoch) {
		return nil
	}

	// A replica outside the ISR needs more evidence. If it won the election by mistake, the other
	// replicas would set committed records aside.
	if stored != nil && !slices.Contains(stored.ISR, r.id) {
		if rep.topicID.IsZero() {
			return nil // the log may be that of a deleted topic of the same name
		}
		if end.Offset == log.StartOffset() {
			return nil // it has no record to lose, and drops its epoch as a follower
		}
		if !newer(log.ConfirmedEpoch()) { // no checksum covers a batch's epoch (invariant 7)
			r.log.Warn("only the last batch has a leader epoch beyond ZooKeeper's; keeping the ISR", "partition", rep.String(),
				"batch_epoch", epoch, "leader_epoch", stored.LeaderEpoch)
			return nil
		}
	}

	// The stored ISR is as old as its epoch, so any other replica may hold more than this one.
	// Marking this replica unverified makes the controller elect the most complete log.
	s := znode.PartitionState{Leader: znode.NoLeader, LeaderEpoch: epoch + 1, ISR: []int32{r.id}}
	if rep.replicated {
		s.Unverified = s.ISR
	}

	path := znode.StatePath(rep.Topic, rep.Partition)
	if stored != nil {
		s.ControllerEpoch = stored.ControllerEpoch
		_, err = r.zk.Set(ctx, path, s.Encode(), stored.version)
	} else {
		// A recursive creation could bring a deleted topic back. The two parents may exist
		// already, so only the last result counts.
		_, err = r.zk.GoAll([]zookeeper.Op{
			zookeeper.CreateOp(znode.PartitionsPath(rep.Topic), nil, zookeeper.Persistent),
			zookeeper.CreateOp(znode.PartitionPath(rep.Topic, rep.Partition), nil, zookeeper.Persistent),
			zookeeper.CreateOp(path, s.Encode(), zookeeper.Persistent),
		})[2].Wait(ctx)
	}
	if err == nil {
		r.unverified.Store(true)
		r.log.Warn("partition state in ZooKeeper is older than the log; raised its leader epoch", "partition", rep.String(), "leader_epoch", s.LeaderEpoch)
	}
	return err
}
