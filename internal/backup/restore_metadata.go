package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
)

// restoreAccess adds the ACLs, users, quotas and cluster-wide configs. What the new cluster has set stays, such as
// the password of the operator who restores. Broker configs that control access are left out.
func (r *restorer) restoreAccess(ctx context.Context, s *snapshot) error {
	for at, data := range s.ACLs {
		if err := r.addACLs(ctx, at, data); err != nil {
			return fmt.Errorf("cannot restore %s: %w", at, err)
		}
	}
	for at, saved := range s.Entities {
		if err := r.addEntity(ctx, at, saved); err != nil {
			return fmt.Errorf("cannot restore the configs of %s: %w", at, err)
		}
	}
	return r.o.CatchUp(ctx)
}

// addEntity merges the saved configs of an entity, such as a user, into its current ones, which take precedence. at
// is the entity's path below /config.
func (r *restorer) addEntity(ctx context.Context, at string, saved map[string]string) error {
	entity, err := znode.ParseEntityPath(at)
	if err != nil {
		return err
	}

	merge := func(current dynconfig.Config) (map[string]string, error) {
		merged := maps.Clone(saved)
		if entity.Type == znode.BrokerEntity {
			brokers, err := r.o.CountBrokers(ctx)
			if err != nil {
				return nil, err
			}
			limitMinISR(merged, brokers)
			limitTeamReplicas(merged, brokers)
			maps.DeleteFunc(merged, func(key, _ string) bool { return r.o.Config.Load().ControlsAccess(key) })
		}

		// A user who has a password here must not get the old one back under another mechanism.
		isPassword := func(key string) bool { return strings.HasPrefix(key, "SCRAM-") }
		if slices.ContainsFunc(slices.Collect(maps.Keys(current.Props)), isPassword) {
			maps.DeleteFunc(merged, func(key, _ string) bool { return isPassword(key) })
		}

		maps.Copy(merged, current.Props)
		return merged, current.Malformed
	}

	// Skipping what is there lets a request that timed out get further when it is repeated.
	store := dynconfig.NewStore(r.o.ZooKeeper)
	current, err := store.Config(ctx, entity)
	if err != nil {
		return err
	}
	if merged, err := merge(current); err != nil || maps.Equal(merged, current.Props) {
		return err
	}
	return store.UpdateConfig(ctx, entity, merge)
}

// addACLs adds the saved ACLs of a resource to its current ones, and notifies the brokers, unless the znode already
// equals saved. It writes the znode directly, so that the ACLs are kept even without an authorizer.
func (r *restorer) addACLs(ctx context.Context, at string, saved []byte) error {
	resource, err := znode.ParseACLPath(at)
	if err != nil {
		return err
	}
	zk, changes := r.o.ZooKeeper, znode.ACLChangesPath(resource.Pattern)
	write := zookeeper.CreateOp(at, saved, zookeeper.Persistent)
	switch current, stat, err := zk.Get(ctx, at); {
	case errors.Is(err, jute.ErrNoNode):
		if err := zk.EnsurePaths(ctx, path.Dir(at), changes); err != nil {
			return err
		}
	case err != nil || slices.Equal(current, saved):
		return err
	default:
		entries, currentErr := znode.DecodeACLs(current)
		added, savedErr := znode.DecodeACLs(saved)
		if err := errors.Join(currentErr, savedErr); err != nil {
			return err
		}
		added = slices.DeleteFunc(added, func(e znode.ACLEntry) bool { return slices.Contains(entries, e) })
		write = zookeeper.SetOp(at, znode.EncodeACLs(append(entries, added...)), stat.Version)
	}
	_, err = zk.Multi(ctx, write, zookeeper.CreateOp(changes+"/"+znode.ACLChangePrefix,
		znode.EncodeACLChange(resource), zookeeper.PersistentSequential))
	return err
}

// activeGroups returns the sorted names of the restored groups that have members here. With an error, there may be more.
func (r *restorer) activeGroups(ctx context.Context, c *contents) (names []string, incomplete error) {
	restored := c.offsets()
	if len(restored) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, commandWait)
	defer cancel()
	listed, incomplete := grouplist.Settle(ctx, func() (kadm.ListedGroups, error) { return r.o.listGroups(ctx) })
	for _, g := range listed.Sorted() {
		if restored[listedGroup(g)] != nil && g.State != "Empty" {
			names = append(names, g.Group)
		}
	}
	return names, incomplete
}

// checkGroupsEmpty rejects a restore if a broker reports members in one of its groups, because such a group would get
// no offsets.
func (r *restorer) checkGroupsEmpty(ctx context.Context, c *contents) error {
	const text = "nothing was restored, because a group with members gets no offsets; " +
		"stop the members of these groups, and repeat the command"
	active, incomplete := r.activeGroups(ctx, c)
	if reasons := appendNamed(nil, text, active); len(reasons) > 0 {
		return errors.New(reasons[0])
	}
	if incomplete != nil {
		return fmt.Errorf("nothing was restored, because it is unknown whether its groups have members here (%v); "+
			"repeat the command once their coordinators respond", incomplete)
	}
	return nil
}

// restoreZooKeeperGroups writes the offsets of ZooKeeper's groups, which the link does not copy. It limits them to
// the ends of the restored partitions, and keeps offsets that already exist.
func (r *restorer) restoreZooKeeperGroups(ctx context.Context, c *contents) error {
	store := dynconfig.NewStore(r.o.ZooKeeper)
	for g, offsets := range c.offsets() {
		for _, o := range offsets {
			_, ends := r.o.Mirrors.Copied(o.Topic)
			if g.Kind != zooKeeperGroup || int(o.Partition) >= len(ends) {
				continue
			}
			data := znode.EncodeConsumerOffset(min(o.Offset, ends[o.Partition]))
			err := store.CreateRecursive(ctx, znode.ConsumerOffsetPath(g.Name, o.Topic, o.Partition), data)
			if err != nil && !errors.Is(err, jute.ErrNodeExists) {
				return err
			}
		}
	}
	return nil
}
