package ui

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func validZooKeeperGroup(name string) bool {
	return !strings.Contains(name, "/") && zookeeper.ValidatePath(znode.ConsumerGroupPath(name)) == nil
}

// describeZooKeeperGroup reports a group of Kafka 0.8's high-level consumers.
func (r *request) describeZooKeeperGroup(name string) (groups.Report, error) {
	g := groups.Report{Group: name, State: "Dead", Coordinator: "ZooKeeper", Members: []groups.Member{}}
	if !validZooKeeperGroup(name) {
		return g, nil
	}
	var exists bool
	var members []string
	var positions map[wire.TopicPartition]groups.ZooKeeperPosition
	err := r.withZooKeeper(func(zk *ensemble) (err error) {
		root := znode.ConsumerGroupPath(name)
		if _, exists, err = zk.Exists(r.ctx, zk.path(root)); err != nil {
			return err
		}
		if members, err = zk.children(r.ctx, znode.ConsumerIDsPath(name)); err != nil {
			return err
		}

		group := groups.ZooKeeperGroup{Client: zk.Client, Chroot: zk.chroot, Name: name}
		partitions, err := group.Partitions(r.ctx)
		if err != nil {
			return err
		}
		positions, err = group.Positions(r.ctx, partitions)
		return err
	})
	if err != nil || !exists {
		return g, err
	}
	if g.Rows, err = r.zooKeeperLag(name, positions); err != nil {
		return g, err
	}
	groups.ExcludeDeleted(r.ctx, r.kafka, &g)
	g.State = "Empty"
	for _, id := range members {
		m := groups.Member{ID: id, Assigned: map[string][]int32{}}
		for _, p := range g.Rows { // an owner is CONSUMER-THREAD
			if thread, ok := strings.CutPrefix(p.Consumer, id+"-"); ok && !strings.Contains(thread, "-") {
				m.Assigned[p.Topic] = append(m.Assigned[p.Topic], p.Partition)
				m.Count++
			}
		}
		g.State, g.Members = "Active", append(g.Members, m)
	}
	return g, nil
}

// zooKeeperLag has a row for each partition with a position in ZooKeeper or an offset in Kafka.
func (r *request) zooKeeperLag(group string, positions map[wire.TopicPartition]groups.ZooKeeperPosition) (rows []groups.Row, err error) {
	inKafka, err := groups.OffsetsInKafka(r.ctx, r.kafka, group)
	if err != nil {
		return nil, err
	}
	consumed := kadm.TopicsSet{}
	consumed.Merge(inKafka.Partitions())
	for tp := range positions {
		consumed.Add(tp.Topic, tp.Partition)
	}
	if len(consumed) == 0 {
		return nil, nil
	}
	meta, err := r.metadata(consumed.Topics()...)
	if err != nil {
		return nil, err
	}
	for _, t := range meta.Topics {
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code { // its offsets outlive a topic
			delete(consumed, *t.Topic)
		}
	}
	ends := r.offsets(latest, meta.Topics...)
	consumed.Each(func(topic string, partition int32) {
		tp := wire.TopicPartition{Topic: topic, Partition: partition}
		var end *int64
		if offset, ok := ends[partitionID{topic, partition}]; ok {
			end = &offset
		}

		// A negative offset is none. Only consumer-offset-checker prints it, as Kafka's does.
		position := positions[tp]
		if position.Offset != nil && *position.Offset < 0 {
			position.Offset = nil
		}
		rows = append(rows, position.Row(tp, inKafka, end))
	})
	slices.SortFunc(rows, func(a, b groups.Row) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return rows, nil
}

// commitToZooKeeper also updates Kafka if the group has offsets there, since a
// consumer with dual.commit.enabled resumes at the higher of the two.
func (r *request) commitToZooKeeper(group string, offsets kadm.Offsets) error {
	inKafka, err := groups.OffsetsInKafka(r.ctx, r.kafka, group)
	if err == nil && len(inKafka) > 0 {
		err = groups.Commit(r.ctx, r.kafka, group, offsets)
	}
	if err != nil {
		return err
	}

	// The offsets are written one by one, after those in Kafka.
	err = r.withZooKeeper(func(zk *ensemble) error {
		for _, o := range offsets.Sorted() {
			path, data := zk.path(znode.ConsumerOffsetPath(group, o.Topic, o.Partition)), znode.EncodeConsumerOffset(o.At)
			_, err := zk.Set(r.ctx, path, data, zookeeper.AnyVersion)
			if errors.Is(err, jute.ErrNoNode) {
				_, _, err = zk.CreateRecursive(r.ctx, path, data, zookeeper.Persistent)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return &failedChange{err, unknownResult}
	}
	return nil
}
