package groups

import (
	"context"
	"errors"
	"strconv"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ZooKeeperGroup is a group of Kafka 0.8's high-level consumers.
type ZooKeeperGroup struct {
	Client *zookeeper.Client
	Chroot string // precedes all paths, for a client that has none of its own
	Name   string
}

// Partitions returns those for which the group has an owner or an offset in ZooKeeper.
func (g ZooKeeperGroup) Partitions(ctx context.Context) (kadm.TopicsSet, error) {
	found := kadm.TopicsSet{}
	for _, kind := range []string{"/owners", "/offsets"} {
		root := znode.ConsumerGroupPath(g.Name) + kind
		topics, err := g.listChildren(ctx, root)
		if err != nil {
			return nil, err
		}

		for _, topic := range topics {
			names, err := g.listChildren(ctx, root+"/"+topic)
			if err != nil {
				return nil, err
			}
			for _, name := range names {
				if p, err := strconv.ParseInt(name, 10, 32); err == nil {
					found.Add(topic, int32(p))
				}
			}
		}
	}
	return found, nil
}

// listChildren returns none for a missing node.
func (g ZooKeeperGroup) listChildren(ctx context.Context, path string) ([]string, error) {
	names, _, err := g.Client.Children(ctx, g.Chroot+path)
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	}
	return names, err
}

// ZooKeeperPosition is what ZooKeeper has for one partition of a group.
type ZooKeeperPosition struct {
	Owner  string // CONSUMER-THREAD, or empty
	Offset *int64 // nil if there is none, or it is no number
}

// Positions reads the owner and the offset of some partitions.
func (g ZooKeeperGroup) Positions(ctx context.Context, partitions kadm.TopicsSet) (map[wire.TopicPartition]ZooKeeperPosition, error) {
	var asked []wire.TopicPartition
	var paths []string
	for _, t := range partitions.Sorted() {
		for _, p := range t.Partitions {
			asked = append(asked, wire.TopicPartition{Topic: t.Topic, Partition: p})
			paths = append(paths, g.Chroot+znode.ConsumerOwnerPath(g.Name, t.Topic, p), g.Chroot+znode.ConsumerOffsetPath(g.Name, t.Topic, p))
		}
	}

	reads, err := g.Client.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}
	for _, read := range reads {
		if read.Err != nil && !errors.Is(read.Err, jute.ErrNoNode) {
			return nil, read.Err
		}
	}

	positions := map[wire.TopicPartition]ZooKeeperPosition{}
	for i, tp := range asked {
		position := ZooKeeperPosition{Owner: string(reads[2*i].Data)}
		if offset, err := znode.DecodeConsumerOffset(reads[2*i+1].Data); err == nil {
			position.Offset = &offset
		}
		positions[tp] = position
	}
	return positions, nil
}

// Row returns the lag of the partition tp, whose end is nil if it is unknown. An offset that the group
// has stored in Kafka (offsets.storage=kafka) overrides ZooKeeper's, as in Kafka's ConsumerOffsetChecker.
func (p ZooKeeperPosition) Row(tp wire.TopicPartition, inKafka kadm.OffsetResponses, end *int64) Row {
	row := Row{Topic: tp.Topic, Partition: tp.Partition, Consumer: p.Owner, Current: p.Offset, End: end}
	if o, ok := inKafka.Lookup(tp.Topic, tp.Partition); ok && o.At >= 0 {
		row.Current = &o.At
	}

	if row.Current != nil && end != nil {
		row.Lag = new(*end - *row.Current)
	}
	return row
}
