package registry

import (
	"context"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

func TestTheRulesOfHostedAndAbsentTopicsNeedNoZooKeeper(t *testing.T) {
	cluster := ownedTopic(t, map[string]string{}).cluster
	cluster.ZooKeeper.Close()
	hosted := map[string]*config.Topic{"plain": {}, "checked": {Schemas: &config.SchemaRules{Value: config.TopicName}}}
	cluster.HostedConfig = func(topic string) *config.Topic { return hosted[topic] }
	r := &Registry{store: &store{cluster: cluster}}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	rules, err := r.readTopicRules(ctx, []string{"plain", "checked", "absent"})
	if err != nil || len(rules) != 3 || rules["plain"] != nil || rules["checked"] == nil {
		t.Errorf("rules = %v, error = %v, want three entries, and rules only for checked", rules, err)
	}
	if rules, err := r.readTopicRules(ctx, []string{"plain", wire.SchemasTopic}); err == nil {
		t.Errorf("with a topic of other brokers: rules = %v, want an error", rules)
	}
}
