package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// offsetStore keeps a group's offsets in ZooKeeper, in Kafka, or in both.
type offsetStore struct {
	where Storage
	group string
	zk    *zookeeper.Client
	admin *kadm.Client
}

// outdatedOffset stands for an offset in ZooKeeper that is older than its topic.
const outdatedOffset = -2

// load returns the committed offsets. Partitions without one are omitted.
func (s *offsetStore) load(ctx context.Context, parts []wire.TopicPartition, history map[string]topicHistory) (map[wire.TopicPartition]int64, error) {
	found := map[wire.TopicPartition]int64{}
	if s.where != InKafka {
		paths := make([]string, len(parts))
		for i, tp := range parts {
			paths[i] = znode.ConsumerOffsetPath(s.group, tp.Topic, tp.Partition)
		}
		reads, err := s.zk.GetMany(ctx, paths, false)
		if err != nil {
			return nil, err
		}

		for i, r := range reads {
			if errors.Is(r.Err, jute.ErrNoNode) {
				continue
			}
			if r.Err != nil {
				return nil, r.Err
			}
			offset, err := znode.DecodeConsumerOffset(r.Data)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", paths[i], err)
			}
			if r.Stat.Mzxid < history[parts[i].Topic].appeared {
				offset = outdatedOffset
			}
			found[parts[i]] = offset
		}
	}
	if s.where == InZooKeeper {
		return found, nil
	}

	all, err := s.admin.FetchOffsets(ctx, s.group)
	if err != nil {
		return nil, err
	}

	for _, tp := range parts {
		o, ok := all.Lookup(tp.Topic, tp.Partition)
		// Kafka 0.8 reports a partition without an offset as unknown.
		if o.Err != nil && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			return nil, o.Err
		}
		if !ok || o.At < 0 {
			continue
		}
		if before, ok := found[tp]; !ok || before < o.At {
			found[tp] = o.At
		}
	}
	return found, nil
}

// offsetCommit is what one commit writes.
type offsetCommit struct {
	moved     map[wire.TopicPartition]int64
	unchanged map[wire.TopicPartition]int64 // only to Kafka
	// deleted are set to 0 in ZooKeeper, where offsets outlive their topic. Kafka deletes its own.
	deleted []wire.TopicPartition
}

func (o offsetCommit) isEmpty() bool { return len(o.moved)+len(o.unchanged)+len(o.deleted) == 0 }

// store writes offsets.
func (s *offsetStore) store(ctx context.Context, offsets offsetCommit) error {
	var errs []error
	if s.where != InZooKeeper {
		if err := s.storeInKafka(ctx, offsets); err != nil {
			errs = append(errs, fmt.Errorf("commit to Kafka: %w", err))
		}
	}

	znodes := maps.Clone(offsets.moved)
	for _, tp := range offsets.deleted {
		znodes[tp] = 0
	}
	if s.where != InKafka && len(znodes) > 0 {
		if err := s.zk.Retry(ctx, func() error { return s.storeInZooKeeper(ctx, znodes) }); err != nil {
			errs = append(errs, fmt.Errorf("commit to ZooKeeper: %w", err))
		}
	}
	return errors.Join(errs...)
}

func (s *offsetStore) storeInKafka(ctx context.Context, offsets offsetCommit) error {
	all := kadm.Offsets{}
	for _, list := range []map[wire.TopicPartition]int64{offsets.moved, offsets.unchanged} {
		for tp, offset := range list {
			all.AddOffset(tp.Topic, tp.Partition, offset, -1)
		}
	}
	if len(all) == 0 {
		return nil
	}

	results, err := s.admin.CommitOffsets(ctx, s.group, all)
	if err != nil {
		return err
	}

	// An idle topic that is being deleted must not fail the commit of the others.
	results.DeleteFunc(func(r kadm.OffsetResponse) bool {
		_, unchanged := offsets.unchanged[wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}]
		return unchanged && errors.Is(r.Err, kerr.UnknownTopicOrPartition)
	})
	return results.Error()
}

// storeInZooKeeper sets all offsets in one pipelined round and creates the missing
// znodes in a second. A group's first commit creates one per partition.
func (s *offsetStore) storeInZooKeeper(ctx context.Context, offsets map[wire.TopicPartition]int64) error {
	set := func(path string, data []byte) zookeeper.Op { return zookeeper.SetOp(path, data, zookeeper.AnyVersion) }
	missing, err := s.write(ctx, offsets, set, jute.ErrNoNode)
	if err != nil || len(missing) == 0 {
		return err
	}
	var parents []string
	for tp := range missing {
		parents = append(parents, znode.ConsumerOffsetsPath(s.group, tp.Topic))
	}
	slices.Sort(parents)
	if err := s.zk.EnsurePaths(ctx, slices.Compact(parents)...); err != nil {
		return err
	}
	create := func(path string, data []byte) zookeeper.Op {
		return zookeeper.CreateOp(path, data, zookeeper.Persistent)
	}
	made, err := s.write(ctx, missing, create, jute.ErrNodeExists) // created by an earlier attempt whose response was lost
	if err == nil {
		_, err = s.write(ctx, made, set, nil)
	}
	return err
}

// write performs an operation for each offset. It returns the offsets whose operation
// failed with the tolerated error.
func (s *offsetStore) write(ctx context.Context, offsets map[wire.TopicPartition]int64, op func(path string, data []byte) zookeeper.Op, tolerated error) (rest map[wire.TopicPartition]int64, err error) {
	var ops []zookeeper.Op
	var parts []wire.TopicPartition
	for tp, offset := range offsets {
		ops = append(ops, op(znode.ConsumerOffsetPath(s.group, tp.Topic, tp.Partition), znode.EncodeConsumerOffset(offset)))
		parts = append(parts, tp)
	}
	rest = map[wire.TopicPartition]int64{}
	for i, call := range s.zk.GoAll(ops) {
		if _, err := call.Wait(ctx); tolerated != nil && errors.Is(err, tolerated) {
			rest[parts[i]] = offsets[parts[i]]
		} else if err != nil {
			return nil, err
		}
	}
	return rest, nil
}
