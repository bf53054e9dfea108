package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation/configs"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AffectsValidation reports whether a change sets or removes a config of schema validation.
func (c ConfigChange) AffectsValidation() bool {
	changed := slices.AppendSeq(slices.Clone(c.Remove), maps.Keys(c.Set))
	return slices.ContainsFunc(changed, config.IsSchemaKey)
}

// SchemaCheck finds the subjects whose schema is missing or unusable. That is no reason to reject a change,
// because a serializer may register the schema with its first record.
type SchemaCheck struct {
	// Registry returns the cluster's own registry, which is the one that brokers validate by, or nil.
	Registry func() (*schema.Registry, error)
	// Planned are subjects that are about to get a schema.
	Planned []string
}

// Warnings is about the subjects by which a change makes a topic validate. An error may come with warnings.
func (s SchemaCheck) Warnings(ctx context.Context, topic string, change ConfigChange) (warnings []string, err error) {
	if !change.AffectsValidation() {
		return nil, nil
	}
	rules := change.RulesAfter()
	if rules == nil {
		return nil, nil
	}

	warnf := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	for _, subject := range catalog.TopicSubjects(topic, rules) {
		if slices.Contains(s.Planned, subject) {
			continue
		}

		switch latest, err := s.latest(ctx, subject); {
		case errors.Is(err, schema.ErrNotFound):
			warnf("subject %s has no schema, so no record of topic %s passes validation until one is registered.", subject, topic)
		case err != nil:
			return warnings, err
		case rules.Level == config.LevelJSON && latest.Format() != schema.JSON:
			warnf("subject %s has no JSON Schema, so no record of topic %s passes the level json.", subject, topic)
		case rules.Level != config.LevelID:
			if _, err := latest.Compile(); err != nil {
				warnf("brokers cannot use the latest schema of subject %s, so topic %s cannot validate by it: %v", subject, topic, err)
			}
			if err := latest.Ambiguity(); err != nil {
				warnf("in the latest schema of subject %s, by which topic %s validates, %v.", subject, topic, err)
			}
		}
	}
	return warnings, nil
}

func (s SchemaCheck) latest(ctx context.Context, subject string) (*schema.Schema, error) {
	registry, err := s.Registry()
	if err != nil {
		return nil, err
	}
	if registry == nil {
		return nil, errors.New("no broker serves a schema registry")
	}
	return registry.Latest(ctx, subject)
}

// SubjectDeletionWarning returns a warning if the topic that a subject is named after validates by it, or may. Otherwise it returns "".
func SubjectDeletionWarning(ctx context.Context, k kmsg.Requestor, subject string, isPermanent bool) string {
	topic := schema.TopicOfSubject(subject)
	if topic == subject {
		return ""
	}

	described := configs.DescribeMany(ctx, k, configs.Topics(topic), configs.Query{})[0]
	switch {
	case errors.Is(described.Err, kerr.UnknownTopicOrPartition), errors.Is(described.Err, kerr.InvalidTopicException):
		return ""
	case described.Err != nil:
		return fmt.Sprintf("the configs of topic %s cannot be read, so it is unknown whether it validates by this subject.", topic)
	}

	rules := ConfigChange{Current: ConfigsOf(described.Values())}.RulesAfter()
	if rules == nil || !slices.Contains(catalog.TopicSubjects(topic, rules), subject) {
		return ""
	}

	// A record with a schema id is checked by that version, which brokers find until it is deleted permanently.
	effect := "Records with the id of a soft-deleted version still pass."
	switch {
	case rules.Level == config.LevelJSON:
		effect = "Records must fit the latest version that is not deleted, and all fail validation once none is left."
	case isPermanent:
		effect = "Records with the id of a permanently deleted version fail validation."
	}
	return fmt.Sprintf("topic %s validates by this subject. %s", topic, effect)
}

// RulesAfter returns what a topic validates after the change, or nil.
func (c ConfigChange) RulesAfter() *config.SchemaRules {
	overrides := map[string]string{}
	for _, current := range c.Current {
		if current.Value != nil && !slices.Contains(c.Remove, current.Key) {
			overrides[current.Key] = *current.Value
		}
	}
	maps.Copy(overrides, c.Set)
	maps.DeleteFunc(overrides, func(key, _ string) bool { return !config.IsSchemaKey(key) })

	broker, err := config.NewBroker(map[string]string{config.SchemaValidationKey: "true"})
	if err != nil {
		return nil
	}
	topic, _ := broker.Topic(overrides) // the brokers report an invalid value
	return topic.Schemas
}

// ConfigsOf returns values in the form of [ConfigChange.Current], without synonyms.
func ConfigsOf(values map[string]string) (configs []kadm.Config) {
	for key, value := range values {
		configs = append(configs, kadm.Config{Key: key, Value: &value})
	}
	return configs
}
