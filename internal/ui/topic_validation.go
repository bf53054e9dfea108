package ui

import (
	"cmp"

	"barnabas/internal/config"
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
