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

// configure applies what has changed at the source, so an override made here lasts until then.
func (r *runner) configure(ctx context.Context, name string, t state.TopicNode, wanted map[string]string) error {
	if maps.Equal(t.Configs, wanted) {
		return nil
	}
	b := r.s.o.Broker
	err := b.ZooKeeper.UpdateConfig(ctx, znode.TopicConfig(name), func(c dynconfig.Config) (map[string]string, error) {
		kept := func(key string) bool { return t.KeepsHistory() && slices.Contains(state.CleanupKeys, key) }
		for key := range t.Configs {
			if _, stays := wanted[key]; !stays && !kept(key) {
				delete(c.Props, key)
			}
		}
		for key, value := range wanted {
			old, copied := t.Configs[key]
			if (!copied || old != value) && !kept(key) {
				c.Props[key] = value
			}
		}
		if t.KeepsHistory() {
			here, _ := b.Config.Load().Topic(c.Props) // usable despite an error
			source, _ := b.Config.Load().Topic(wanted)
			maps.Copy(c.Props, plan.RaisedCleanup(here, source))
		}
		return c.Props, c.Malformed
	})
	if err != nil {
		return err
	}
	return r.s.store.update(ctx, func(next *state.Tree) error {
		if now := next.Topics[name]; now.ID == t.ID && now.KeepsHistory() == t.KeepsHistory() {
			now.Configs = wanted
			next.Topics[name] = now
		}
		return nil
	})
}
