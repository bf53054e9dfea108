package ui

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation/groups"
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
	var owners, offsets map[partitionID][]byte
	err := r.withZooKeeper(func(zk *ensemble) (err error) {
		root := znode.ConsumerGroupPath(name)
		if _, exists, err = zk.Exists(r.ctx, zk.path(root)); err != nil {
			return err
		}
		if members, err = zk.children(r.ctx, znode.ConsumerIDsPath(name)); err != nil {
			return err
		}
		if owners, err = zk.partitionNodes(r.ctx, root+"/owners"); err != nil {
			return err
		}
		offsets, err = zk.partitionNodes(r.ctx, root+"/offsets")
		return err
	})
	if err != nil || !exists {
		return g, err
	}
	if g.Rows, err = r.zooKeeperLag(name, owners, offsets); err != nil {
		return g, err
	}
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

// zooKeeperLag prefers offsets that are stored in Kafka (offsets.storage=kafka),
// as consumer-offset-checker does.
func (r *request) zooKeeperLag(group string, owners, offsets map[partitionID][]byte) (rows []groups.Row, err error) {
	inKafka, err := groups.OffsetsInKafka(r.ctx, r.kafka, group)
	if err != nil {
		return nil, err
	}
	consumed := kadm.TopicsSet{}
	consumed.Merge(inKafka.Partitions())
	for _, id := range slices.AppendSeq(slices.Collect(maps.Keys(owners)), maps.Keys(offsets)) {
		consumed.Add(id.topic, id.partition)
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
		id := partitionID{topic, partition}
		row := groups.Row{Topic: topic, Partition: partition, Consumer: string(owners[id])}
		if o, ok := inKafka.Lookup(topic, partition); ok && o.At >= 0 {
			row.Current = &o.At
		} else if at, err := znode.DecodeConsumerOffset(offsets[id]); err == nil && at >= 0 {
			row.Current = &at
		}
		if end, ok := ends[id]; ok {
			if row.End = &end; row.Current != nil {
				row.Lag = new(end - *row.Current)
			}
		}
		rows = append(rows, row)
	})
	slices.SortFunc(rows, func(a, b groups.Row) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return rows, nil
}

// partitionNodes reads every root/TOPIC/PARTITION.
func (zk *ensemble) partitionNodes(ctx context.Context, root string) (map[partitionID][]byte, error) {
	topics, err := zk.children(ctx, root)
	if err != nil {
		return nil, err
	}
	var ids []partitionID
	var paths []string
	for _, topic := range topics {
		names, err := zk.children(ctx, root+"/"+topic)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if p, err := strconv.ParseInt(name, 10, 32); err == nil {
				ids, paths = append(ids, partitionID{topic, int32(p)}), append(paths, zk.path(root+"/"+topic+"/"+name))
			}
		}
	}
	reads, err := zk.GetMany(ctx, paths, false)
	nodes := map[partitionID][]byte{}
	for i, read := range reads {
		if !errors.Is(read.Err, jute.ErrNoNode) {
			nodes[ids[i]], err = read.Data, cmp.Or(err, read.Err)
		}
	}
	return nodes, err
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
	return r.withZooKeeper(func(zk *ensemble) error {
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
}
