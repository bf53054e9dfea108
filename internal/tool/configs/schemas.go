package configs

import (
	"context"
	"errors"
	"maps"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation/topics"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// WarnOfSchemas warns if a change makes a topic validate by a subject whose schema is missing or unusable.
// It rejects nothing, because a serializer may register the schema with its first record.
func WarnOfSchemas(c *cli.Call, k *kgo.Client, topic string, change topics.ConfigChange) {
	changed := slices.AppendSeq(slices.Clone(change.Remove), maps.Keys(change.Set))
	if c.Script || !slices.ContainsFunc(changed, config.IsSchemaKey) {
		return
	}
	rules := rulesAfter(change)
	if rules == nil {
		return
	}

	ctx, cancel := context.WithTimeout(c.Context, lookupTimeout)
	defer cancel()
	for _, subject := range catalog.TopicSubjects(topic, rules) {
		switch latest, err := latestSchema(ctx, c, k, subject); {
		case errors.Is(err, schema.ErrNotFound):
			c.Warnf("subject %s has no schema, so no record of topic %s passes validation until one is registered.", subject, topic)
		case err != nil:
			c.Warnf("the schema of subject %s could not be checked: %s", subject, cli.ErrorText(err))
		case rules.Level == config.LevelJSON && latest.Format() != schema.JSON:
			c.Warnf("subject %s has no JSON Schema, so no record of topic %s passes the level json.", subject, topic)
		case rules.Level != config.LevelID:
			if _, err := latest.Compile(); err != nil {
				c.Warnf("brokers cannot use the latest schema of subject %s, so topic %s cannot validate by it: %v", subject, topic, err)
			}
		}
	}
}

// rulesAfter returns what a topic validates after a change, or nil.
func rulesAfter(change topics.ConfigChange) *config.SchemaRules {
	overrides := map[string]string{}
	for _, current := range change.Current {
		if current.Value != nil && !slices.Contains(change.Remove, current.Key) {
			overrides[current.Key] = *current.Value
		}
	}
	maps.Copy(overrides, change.Set)
	maps.DeleteFunc(overrides, func(key, _ string) bool { return !config.IsSchemaKey(key) })

	broker, err := config.NewBroker(map[string]string{config.SchemaValidationKey: "true"})
	if err != nil {
		return nil
	}
	topic, _ := broker.Topic(overrides) // the brokers report an invalid value
	return topic.Schemas
}

// latestSchema asks the cluster's own registry, which is the one that brokers validate by.
func latestSchema(ctx context.Context, c *cli.Call, k *kgo.Client, subject string) (*schema.Schema, error) {
	props, err := cli.ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return nil, err
	}
	if props, err = cli.FindRegistry(ctx, k, props); err != nil {
		return nil, err
	}

	registry, err := cli.NewRegistry(props)
	if err != nil {
		return nil, err
	}
	if registry == nil {
		return nil, errors.New("no broker serves a schema registry")
	}
	return registry.Latest(ctx, subject)
}
