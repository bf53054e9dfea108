package backup

import (
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// validationWarnings names the restored topics that lose their schema validation, and those that keep it
// although their schemas do not come along. Restored records are not validated, but the producers' next ones are.
func (r *restorer) validationWarnings(c *contents) (warnings []string) {
	hasSchemas := false
	for _, t := range c.Topics {
		hasSchemas = hasSchemas || t.Name == wire.SchemasTopic && (c.single || !t.deleted())
	}
	older, _ := r.o.BrokersBelow(wire.Level0_12)

	var lost, lacking []string
	for name, id := range c.ids {
		configs := c.Topics[id].Configs
		if !config.AsksForValidation(configs) {
			continue
		}

		// A topic's restore brings only the subjects that are named after it.
		byRecordName := configs[config.KeyStrategyKey] == string(config.RecordName) || configs[config.ValueStrategyKey] == string(config.RecordName)
		switch {
		case !r.willValidate(c) || len(older) > 0:
			lost = append(lost, name)
		case configs[config.ValidationActionKey] != "warn" && (!hasSchemas || c.single && byRecordName):
			lacking = append(lacking, name)
		}
	}

	warnings = appendNamed(warnings, "these topics lose their configs of schema validation, which need Barnabas and "+
		config.SchemaValidationKey+"=true on every broker", lost)
	return appendNamed(warnings, "these topics validate schemas that the restore does not bring, "+
		"so they reject new records until this cluster has those", lacking)
}

// willValidate reports whether schema validation is on, or a cluster's restore turns it on with the brokers' defaults.
func (r *restorer) willValidate(c *contents) bool {
	restored := c.Entities[znode.BrokerDefaultConfig().EntityPath()][config.SchemaValidationKey]
	return r.o.Config.Load().Bool(config.SchemaValidationKey) || !c.single && strings.EqualFold(restored, "true")
}
