package plan

import (
	"maps"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
)

// pinnedTopic is a topic in one of two clusters.
type pinnedTopic struct {
	broker    *config.Broker
	overrides map[string]string
	node      state.TopicNode
}

func (p *pinnedTopic) describe() SourceConfigs {
	described := SourceConfigs{Values: maps.Clone(p.overrides)}
	for _, key := range EffectiveKeys {
		if _, set := p.overrides[key]; !set {
			described.Values[key] = EffectiveConfigs(p.broker, nil)[key]
			described.Inherited = append(described.Inherited, key)
		}
	}
	return described
}

func (p *pinnedTopic) sync(source *pinnedTopic) {
	wanted := source.describe()
	p.overrides, p.node.ConfigHistory = FollowConfigs(p.broker, p.node, p.overrides, wanted)
	p.node.Configs = wanted.Values
	p.node.Overridden = wanted.Overridden()
}

func (p *pinnedTopic) follow(source *pinnedTopic) {
	history := InheritConfigs(p.node.ConfigHistory, source.node.ConfigHistory, EffectiveConfigs(p.broker, p.overrides))
	history.Began = max(p.node.Began, source.node.Began) + 1
	p.node = state.TopicNode{ConfigHistory: history}
	p.sync(source)
}

func (p *pinnedTopic) finish() {
	p.node = p.node.Finish()
	p.overrides, p.node.ConfigHistory = Unpin(p.node, p.overrides, []map[string]string{EffectiveConfigs(p.broker, nil)})
}

func TestAWritableTopicKeepsOnlyThePinsThatMatter(t *testing.T) {
	type configs = map[string]string
	asDefault := configs{"retention.ms": "604800000", "max.message.bytes": "1048588"}
	for _, c := range []struct {
		name             string
		standbyDefaults  configs
		first, later     configs // the primary's overrides
		onStandby        configs // set while it follows
		standby, primary configs // wanted
	}{
		{name: "equal defaults"},
		{name: "overrides that equal the defaults", first: asDefault, later: asDefault, standby: asDefault, primary: asDefault},
		{name: "such overrides are added", later: asDefault, standby: asDefault, primary: asDefault},
		{name: "such overrides are removed", first: asDefault},
		{name: "other defaults", standbyDefaults: configs{"log.retention.ms": "5", "message.max.bytes": "5"}, standby: asDefault},
		{
			name: "a pin is raised", onStandby: configs{"retention.ms": "-1"},
			standby: configs{"retention.ms": "-1"}, primary: configs{"retention.ms": "-1"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			newTopic := func(defaults configs) *pinnedTopic {
				broker, err := config.NewBroker(defaults)
				if err != nil {
					t.Fatal(err)
				}
				return &pinnedTopic{broker: broker, overrides: configs{}}
			}
			primary := newTopic(nil)
			standby := newTopic(c.standbyDefaults)
			standby.node.Created = 1
			for _, overrides := range []configs{c.first, c.later} {
				clear(primary.overrides)
				maps.Copy(primary.overrides, overrides)
				standby.sync(primary)
			}
			maps.Copy(standby.overrides, c.onStandby)

			for round := range 2 {
				standby.finish() // a drill
				standby.follow(primary)
				if len(standby.overrides) != len(EffectiveKeys) {
					t.Errorf("round %d: the following standby has %v, want all of %v", round, standby.overrides, EffectiveKeys)
				}

				standby.finish()
				if !maps.Equal(standby.overrides, c.standby) {
					t.Errorf("round %d: the standby has %v, want %v", round, standby.overrides, c.standby)
				}

				primary.follow(standby)
				primary.finish()
				if !maps.Equal(primary.overrides, c.primary) {
					t.Errorf("round %d: the primary has %v, want %v", round, primary.overrides, c.primary)
				}
				standby.follow(primary)
			}
		})
	}
}
