package config

import (
	"math"
	"slices"
)

// The topic settings that decide which records are deleted, besides
// cleanup.policy.
var (
	retentionKeys  = KeysGoverning(Retention)
	compactionKeys = KeysGoverning(Compaction)
)

// CleanupKeys returns the topic settings that decide which records are deleted.
func CleanupKeys() []string {
	return slices.Concat([]string{"cleanup.policy"}, retentionKeys, compactionKeys)
}

// cleanupUses reports whether a setting affects cleanup under t's policy.
func (t *Topic) cleanupUses(key string) bool {
	return key == "cleanup.policy" || t.Delete && slices.Contains(retentionKeys, key) || t.Compact && slices.Contains(compactionKeys, key)
}

// SuspendCleanup returns a copy of t under which no record is old enough for
// retention or compaction.
func (t *Topic) SuspendCleanup(reason string) *Topic {
	c := *t
	c.CleanupSuspended = reason
	c.RetentionMs, c.RetentionBytes = -1, -1
	c.MinCompactionLagMs, c.MaxCompactionLagMs = math.MaxInt64, math.MaxInt64
	return &c
}

// StoredTopic resolves overrides as found in ZooKeeper, where anyone may have
// written them. The Topic is always usable. Unknown keys are ignored. Invalid
// values are ignored and listed in the error. Cleanup is suspended if it depends
// on an invalid value, or inherits one of the doubtful settings from the broker.
func (b *Broker) StoredTopic(overrides map[string]string, doubtful []string) (*Topic, error) {
	t, err := b.Topic(overrides)
	all, _ := err.(Errors)
	invalid := problems{list: slices.DeleteFunc(all, func(e *Error) bool { return e.Kind == UnknownKey })}
	for _, e := range invalid.list {
		if t.cleanupUses(e.Key) {
			return t.SuspendCleanup(e.Text), invalid.err()
		}
	}
	for _, key := range doubtful {
		if _, overridden := overrides[key]; !overridden && t.cleanupUses(key) {
			return t.SuspendCleanup("the dynamic broker default for " + key + " is invalid or unreadable"), invalid.err()
		}
	}
	return t, invalid.err()
}

// UnappliedCleanupDefaults returns the [CleanupKeys] whose broker default is set
// in the stored dynamic properties but was left out of this snapshot.
func (b *Broker) UnappliedCleanupDefaults(perBroker, clusterWide map[string]string) []string {
	return slices.DeleteFunc(CleanupKeys(), func(key string) bool {
		for _, layer := range [][2]map[string]string{{perBroker, b.perBroker}, {clusterWide, b.clusterWide}} {
			for _, name := range defaultNames(key) {
				if _, stored := layer[0][name]; stored { // the first one takes precedence
					_, applied := layer[1][name]
					return applied
				}
			}
		}
		return true
	})
}

// IsCleanupDefault reports whether a broker property is the default of one of the
// [CleanupKeys].
func IsCleanupDefault(name string) bool {
	return slices.ContainsFunc(CleanupKeys(), func(key string) bool { return slices.Contains(defaultNames(key), name) })
}

// defaultNames returns the broker properties behind a topic setting, in order of
// precedence.
func defaultNames(key string) []string {
	name := topicTable.get(key).BrokerKey
	return append([]string{name}, brokerSynonyms(name)...)
}
