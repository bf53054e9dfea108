package broker

import (
	"context"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/registry"
	"barnabas/internal/registry/validation"
	"barnabas/internal/sys/admission"
)

// newValidator runs on every broker, since any may lead a topic that validates schemas. It reads nothing yet.
func (b *Broker) newValidator(schemas *registry.Topic, decompressions *admission.Gate) *validation.Validator {
	b.schemaReader = registry.NewReader(schemas, b.registry != nil)
	b.onClose("schema validation", func() error { b.schemaReader.Close(); return nil })
	b.validator = validation.New(b.schemaReader, decompressions)
	return b.validator
}

// loadSchemas reads the registry's topic as soon as topics may validate, and not only for their first record.
// A producer with acks=0 would not retry that.
func (b *Broker) loadSchemas(context.Context) error {
	load := func(_, now *config.Broker) {
		if now.Bool(config.SchemaValidationKey) {
			b.schemaReader.Load()
		}
	}

	unsubscribe := b.config.Subscribe(load)
	b.onClose("loading schemas", func() error { unsubscribe(); return nil })
	load(nil, b.config.Load())

	b.ReportProblems("the schemas of validating topics", func(ctx context.Context) ([]problem.Problem, error) {
		return b.validator.Problems(ctx, b.validatingTopics())
	})
	return nil
}

// validatingTopics returns the rules of the topics that validate schemas and have a replica here.
func (b *Broker) validatingTopics() map[string]*config.SchemaRules {
	topics := map[string]*config.SchemaRules{}
	for _, name := range b.configs.TopicsWhere(config.AsksForValidation) {
		t := b.replicas.Topic([]byte(name))
		if t == nil {
			continue
		}
		if c := t.Config(); c != nil && c.Schemas != nil {
			topics[name] = c.Schemas
		}
	}
	return topics
}
