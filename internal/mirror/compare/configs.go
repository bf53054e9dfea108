package compare

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// deliveryKeys are the group configs that decide which records a share group gets, and when.
var deliveryKeys = []string{"share.auto.offset.reset", "share.isolation.level", config.ShareDelayKey}

// ifUnwanted ends the text of a step that removes configs.
const ifUnwanted = " were removed at the source, or set only for a drill, remove them here:"

// topicConfigs compares the configs of the following topics. It works without the source, whose values are in
// the topics' znodes.
func (c *comparison) topicConfigs() {
	if err := c.Here.TopicConfigs.failure(); err != nil {
		c.add(state.Omission{Kind: state.OmittedTopic, Unknown: true, Reason: "their configs could not be compared: " + err.Error()})
		return
	}
	for _, name := range c.following {
		c.configsOf(name, c.State.Topics[name], c.Here.TopicConfigs.Value[name])
	}
}

// configsOf lists a topic whose configs here differ from the source's as last copied, or whose configs have
// not been read there. overrides are the topic's here. The entry has the effect KeepsLess if the topic might
// delete records that the source keeps.
func (c *comparison) configsOf(name string, t state.TopicNode, overrides map[string]string) {
	o := state.Omission{Kind: state.OmittedTopic, Name: name, Topics: []string{name}}
	if t.Configs == nil {
		o.Unknown = true
		o.Reason = "its configs have not been read at the source"
		c.add(o)
		return
	}
	if maps.Equal(t.Configs, overrides) { // the usual case needs no parsing
		return
	}

	here := plan.EffectiveConfigs(c.Broker, overrides)
	source := plan.EffectiveConfigs(c.Broker, t.Configs)
	var differing []string
	chosenHere := false
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		if here[key] == source[key] {
			continue
		}
		differing = append(differing, fmt.Sprintf("%s is %s here, and %s at the source", key, here[key], source[key]))
		_, outdated := t.Outdated[key]
		chosenHere = chosenHere || (outdated && slices.Contains(state.CleanupKeys, key))
	}

	// The link may have raised this value although the source's has not changed.
	bothUnlimited := here["retention.ms"] == "-1" && source["retention.ms"] == "-1"
	if t.KeepsHistory() && bothUnlimited && here["cleanup.policy"] != source["cleanup.policy"] {
		differing = append(differing, "retention.ms is -1 here, to keep what either policy would")
	}

	var onlyHere []string
	for _, key := range plan.OverrideKeys {
		// While no link ran, the source has removed this override, or a drill has set it. A link from here would copy it.
		_, atSource := t.Configs[key]
		_, setHere := overrides[key]
		if t.WasTakenOver() && setHere && !atSource && here[key] != source[key] {
			onlyHere = append(onlyHere, key)
			differing = append(differing, fmt.Sprintf("%s is %s here, and not set at the source", key, here[key]))
		}
	}

	if len(differing) == 0 {
		return
	}

	o.Reason = strings.Join(differing, "; ")
	if raised := plan.RaisedOverrides(c.Broker, overrides, t.Configs); len(raised) > 0 {
		o.Effect = state.KeepsLess
		if !chosenHere { // otherwise the step would undo the newer change
			o.Steps = []state.Step{step("raise-retention", name, "Unless "+name+" is meant to keep fewer records here than at the source:",
				"configs", "--alter", "--topic", name, "--add-config", configList(raised))}
		}
	}

	if len(onlyHere) > 0 {
		o.Steps = append(o.Steps, step("unconfigure-topic", name, "If these configs of topic "+name+ifUnwanted,
			"configs", "--alter", "--topic", name, "--delete-config", strings.Join(onlyHere, ",")))
	}
	c.add(o)
}

// groupConfigs lists the groups whose overrides differ, since no link copies them. A group that only this
// cluster has is compared only for a standby. If the source could not be read, it says so, and still compares
// the values that it has.
func (c *comparison) groupConfigs() {
	if err := cmp.Or(c.Source.GroupConfigs.failure(), c.Here.GroupConfigs.failure()); err != nil {
		reason := "they could not be compared, so a share group may start elsewhere in a partition that is new to it: " + err.Error()
		if errors.Is(err, wire.ClusterAuthorizationFailed) || errors.Is(err, wire.GroupAuthorizationFailed) {
			reason += "; the link's user needs DescribeConfigs on the source cluster and on its groups"
		}
		c.add(state.Omission{Kind: state.OmittedGroupConfig, Unknown: true, Reason: reason})
	}

	everRead := c.Source.GroupConfigs.Known || c.Source.GroupConfigs.Value != nil
	if !everRead || !c.Here.GroupConfigs.Known {
		return
	}

	compared := map[string]bool{}
	for name := range c.Source.GroupConfigs.Value {
		compared[name] = true
	}
	for _, g := range c.Source.Groups {
		compared[g.Name] = true
	}
	if c.Link.IsStandby() {
		for name := range c.Here.GroupConfigs.Value {
			compared[name] = true
		}
	}

	for name := range compared {
		here, source := c.Here.GroupConfigs.Value[name], c.Source.GroupConfigs.Value[name]
		if !maps.Equal(here, source) {
			c.configsOfGroup(name, here, source)
		}
	}
}

// configsOfGroup lists a group whose overrides differ in configs that Barnabas has, with the steps that make
// them equal. A difference in deliveryKeys makes the group inexact.
func (c *comparison) configsOfGroup(name string, here, source map[string]string) {
	// It has no Topics, since its offsets do not show which topics it has yet to begin.
	o := state.Omission{Kind: state.OmittedGroupConfig, Name: name}
	add := map[string]string{}
	var differing, remove []string
	for _, d := range config.GroupDefinitions() {
		local, setHere := here[d.Name]
		wanted, setThere := source[d.Name]
		switch {
		case local == wanted && setHere == setThere: // an empty dead-letter topic differs from none
			continue
		case d.Name == config.ShareDelayKey && cmp.Or(local, "0") == cmp.Or(wanted, "0"): // no broker has another default
			continue
		case setThere:
			add[d.Name] = wanted
		case setHere:
			remove = append(remove, d.Name)
		}
		differing = append(differing, fmt.Sprintf("%s is %s here, and %s at the source", d.Name, describeOverride(local, setHere), describeOverride(wanted, setThere)))
		if slices.Contains(deliveryKeys, d.Name) {
			o.Effect = state.InexactGroup
		}
	}

	if len(add) > 0 {
		o.Steps = append(o.Steps, step("configure-group", "", "Give group "+name+" the configs that it has at the source:",
			"configs", "--alter", "--group", name, "--add-config", configList(add)))
	}
	if len(remove) > 0 {
		o.Steps = append(o.Steps, step("unconfigure-group", "", "If these configs of group "+name+ifUnwanted,
			"configs", "--alter", "--group", name, "--delete-config", strings.Join(remove, ",")))
	}

	if len(differing) > 0 {
		o.Reason = strings.Join(differing, "; ")
		c.add(o)
	}
}

func describeOverride(value string, isSet bool) string {
	if !isSet {
		return "not set"
	}
	return cmp.Or(value, "empty")
}

// configList returns the argument of --add-config.
func configList(configs map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		value := configs[key]
		if strings.Contains(value, ",") {
			value = "[" + value + "]"
		}
		pairs = append(pairs, key+"="+value)
	}
	return strings.Join(pairs, ",")
}
