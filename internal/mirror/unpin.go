package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/zk/znode"
)

const (
	defaultsCommand = "mirror.defaults"
	// unpinnedAtOnce keeps a failover from waiting for one write to ZooKeeper after the other.
	unpinnedAtOnce = 64
)

// brokerDefaults is the response to defaultsCommand.
type brokerDefaults struct {
	Broker  int32
	Configs map[string]string
}

func (a *Agent) serveDefaults(context.Context, struct{}) ([]brokerDefaults, error) {
	b := a.o.Broker
	return []brokerDefaults{{b.ID, plan.EffectiveConfigs(b.Config.Load(), nil)}}, nil
}

// allDefaults returns the topic defaults of each live broker. It returns nil if one does not respond, or if a
// broker that has replicas is down, since that may return with a shorter retention in its file.
func (m *Manager) allDefaults(ctx context.Context) []map[string]string {
	responses, err := askAll[brokerDefaults](ctx, m, defaultsCommand, struct{}{})
	if err != nil {
		return nil
	}
	byBroker := map[int32]map[string]string{}
	for _, r := range responses {
		byBroker[r.Broker] = r.Configs
	}

	unknown := func(broker int32) bool { return byBroker[broker] == nil }
	for _, t := range m.o.Broker.Metadata.Topics() {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Replicas, unknown) {
				return nil
			}
		}
	}
	return slices.Collect(maps.Values(byBroker))
}

// unpinTopics applies plan.Unpin to topics that are about to become writable, and updates their nodes
// in the map (invariant 12). It owns its goroutines.
func (m *Manager) unpinTopics(ctx context.Context, topics map[string]state.TopicNode) {
	names := omit(slices.Sorted(maps.Keys(topics)), func(name string) bool { return len(topics[name].Pins) == 0 })
	if len(names) == 0 {
		return
	}

	defaults := m.allDefaults(ctx)
	for batch := range slices.Chunk(names, unpinnedAtOnce) {
		nodes := make([]state.TopicNode, len(batch))
		var writes sync.WaitGroup
		for i, name := range batch {
			writes.Go(func() { nodes[i] = m.unpin(ctx, name, topics[name], defaults) })
		}
		writes.Wait()

		for i, name := range batch {
			topics[name] = nodes[i]
		}
	}
}

var errNothingToUnpin = errors.New("no pin can be removed")

// unpin removes the unchanged pins of a topic that equal every broker's default, and returns its updated node. A
// failure must not stop a failover, so the pins then stay, and the report names them.
func (m *Manager) unpin(ctx context.Context, name string, t state.TopicNode, defaults []map[string]string) state.TopicNode {
	var history state.ConfigHistory
	err := m.o.Broker.ZooKeeper.UpdateConfig(ctx, znode.TopicConfig(name), func(c dynconfig.Config) (next map[string]string, _ error) {
		next, history = plan.Unpin(t, c.Props, defaults)
		if c.Malformed == nil && len(next) == len(c.Props) {
			return nil, errNothingToUnpin
		}
		return next, c.Malformed
	})

	if err == nil || errors.Is(err, errNothingToUnpin) {
		t.ConfigHistory = history
	} else if ctx.Err() == nil {
		m.log.Warn("failed to remove the overrides that a link has set", "topic", name, "err", err)
	}
	return t
}
