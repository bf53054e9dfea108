package plan

import (
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
)

// The topic configs that are copied. The others concern placement, throttles or tiering.
var (
	// EffectiveKeys are copied even if they are the source's defaults, which may differ from ours.
	EffectiveKeys = config.TopicKeys(func(d *config.Definition) bool { return d.Copy == config.CopyEffective })
	// OverrideKeys are copied only if the topic sets them.
	OverrideKeys = config.TopicKeys(func(d *config.Definition) bool { return d.Copy == config.CopyOverride })
)

// UsableConfigs returns a source's configs without the values that this cluster rejects, and the
// reason if there are any. If one of those concerns cleanup, what it governs is turned off.
func UsableConfigs(c *config.Broker, source map[string]string) (map[string]string, error) {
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

// raisedCleanup returns the overrides with which a topic keeps records for at least as long as its source
// does, and as it does now. It turns compaction off if the source does not compact, and never turns it on.
func raisedCleanup(here, source *config.Topic) map[string]string {
	const unlimited = -1
	raised := map[string]string{}
	raise := func(key string, from, to int64) {
		if from >= 0 && (to < 0 || to > from) {
			raised[key] = strconv.FormatInt(to, 10)
		}
	}
	stopsCompacting := here.Compact && !source.Compact
	if stopsCompacting {
		raised["cleanup.policy"] = "delete"
	}
	switch {
	case stopsCompacting && !here.Delete: // its retention has had no effect so far
		raise("retention.ms", here.RetentionMs, unlimited)
		raise("retention.bytes", here.RetentionBytes, unlimited)
	case source.Delete:
		raise("retention.ms", here.RetentionMs, source.RetentionMs)
		raise("retention.bytes", here.RetentionBytes, source.RetentionBytes)
	case here.Delete:
		raise("retention.ms", here.RetentionMs, unlimited)
		raise("retention.bytes", here.RetentionBytes, unlimited)
	}
	raise("delete.retention.ms", here.DeleteRetentionMs, source.DeleteRetentionMs)
	raise("min.compaction.lag.ms", here.MinCompactionLagMs, source.MinCompactionLagMs)
	raise("max.compaction.lag.ms", here.MaxCompactionLagMs, source.MaxCompactionLagMs)
	return raised
}

// EffectiveConfigs returns the configs of a topic with these overrides, including the defaults, in one
// spelling so that they can be compared. It leaves out those without a value.
func EffectiveConfigs(c *config.Broker, overrides map[string]string) map[string]string {
	values := map[string]string{}
	for _, entry := range c.DescribeTopic(overrides, nil) {
		if entry.Value != nil {
			values[entry.Name] = *entry.Value
		}
	}
	return values
}

// InheritConfigs returns the history with which a link takes a topic over. own is from this cluster's last
// link, and source from the source's link from here; either may be zero. here has the effective configs.
func InheritConfigs(own, source state.ConfigHistory, here map[string]string) state.ConfigHistory {
	if own.SourceBegan == source.Began {
		// The source has not copied the topic since this cluster last followed it. So this is the
		// end of a drill, and the source's configs replace the drill's.
		return own
	}
	next := state.ConfigHistory{SourceBegan: source.Began, Written: map[string]string{}, Outdated: map[string]string{}}
	next.Pins = own.Pins
	next.Unpinned = own.Unpinned
	next.SourcePins = source.Pins

	maps.Copy(next.Written, own.Written)
	for key, value := range source.Written {
		if here[key] == value {
			next.Written[key] = value // the source has had it, so any other value there is newer
		} else {
			next.Outdated[key] = value
		}
	}
	return next
}

// DecideConfigs returns a topic's next overrides and history, given its present overrides and the source's
// configs in wanted. It applies what has changed at the source since t.Configs, so an override made here lasts
// until the source changes that key. It skips the values in t.Outdated. While the topic keeps its history, its
// cleanup configs change only so as to keep more records, and a new cleanup.policy at the source may then
// raise the retention too.
func DecideConfigs(c *config.Broker, t state.TopicNode, overrides, wanted map[string]string) (map[string]string, state.ConfigHistory) {
	before := EffectiveConfigs(c, overrides)
	source := EffectiveConfigs(c, wanted)
	history := t.ConfigHistory
	history.Outdated = maps.Clone(t.Outdated)
	maps.DeleteFunc(history.Outdated, func(key, value string) bool { return source[key] != value })
	changed := func(key string) bool {
		old, copied := t.Configs[key]
		_, outdated := history.Outdated[key]
		return !outdated && (!copied || old != wanted[key])
	}
	onlyRises := func(key string) bool { return t.KeepsHistory() && slices.Contains(state.CleanupKeys, key) }

	next := map[string]string{}
	maps.Copy(next, overrides)
	for key := range t.Configs {
		if _, stays := wanted[key]; !stays && !onlyRises(key) {
			delete(next, key)
		}
	}
	for key, value := range wanted {
		if changed(key) && !onlyRises(key) {
			next[key] = value
		}
	}
	if t.KeepsHistory() {
		// Where the source has nothing new, the local value stands in for it, and so raises nothing.
		floor := map[string]string{}
		for _, key := range state.CleanupKeys {
			floor[key] = before[key]
			if changed(key) {
				floor[key] = source[key]
			}
		}
		maps.Copy(next, RaisedOverrides(c, next, floor))
	}
	if !t.WasTakenOver() { // its Configs say what the link has written
		return next, history
	}
	after := EffectiveConfigs(c, next)
	history.Written = map[string]string{}
	for key, value := range after {
		_, copied := wanted[key]
		written, recorded := t.Written[key] // also one that the source has removed since
		if value != before[key] || (copied && value == source[key]) || (recorded && value == written) {
			history.Written[key] = value
		}
	}
	return next, history
}

// RaisedOverrides returns the overrides that a topic needs in order to keep every record that its source keeps.
func RaisedOverrides(c *config.Broker, here, source map[string]string) map[string]string {
	local, _ := c.Topic(here) // both are usable despite an error
	remote, _ := c.Topic(source)
	return raisedCleanup(local, remote)
}
