package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// inheritedConfigs decide what a topic keeps, so it must not get other defaults for them from a new cluster.
var inheritedConfigs = config.TopicKeys(func(d *config.Definition) bool {
	return d.Copy == config.CopyEffective || d.Governs == config.LocalRetention
})

func topicDefaults(c *config.Broker) map[string]string {
	defaults := map[string]string{}
	for _, entry := range c.DescribeTopic(nil, inheritedConfigs) {
		if entry.Value != nil {
			defaults[entry.Name] = *entry.Value
		}
	}
	return defaults
}

// glob returns the data of the znodes that match the patterns, in which the element * is any child.
func glob(ctx context.Context, zk *zookeeper.Client, patterns ...string) (map[string][]byte, error) {
	found, unreadable, err := globReadable(ctx, zk, patterns...)
	for at, cause := range unreadable {
		return nil, fmt.Errorf("%s: %w", at, cause)
	}
	return found, err
}

// globReadable is like glob, but skips the znodes that cannot be read, and returns their errors by path.
func globReadable(ctx context.Context, zk *zookeeper.Client,
	patterns ...string) (found map[string][]byte, unreadable map[string]error, err error) {
	unreadable = map[string]error{}
	var all []string
	for _, pattern := range patterns {
		parts := strings.Split(pattern, "/*")
		paths := parts[:1]
		for _, suffix := range parts[1:] {
			reads, err := zk.ChildrenMany(ctx, paths, false)
			if err != nil {
				return nil, nil, err
			}
			var below []string
			for i, read := range reads {
				if read.Err != nil && !errors.Is(read.Err, jute.ErrNoNode) {
					unreadable[paths[i]] = read.Err
				}
				for _, child := range read.Children {
					below = append(below, paths[i]+"/"+child+suffix)
				}
			}
			paths = below
		}
		all = append(all, paths...)
	}

	reads, err := zk.GetMany(ctx, all, false)
	found = map[string][]byte{}
	for i, read := range reads {
		if read.Err == nil {
			found[all[i]] = read.Data
		} else if !errors.Is(read.Err, jute.ErrNoNode) {
			unreadable[all[i]] = read.Err
		}
	}
	return found, unreadable, err
}

// readMetadata fills the next snapshot with the configs, ACLs, mirror links and topics. offsets has the group
// offsets by topic name.
func (r *round) readMetadata(ctx context.Context, offsets map[string][]groupOffset) (err error) {
	zk := r.o.ZooKeeper
	if err := zk.Barrier(ctx); err != nil {
		return err
	}

	r.next.Defaults, r.next.Entities = topicDefaults(r.o.Config.Load()), map[string]map[string]string{}
	kinds := []znode.EntityType{
		znode.UserEntity, znode.ClientEntity, znode.IPEntity, znode.GroupEntity, znode.BrokerEntity,
	}
	for _, kind := range kinds {
		entries, err := dynconfig.NewStore(zk).Configs(ctx, kind)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if ofOneBroker := kind == znode.BrokerEntity && !e.Entity.Default; !ofOneBroker && len(e.Props) > 0 {
				r.next.Entities[e.Entity.EntityPath()] = e.Props
			}
		}
	}

	literal, prefixed := znode.ACLTypePath("*", znode.Literal), znode.ACLTypePath("*", znode.Prefixed)
	if r.next.ACLs, err = glob(ctx, zk, literal+"/*", prefixed+"/*"); err != nil {
		return err
	}

	if r.next.Links, err = r.o.Mirrors.Export(); err != nil {
		r.problemf("cannot read the mirror links: %v", err)
		r.next.Links, r.next.MetadataAt = r.last.Links, r.last.MetadataAt
	}
	return r.readTopics(ctx, offsets)
}

// readTopics fills the next snapshot's topics from ZooKeeper. Their partitions start with the last snapshot's copies,
// which the uploads then extend, unless the topic is new or was excluded.
func (r *round) readTopics(ctx context.Context, offsets map[string][]groupOffset) error {
	znodes, err := glob(ctx, r.o.ZooKeeper, znode.PausedTopics+"/*",
		znode.ConfigPath(znode.TopicEntity)+"/*", znode.DeleteTopics+"/*", znode.Topics+"/*")
	if err != nil {
		return err
	}

	unreadable := map[string]bool{}
	for at, data := range znodes {
		name := path.Base(at)
		_, deleting := znodes[znode.DeleteTopicPath(name)]
		// The coordinators' topics are left out: groups are saved by their offsets instead.
		if at != znode.TopicPath(name) || deleting || topicname.IsInternal(name) {
			continue
		}
		if r.o.excludes(name) {
			r.next.Excluded = append(r.next.Excluded, name)
			continue
		}

		stored, err := znode.DecodeTopic(data)
		if err == nil && stored.ID.IsZero() {
			err = errors.New("it has no topic id, which needs inter.broker.protocol.version 2.8 or later")
		}
		configs, configErr := znode.DecodeConfig(znodes[znode.TopicConfig(name).Path()])
		filling, ends := r.o.Mirrors.Copied(name)
		if paused := znodes[znode.PausedTopics+"/"+name]; paused != nil && len(configs) > 0 && (filling || ends != nil) {
			configErr = errors.Join(configErr, unpause(configs, paused))
		}
		if err := errors.Join(err, configErr); err != nil {
			r.problemf("topic %s: %v", name, err)
			unreadable[name], r.next.MetadataAt = true, r.last.MetadataAt
			continue
		}

		first := stored.Partitions[0]
		t := &topic{Name: name, Configs: configs, Offsets: offsets[name], Filling: filling}
		t.TopicOrigin = r.originOf(name, stored.ID)
		t.Replicas = len(first.Replicas) - len(first.Removing)
		if _, wasExcluded := slices.BinarySearch(r.last.Excluded, name); wasExcluded {
			t.Partitions = make([]partition, len(stored.Partitions)) // its earlier copy may be expiring
		} else if previous := r.last.Topics[stored.ID.String()]; previous != nil {
			t.Partitions = slices.Clone(previous.Partitions)
		}
		for len(t.Partitions) < len(stored.Partitions) {
			t.Partitions = append(t.Partitions, partition{CompleteAt: r.last.MetadataAt}) // it did not exist then
		}
		r.next.Topics[stored.ID.String()] = t
	}

	slices.Sort(r.next.Excluded)

	// A topic that is missing from this snapshot keeps its copy. It counts as deleted only if it was not merely
	// unreadable (invariant 4).
	for id, previous := range r.last.Topics {
		if r.next.Topics[id] == nil {
			t := *previous
			t.Partitions = slices.Clone(t.Partitions)
			t.Cut = nil
			if !t.deleted() && !unreadable[t.Name] {
				t.DeletedAt = r.next.Time
			}
			r.next.Topics[id] = &t
		}
	}
	return nil
}
