package plan

import (
	"maps"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
)

// A link copies EffectiveKeys as overrides even where the source's topic inherits them. Such an override
// is a pin. No operator has chosen it, so it is removed when the topic becomes writable, if that changes no value.

// SourceConfigs are the configs of a topic at a source.
type SourceConfigs struct {
	Values    map[string]string // the overrides that the topic should have here
	Inherited []string          // the keys whose values are defaults of the source's brokers
	// FromBarnabas says that the source is Barnabas. It is only set if Values has configs of schema validation.
	FromBarnabas bool
}

// Overridden returns the EffectiveKeys that the source's topic sets itself. They are stored in
// state.TopicNode.Overridden.
func (s SourceConfigs) Overridden() (keys []string) {
	for _, key := range EffectiveKeys {
		if _, set := s.Values[key]; set && !slices.Contains(s.Inherited, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Pins returns the values that the source's topic inherits from its brokers. They become the pins of a new
// copy.
func (s SourceConfigs) Pins() map[string]string {
	pins := maps.Clone(s.Values)
	maps.DeleteFunc(pins, func(key, _ string) bool { return !slices.Contains(s.Inherited, key) })
	return pins
}

// FollowConfigs is DecideConfigs, and also records which of the next overrides are pins. Before that, it pins
// the cleanup configs again that Unpin has removed, unless they have been set since.
func FollowConfigs(c *config.Broker, t state.TopicNode, overrides map[string]string, source SourceConfigs) (map[string]string, state.ConfigHistory) {
	before := map[string]string{}
	maps.Copy(before, overrides)
	pins := UnchangedPins(t, overrides)

	// A takeover only raises these, so it would leave a standby to its own defaults after a drill.
	for _, key := range t.Unpinned {
		if _, set := before[key]; !set && slices.Contains(state.CleanupKeys, key) {
			before[key] = EffectiveConfigs(c, overrides)[key]
			pins[key] = before[key]
		}
	}

	next, history := DecideConfigs(c, t, before, source.Values)
	history.SourcePins = equalEntries(t.SourcePins, source.Values)
	for _, key := range EffectiveKeys {
		_, pinnedAtSource := history.SourcePins[key]
		inherited := pinnedAtSource || slices.Contains(source.Inherited, key)
		written := next[key] != before[key]
		asAtSource := next[key] == source.Values[key]
		removedAtSource := slices.Contains(t.Overridden, key) && slices.Contains(source.Inherited, key)

		switch {
		case !asAtSource: // an operator's value, a retention beyond the source's, or an earlier pin
		case !inherited:
			delete(pins, key)
		case written, removedAtSource:
			pins[key] = next[key]
		}
	}

	history.Pins = equalEntries(pins, next)
	history.Unpinned = nil
	return next, history
}

// UnchangedPins returns the pins that a topic with these overrides still has.
func UnchangedPins(t state.TopicNode, overrides map[string]string) map[string]string {
	return equalEntries(t.Pins, overrides)
}

// Unpin returns a topic's overrides without the unchanged pins that equal the default of every broker, and
// its next history. defaults has the effective configs at each broker, and is empty unless all are known.
func Unpin(t state.TopicNode, overrides map[string]string, defaults []map[string]string) (map[string]string, state.ConfigHistory) {
	next := maps.Clone(overrides)
	for key, value := range UnchangedPins(t, overrides) {
		differs := func(broker map[string]string) bool { return broker[key] != value }
		if len(defaults) > 0 && !slices.ContainsFunc(defaults, differs) {
			delete(next, key)
		}
	}

	// An attempt that was interrupted may have removed some.
	history := t.ConfigHistory
	history.Pins = UnchangedPins(t, next)
	history.Unpinned = slices.Clone(t.Unpinned)
	for _, key := range slices.Sorted(maps.Keys(t.Pins)) {
		if _, stays := next[key]; !stays {
			history.Unpinned = append(history.Unpinned, key)
		}
	}
	return next, history
}

func equalEntries(a, b map[string]string) map[string]string {
	both := map[string]string{}
	for key, value := range a {
		if other, set := b[key]; set && other == value {
			both[key] = value
		}
	}
	return both
}
