package ui

import (
	"cmp"

	"barnabas/internal/config"
	"barnabas/internal/operation/topics"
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
