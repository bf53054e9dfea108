package zkadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Topics reads all topics with their partitions' states.
func Topics(ctx context.Context, zk *zookeeper.Client) (kadm.TopicDetails, error) {
	all := kadm.TopicDetails{}
	names, _, err := zk.Children(ctx, znode.Topics)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}

	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = znode.TopicPath(name)
	}
	reads, err := zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}

	for i, r := range reads {
		if r.Err != nil {
			continue // deleted just now
		}
		t, err := znode.DecodeTopic(r.Data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", paths[i], err)
		}
		d := kadm.TopicDetail{Topic: names[i], ID: kadm.TopicID(t.ID), Partitions: kadm.PartitionDetails{}}
		for p, a := range t.Partitions {
			d.Partitions[p] = kadm.PartitionDetail{Topic: names[i], Partition: p, Leader: znode.NoLeader, Replicas: a.Replicas}
		}
		all[names[i]] = d
	}

	return all, readStates(ctx, zk, all)
}

func readStates(ctx context.Context, zk *zookeeper.Client, all kadm.TopicDetails) error {
	var parts []kadm.PartitionDetail
	var paths []string
	for _, t := range all {
		for _, p := range t.Partitions {
			parts, paths = append(parts, p), append(paths, znode.StatePath(t.Topic, p.Partition))
		}
	}
	reads, err := zk.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}
	for i, r := range reads {
		if r.Err != nil {
			continue // the controller has not created it yet
		}
		if s, err := znode.DecodePartitionState(r.Data); err == nil {
			p := parts[i]
			p.Leader, p.ISR = s.Leader, s.ISR
			all[p.Topic].Partitions[p.Partition] = p
		}
	}
	return nil
}

// Brokers reads the brokers that are registered.
func Brokers(ctx context.Context, zk *zookeeper.Client) (list []assign.BrokerRack, err error) {
	ids, _, err := zk.Children(ctx, znode.BrokerIDs)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}
	for _, name := range ids {
		id, err := znode.ParseBrokerID(name)
		if err != nil {
			continue
		}
		b := assign.BrokerRack{ID: id}
		if data, _, err := zk.Get(ctx, znode.BrokerPath(id)); err == nil {
			if info, err := znode.DecodeBroker(data); err == nil && info.Rack != nil {
				b.Rack = *info.Rack
			}
		}
		list = append(list, b)
	}
	slices.SortFunc(list, func(a, b assign.BrokerRack) int { return int(a.ID) - int(b.ID) })
	return list, nil
}

// CheckSchemasNotOwned keeps --zookeeper from bypassing the brokers' guard of the registry's topic.
func CheckSchemasNotOwned(ctx context.Context, zk *zookeeper.Client, topic string) error {
	if topic != wire.SchemasTopic {
		return nil
	}
	_, owned, err := zk.Exists(ctx, znode.RegistryPath)
	if err != nil || !owned {
		return err
	}
	return cli.Errorf("The topic %s belongs to the schema registry. Use --bootstrap-server, with which the brokers "+
		"check the change unless %s=false.", topic, wire.SchemasGuardProperty)
}
