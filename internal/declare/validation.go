package declare

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// beforeValidationIsOn returns the steps as brokers can check them now. If the plan itself turns schema
// validation on, they would reject its topic configs as unknown, so those are checked only when they are set.
func beforeValidationIsOn(steps []Step) []Step {
	turnsOn := func(step Step) bool { return step.Action == SetDefaults && TurnsValidationOn(step.set) }
	if !slices.ContainsFunc(steps, turnsOn) {
		return steps
	}

	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].set = maps.Clone(steps[i].set)
		for key := range steps[i].set {
			if config.IsSchemaKey(key) {
				delete(steps[i].set, key)
			}
		}
	}
	return steps
}

// TurnsValidationOn reports whether the defaults of brokers let topics validate schemas.
func TurnsValidationOn(defaults spec.Config) bool {
	return strings.EqualFold(defaults.Values()[config.SchemaValidationKey], "true")
}

// ConfigChange returns what a step of [CreateTopic], [ConfigureTopic] or [SetDefaults] does to its owner's configs.
func (s Step) ConfigChange() topics.ConfigChange {
	return topics.ConfigChange{Current: topics.ConfigsOf(s.before), Set: s.set.Values(), Remove: s.unset}
}

// orderSchemas registers schemas before the plan changes what topics validate, since a topic rejects
// every record until its schema is there. A starting broker has no producers yet.
func (p *planner) orderSchemas() {
	changesValidation := func(step Step) bool { return TurnsValidationOn(step.set) || step.ConfigChange().AffectsValidation() }
	if p.policy.CreateOnly || !slices.ContainsFunc(p.Steps, changesValidation) {
		return
	}

	for i, step := range p.Steps {
		if step.phase == schemaChanges {
			p.Steps[i].phase = schemasBeforeValidation
		}
	}
}

// rulesOf returns what a topic validates before and after some steps. Each is nil for nothing, and for a
// topic that is not declared and whose configs the principal may not read.
func (c Cluster) rulesOf(ctx context.Context, topic string, steps []Step, current *state) (before, after *config.SchemaRules, _ error) {
	var own map[string]string
	if existing := current.topics[topic]; existing != nil {
		own = existing.own
	} else {
		described, err := c.describe(ctx, kmsg.ConfigResourceTypeTopic, []string{topic})
		if err != nil && !isDenied(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, nil, err
		}
		own = valuesFrom(described[topic], kmsg.ConfigSourceDynamicTopicConfig)
	}

	before = topics.ConfigChange{Set: own}.RulesAfter()
	for _, step := range steps {
		if step.Name == topic && (step.Action == CreateTopic || step.Action == ConfigureTopic) {
			return before, step.ConfigChange().RulesAfter(), nil
		}
	}
	return before, before, nil
}

// checkUsable rejects a new version that would stop a topic, because brokers cannot check payloads by it.
// The registry does that too, but only for a topic that validates already, and not in a dry run.
func (c Cluster) checkUsable(ctx context.Context, s *spec.Spec, steps []Step, current *state) (faults spec.Errors) {
	last := lastSchemas(s.Schemas)
	for _, step := range steps {
		if step.Action != RegisterSchema || step.schema.Unchecked {
			continue
		}
		records, flaw := compile(step.schema)
		if flaw == nil {
			continue
		}

		subject := step.schema.Subject
		for _, topic := range catalog.PossibleTopics(subject) {
			needsIt := func(rules *config.SchemaRules) bool {
				return catalog.ValidatesBy(topic, rules, subject, records...) && rules.Level != config.LevelID
			}
			// A topic that begins to validate can do without the earlier versions of an export.
			switch before, after, err := c.rulesOf(ctx, topic, steps, current); {
			case err != nil:
				faults.Addf(step.at, "subject %s: %w", subject, err)
			case needsIt(before), needsIt(after) && last[subject] == step.schema:
				faults.Addf(step.at, "subject %s: topic %s checks payloads by it, and brokers cannot use the schema for that: %v", subject, topic, flaw)
			}
		}
	}
	return faults
}

// compile finds no flaw in a schema that it cannot parse, which is left to checkSchemas.
func compile(declared *spec.Schema) (records []string, flaw error) {
	source, complete := declared.Source()
	if !complete {
		return nil, nil
	}
	parsed, err := schema.ParseStored(source)
	if err != nil {
		return nil, nil
	}

	_, flaw = parsed.Compile()
	return catalog.RecordNames(parsed, declared.Format), cmp.Or(flaw, parsed.Ambiguity())
}

// checkReverted rejects files that went back to an earlier schema, if a topic goes on checking its
// records by the latest. Elsewhere each record names its own version, and a note is enough.
func (c Cluster) checkReverted(ctx context.Context, s *spec.Spec, steps []Step, current *state) (faults spec.Errors) {
	for _, reverted := range revertedSchemas(s.Schemas, current) {
		subject, topic := reverted.Subject, schema.TopicOfSubject(reverted.Subject)
		if !topicname.IsLegal(topic) {
			continue
		}

		switch _, rules, err := c.rulesOf(ctx, topic, steps, current); {
		case err != nil:
			faults.Addf(reverted.At, "subject %s: %w", subject, err)
		case rules != nil && rules.Level == config.LevelJSON && slices.Contains(catalog.TopicSubjects(topic, rules), subject):
			faults.Addf(reverted.At, "topic %s validates by version %d of subject %s, but the files end with version %d. "+
				"To go back to it, delete each later version: barnabas schemas delete --subject %s --schema-version %[2]d --bootstrap-server HOST:PORT",
				topic, current.latest[subject], subject, current.versions[reverted], problem.Quote(subject))
		}
	}
	return faults
}
