package simulation

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// tree mirrors ZooKeeper's data. It is updated in zero virtual time, so checks
// can read the true state without waiting.
type tree struct {
	mu    sync.Mutex
	nodes map[string]*jute.GetDataResponse
}

// follow applies the events of a recursive watch until ctx ends, and calls
// changed for each; the node is nil after a deletion. Such a watch misses the changes
// made while it is disconnected, so follow also calls reconnected.
func (t *tree) follow(ctx context.Context, zk *zookeeper.Client, changed func(string, *jute.GetDataResponse), reconnected func()) {
	refresh := func(name string) {
		data, stat, err := zk.Get(ctx, name)
		t.mu.Lock()
		defer t.mu.Unlock()
		if err == nil {
			t.nodes[name] = &jute.GetDataResponse{Data: data, Stat: stat}
		} else if errors.Is(err, jute.ErrNoNode) {
			delete(t.nodes, name)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-zk.Events():
			if e.Type == jute.EventNone {
				if e.State == jute.StateSyncConnected {
					reconnected()
				}
				continue
			}
			old := t.node(e.Path)
			refresh(e.Path)
			if e.Type != jute.EventNodeDataChanged {
				refresh(path.Dir(e.Path))
			}
			if n := t.node(e.Path); n == nil || old == nil || n.Stat.Mzxid != old.Stat.Mzxid {
				changed(e.Path, n)
			}
		}
	}
}

// snapshot returns a copy, and the zxid of the last change in it.
func (t *tree) snapshot() (_ *tree, zxid int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		zxid = max(zxid, n.Stat.Mzxid, n.Stat.Pzxid)
	}
	return &tree{nodes: maps.Clone(t.nodes)}, zxid
}

func (t *tree) node(name string) *jute.GetDataResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nodes[name]
}

func (t *tree) data(name string) []byte {
	if n := t.node(name); n != nil {
		return n.Data
	}
	return nil
}

func (t *tree) children(parent string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	names, prefix := []string{}, strings.TrimSuffix(parent, "/")+"/"
	for name := range t.nodes {
		if child, ok := strings.CutPrefix(name, prefix); ok && child != "" && !strings.Contains(child, "/") {
			names = append(names, child)
		}
	}
	slices.Sort(names)
	return names
}

// controller returns the id of the active controller, or -1.
func (t *tree) controller() int32 {
	c, err := znode.DecodeController(t.data(znode.ControllerPath))
	if err != nil {
		return -1
	}
	return c.BrokerID
}

// partitionID tells a partition from that of an earlier topic of the same name.
type partitionID struct {
	wire.TopicPartition
	topicID wire.UUID
}

// partition is what ZooKeeper holds about a partition.
type partition struct {
	partitionID
	znode.Assignment
	znode.PartitionState
}

func (t *tree) id(tp wire.TopicPartition) partitionID {
	topic, _ := znode.DecodeTopic(t.data(znode.TopicPath(tp.Topic))) // no topic: no id
	return partitionID{tp, topic.ID}
}

func (t *tree) partitions() (all []partition) {
	for _, name := range t.children(znode.Topics) {
		topic, _ := znode.DecodeTopic(t.data(znode.TopicPath(name))) // just deleted: no partitions
		for _, index := range slices.Sorted(maps.Keys(topic.Partitions)) {
			state, err := znode.DecodePartitionState(t.data(znode.StatePath(name, index)))
			if err != nil {
				state.Leader = znode.NoLeader
			}
			all = append(all, partition{partitionID{wire.TopicPartition{Topic: name, Partition: index}, topic.ID}, topic.Partitions[index], state})
		}
	}
	return all
}
