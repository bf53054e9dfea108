package plan

import (
	"strconv"

	"barnabas/internal/config"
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

// RaisedCleanup returns the overrides with which a topic keeps records for at least as long as its
// source does, and as it does now. It compacts only if both policies do.
func RaisedCleanup(here, source *config.Topic) map[string]string {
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
