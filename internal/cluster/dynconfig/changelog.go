package dynconfig

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

// logChange logs one line for each key that differs. The caller holds w.serial.
func (w *Watcher) logChange(e znode.ConfigEntity, old, now map[string]string) {
	if !w.opened {
		return
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		before, wasSet := old[key]
		after, isSet := now[key]
		if before != after || wasSet != isSet {
			w.o.Logger.Info("config changed", "entity", e.EntityPath(), "key", key,
				"old", loggedValue(e.Type, key, old), "new", loggedValue(e.Type, key, now))
		}
	}
}

// loggedValue hides every value that is not known to be public.
func loggedValue(t znode.EntityType, key string, props map[string]string) string {
	value, ok := props[key]
	if !ok {
		return "[unset]"
	}
	isPublic := func(d *config.Definition) bool { return d.Name == key && !d.Sensitive() }
	switch t {
	case znode.TopicEntity:
		ok = slices.ContainsFunc(config.TopicDefinitions(), isPublic)
	case znode.BrokerEntity:
		ok = slices.ContainsFunc(config.BrokerDefinitions(), isPublic) || config.TeamDefinition(key) != nil
	case znode.GroupEntity:
		ok = slices.ContainsFunc(config.GroupDefinitions(), isPublic)
	default: // quotas, as opposed to SCRAM credentials
		ok = strings.HasSuffix(key, "_rate") || key == "request_percentage"
	}
	if !ok {
		return "[hidden]"
	}
	return value
}
