package plan

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/config"
)

// Translated is TranslateConfigs, except that it keeps the configs of schema validation if the source is Barnabas.
// Confluent's have the same names, but refer to a registry that need not be this cluster's.
func (s SourceConfigs) Translated() (configs map[string]string, notes []string) {
	if !s.FromBarnabas {
		return TranslateConfigs(s.Values)
	}

	others := maps.Clone(s.Values)
	maps.DeleteFunc(others, func(key, _ string) bool { return config.IsSchemaKey(key) })
	configs, notes = TranslateConfigs(others)
	for key, value := range s.Values {
		if config.IsSchemaKey(key) {
			configs[key] = value
		}
	}
	return configs, notes
}

// WithoutNewValidation returns the wanted configs for a cluster of which some brokers may not validate schemas,
// with a note for each that it leaves out. copied are those of the last sync. They stay, or the restart of a
// broker would turn validation off; status reports a Kafka broker.
func WithoutNewValidation(wanted, copied map[string]string, brokers []int32) (configs map[string]string, notes []string) {
	if len(brokers) == 0 || config.AsksForValidation(copied) {
		return wanted, nil
	}

	configs = maps.Clone(wanted)
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		if config.IsSchemaKey(key) {
			delete(configs, key)
			notes = append(notes, fmt.Sprintf("%s is not copied, since brokers %v are not known to run Barnabas", key, brokers))
		}
	}
	return configs, notes
}
