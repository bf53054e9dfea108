package ui

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/topics"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var validationKeys = []string{config.ValidateKeysKey, config.ValidateValuesKey, config.ValidationLevelKey, config.ValidationActionKey}

// validation is what a topic asks of produced records.
type validation struct {
	Keys   bool   `json:"keys"`
	Values bool   `json:"values"`
	Level  string `json:"level"`
	Action string `json:"action"`
}

// parseValidation returns nil for a topic that validates nothing. A broker that has validation off hides the values.
func parseValidation(values map[string]string) *validation {
	if !config.AsksForValidation(values) {
		return nil
	}

	return &validation{
		Keys:   values[config.ValidateKeysKey] == "true",
		Values: values[config.ValidateValuesKey] == "true",
		Level:  cmp.Or(values[config.ValidationLevelKey], config.LevelID),
		Action: cmp.Or(values[config.ValidationActionKey], "reject"),
	}
}

// unsetValidationConfigs returns the settings of schema validation that a topic's rows lack. Brokers
// describe those only once they are set, because Kafka does not have them.
func (r *request) unsetValidationConfigs(described []configRow) (rows []configRow) {
	r, cancel := r.detail()
	defer cancel()
	meta, err := r.brokerMetadata()
	if err != nil || r.software(meta.ControllerID) != "Barnabas" {
		return nil
	}

	prerequisite := r.commandToEnableValidation(meta.ControllerID)
	for _, d := range config.TopicDefinitions() {
		isDescribed := slices.ContainsFunc(described, func(row configRow) bool { return row.Name == d.Name })
		if config.IsSchemaKey(d.Name) && !isDescribed {
			rows = append(rows, configRow{
				Name: d.Name, Value: &d.Default, Source: kmsg.ConfigSourceDefaultConfig.String(),
				Documentation: &d.Doc, Prerequisite: prerequisite,
			})
		}
	}
	return rows
}

// commandToEnableValidation returns "" unless a broker says that it has schema validation off. If it
// cannot be asked, its rejection of a change names the same command.
func (r *request) commandToEnableValidation(broker int32) string {
	if !r.may(acl.DescribeConfigs) {
		return ""
	}
	query := configs.Query{Keys: []string{config.SchemaValidationKey}}
	described := configs.DescribeMany(r.ctx, r.kafka, configs.Brokers(broker), query)[0]
	if described.Err != nil || described.Values()[config.SchemaValidationKey] == "true" {
		return ""
	}
	return strings.ReplaceAll(config.EnableSchemaValidation, "--bootstrap-server HOST:PORT", r.connection().Options())
}

// takesPlainJSON reports whether a topic would reject a key or a value that has a schema id.
func (r *request) takesPlainJSON(t topicMetadata, side string) bool {
	row := &topicRow{Name: *t.Topic, meta: t}
	r.addRetention(row)

	v := row.Validation
	return v != nil && v.Level == config.LevelJSON && (side == "key" && v.Keys || side == "value" && v.Values)
}

// schemaWarnings returns sentences for the message of a change, if a topic now validates by a schema that is missing or unusable.
func (r *request) schemaWarnings(topic string, change topics.ConfigChange) (text string) {
	if !change.AffectsValidation() {
		return ""
	}

	// A broker that does not have the change yet will do, since the check applies it.
	r, cancel := r.detail()
	defer cancel()
	change.Current = topics.ConfigsOf(topics.KnownConfigs(r.ctx, r.anyBroker(), []string{topic})[topic])

	warnings, err := topics.SchemaCheck{Registry: r.ownRegistry}.Warnings(r.ctx, topic, change)
	if err != nil {
		warnings = append(warnings, "the topic's schemas could not be checked: "+err.Error())
	}
	for _, warning := range warnings {
		text += " Warning: " + warning
	}
	return text
}
