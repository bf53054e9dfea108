package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Apply stores the users, unless the cluster has had SCRAM users before, and reports whether
// it did. Nodes may call it concurrently.
func (c Credentials) Apply(ctx context.Context, zk *zookeeper.Client, log *slog.Logger) (stored bool, err error) {
	for {
		// An attempt whose response was lost has either created the record or changed nothing.
		err := zk.Retry(ctx, func() (err error) {
			stored, err = c.attempt(ctx, zk, log)
			return err
		})
		if errors.Is(err, jute.ErrNodeExists) || errors.Is(err, jute.ErrBadVersion) {
			continue // another node wrote first
		}
		if err != nil {
			return false, fmt.Errorf("creating the first SCRAM users: %w", err)
		}
		return stored, nil
	}
}

func (c Credentials) attempt(ctx context.Context, zk *zookeeper.Client, log *slog.Logger) (stored bool, err error) {
	store := dynconfig.NewStore(zk)
	_, applied, err := store.Exists(ctx, znode.BootstrapPath)
	if err != nil || applied {
		return false, err
	}

	usersPath := path.Dir(userEntity("any").Path())
	if err := zk.EnsurePaths(ctx, usersPath, znode.ConfigChanges); err != nil {
		return false, err
	}
	existing, err := store.Configs(ctx, userEntity("any").Type)
	if err != nil {
		return false, err
	}

	users := slices.Sorted(maps.Keys(c))
	ops := []zookeeper.Op{zookeeper.CreateOp(znode.BootstrapPath, nil, zookeeper.Persistent)}
	if slices.ContainsFunc(existing, hasCredential) {
		if _, err := zk.Multi(ctx, ops...); err != nil {
			return false, err
		}
		log.Warn("the first SCRAM users were not created, because the cluster has users already", "users", users)
		return false, nil
	}

	// The users are written in one transaction with the bootstrap znode. So they are created at most once, even if
	// several brokers start together.
	for _, user := range users {
		write, err := c.writeUser(ctx, store, user)
		if err != nil {
			return false, err
		}
		notice := znode.EncodeConfigChange(userEntity(user))
		notify := zookeeper.CreateOp(znode.ConfigChanges+"/"+znode.ConfigChangePrefix, notice, zookeeper.PersistentSequential)
		ops = append(ops, write, notify)
	}

	if _, err := zk.Multi(ctx, ops...); err != nil {
		return false, err
	}
	log.Info("created the first SCRAM users", "users", users)
	return true, nil
}

// writeUser returns the operation that stores a user's credentials beside any quotas.
func (c Credentials) writeUser(ctx context.Context, store dynconfig.Store, user string) (zookeeper.Op, error) {
	node := userEntity(user).Path()
	data, stat, err := store.Get(ctx, node)
	if errors.Is(err, jute.ErrNoNode) {
		return zookeeper.CreateOp(node, znode.EncodeConfig(c[user]), zookeeper.Persistent), nil
	}
	if err != nil {
		return zookeeper.Op{}, err
	}
	stored, err := znode.DecodeConfig(data)
	if err != nil {
		return zookeeper.Op{}, fmt.Errorf("%s: %w", node, err)
	}
	merged := maps.Clone(c[user])
	maps.Copy(merged, stored)
	return zookeeper.SetOp(node, znode.EncodeConfig(merged), stat.Version), nil
}

func userEntity(name string) znode.ConfigEntity {
	return znode.UserConfig(znode.EntityName{Name: name})
}

func hasCredential(e dynconfig.Entry) bool {
	for key := range e.Props {
		if strings.HasPrefix(key, "SCRAM-") {
			return true
		}
	}
	return false
}
