package mirror

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
	"barnabas/internal/zk/znode"
)

// usableConfigs returns a source's configs without the values that this cluster rejects, and the
// reason if there are any. If one of those concerns cleanup, what it governs is turned off.
func usableConfigs(c *config.Broker, source map[string]string) (map[string]string, error) {
	err := c.ValidateTopic(source)
	rejected, _ := err.(config.Errors)
	usable := c.StorableTopic(source)
	for _, e := range rejected {
		delete(usable, e.Key)
	}
	for _, e := range rejected {
		switch e.Key {
		case "cleanup.policy":
			usable[e.Key] = "delete" // unlike compact, it accepts records without a key
			usable["retention.ms"] = "-1"
			usable["retention.bytes"] = "-1"
		case "retention.ms", "retention.bytes":
			usable[e.Key] = "-1"
		case "delete.retention.ms", "max.compaction.lag.ms":
			usable[e.Key] = never
		case "min.compaction.lag.ms":
			usable[e.Key] = never
			usable["max.compaction.lag.ms"] = never
		}
	}
	return usable, err
}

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
			maps.Copy(c.Props, raisedCleanup(here, source))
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
