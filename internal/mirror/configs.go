package mirror

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/zk/znode"
)

// configure applies plan.FollowConfigs if the source's configs have changed.
func (r *runner) configure(ctx context.Context, name string, t state.TopicNode, wanted SourceConfigs) error {
	overridden := wanted.Overridden()
	if maps.Equal(t.Configs, wanted.Values) && slices.Equal(t.Overridden, overridden) {
		return nil
	}

	b := r.manager.o.Broker
	var history state.ConfigHistory
	err := b.ZooKeeper.UpdateConfig(ctx, znode.TopicConfig(name), func(c dynconfig.Config) (next map[string]string, _ error) {
		next, history = plan.FollowConfigs(b.Config.Load(), t, c.Props, wanted)
		return next, c.Malformed
	})
	if err != nil {
		return err
	}

	// A pin that is not recorded stays for good, so a command that stops waiting must not cancel this.
	ctx, cancel := context.WithTimeout(r.manager.ctx, peerTimeout)
	defer cancel()
	return r.manager.store.update(ctx, func(next *state.Tree) error {
		if now := next.Topics[name]; now.ID == t.ID && now.KeepsHistory() == t.KeepsHistory() {
			now.Configs = wanted.Values
			now.Overridden = overridden
			now.ConfigHistory = history
			next.Topics[name] = now
		}
		return nil
	})
}

// localConfigs returns the overrides of this cluster's topics or groups, by name.
func (m *Manager) localConfigs(ctx context.Context, of znode.EntityType) (map[string]map[string]string, error) {
	entries, err := m.o.Broker.ZooKeeper.Configs(ctx, of)
	configs := map[string]map[string]string{}
	for _, e := range entries {
		configs[e.Entity.Name] = e.Props
	}
	return configs, err
}
