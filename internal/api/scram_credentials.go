package api

import (
	"context"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
	"barnabas/internal/zk/znode"
)

func scramByNumber(n int8) *security.SCRAM {
	for _, m := range security.SCRAMs {
		if m.Number == n {
			return m
		}
	}
	return nil
}

// userConfig is the config of a user, where the credentials are.
func (b *Broker) userConfig(ctx context.Context, user string) (map[string]string, error) {
	return b.Configs.Read(ctx, znode.UserConfig(znode.EntityName{Name: user}))
}

// preloadUserConfigs returns a context with which userConfig needs no round trip for these users.
func (b *Broker) preloadUserConfigs(ctx context.Context, users []string) context.Context {
	lookups := make([]dynconfig.Lookup, len(users))
	for i, user := range users {
		lookups[i] = dynconfig.DataOf(znode.UserConfig(znode.EntityName{Name: user}).Path())
	}
	return b.ZooKeeper.Preload(ctx, lookups)
}

// scramUsers returns the users that have nodes, in order. The default user has
// no credentials.
func (b *Broker) scramUsers(ctx context.Context) ([]string, error) {
	entries, err := b.ZooKeeper.Configs(ctx, znode.UserEntity)
	if err != nil {
		return nil, err
	}
	var users []string
	for _, entry := range entries {
		// A longer name fits into no response, and into no login.
		if e := entry.Entity; !e.Default && !e.HasClient && len(e.Name) <= wire.MaxString {
			users = append(users, e.Name)
		}
	}
	slices.Sort(users)
	return users, nil
}

var errEmptyUser = reject(wire.UnacceptableCredential, "Username must not be empty")
