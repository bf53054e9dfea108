package validation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/registry"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"
)

var schemaUnusable = problem.Define(problem.Definition{
	Code: "schema-unusable", Severity: problem.Degraded,
	Meaning: "A topic validates records by a schema that brokers cannot parse or compile. Its producers retry the records of that " +
		"schema until they time out. With `schema.validation.action=warn`, those are stored without a check, and this is only a warning.",
	Remedy:  "Register a corrected version of the subject. Or set `schema.validation.action=warn` on the topic until you have one.",
	Runbook: "docs/reference/validation.md#an-unusable-schema",
})

const (
	maxSightings = 1024
	// sightingMemory is how long a schema that is not a subject's latest is reported after its last record.
	sightingMemory = 5 * time.Minute
	// problemsWait is how long Problems waits for the slow gate.
	problemsWait = 200 * time.Millisecond
)

// unusableError is a stored schema that can give no verdict (invariant 9).
type unusableError struct {
	schema catalog.Found
	cause  error
}

// summary does not quote the schema.
func (e *unusableError) summary() string {
	v := e.schema.SubjectVersion()
	return fmt.Sprintf("version %d of subject %.300s cannot be used", v.Version, v.Subject)
}

func (e *unusableError) Error() string { return fmt.Sprintf("%s: %.600v", e.summary(), e.cause) }

// sightings has, by topic, the last unusable schema that a record has named. Nothing else shows that a topic
// uses an earlier version, or a subject that is named after a record.
type sightings struct {
	mu struct {
		sync.Mutex
		last map[string]sighting
	}
}

type sighting struct {
	unusable *unusableError
	revision registry.Revision
	at       time.Time
}

func (s *sightings) note(topic string, unusable *unusableError, revision registry.Revision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.last = withRoom(s.mu.last, maxSightings)
	s.mu.last[topic] = sighting{unusable, revision, time.Now()}
}

// recent returns nil after a change of the registry, which may have been the remedy. If it was not, the
// producer's next retry brings the sighting back.
func (s *sightings) recent(topic string, revision registry.Revision) *unusableError {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := s.mu.last[topic]; last.revision == revision && time.Since(last.at) < sightingMemory {
		return last.unusable
	}
	delete(s.mu.last, topic)
	return nil
}

// Problems reports the topics that validate by an unusable schema.
func (v *Validator) Problems(ctx context.Context, topics map[string]*config.SchemaRules) (problems []problem.Problem, err error) {
	deadline := time.Now().Add(problemsWait)
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		if err := ctx.Err(); err != nil {
			return problems, err
		}

		rules := topics[topic]
		if rules.Level == config.LevelID && rules.ByTopicName() {
			continue // it parses no schema
		}
		unusable := v.findUnusableLatest(topic, rules, deadline)
		if unusable == nil {
			unusable = v.sightings.recent(topic, v.registry.Revision())
		}
		if unusable != nil {
			problems = append(problems, problemOf(topic, rules, unusable))
		}
	}
	return problems, nil
}

// findUnusableLatest compiles the latest versions of a topic's own subjects, so that they are reported before the
// first record. If the slow gate is busy, it leaves a schema to a later call or to that record.
func (v *Validator) findUnusableLatest(topic string, rules *config.SchemaRules, deadline time.Time) *unusableError {
	if rules.Level == config.LevelID {
		return nil
	}

	for _, subject := range catalog.TopicSubjects(topic, rules) {
		var found catalog.Found
		v.registry.View(func(all *catalog.Catalog) { found, _ = all.FindLatest(subject) })
		if found.Format != schema.JSON {
			continue
		}

		parsed, known := v.parsed.get(found)
		if !known && time.Now().Before(deadline) {
			_ = v.slow.do(topic, deadline, func() error { // after errBusy, parsed has no flaw
				parsed = v.parsed.parse(v.registry, found)
				return nil
			})
		}
		if cause := parsed.flaw(true); cause != nil {
			return &unusableError{found, cause}
		}
	}
	return nil
}

func problemOf(topic string, rules *config.SchemaRules, unusable *unusableError) problem.Problem {
	remedy := problem.Remedy{Text: "Register a corrected version of the subject."}
	if rules.WarnOnly {
		p := schemaUnusable.New(problem.Topic(topic), fmt.Sprintf("topic %s stores records without a check, because %v", topic, unusable), remedy)
		p.Severity = problem.Warning // no client fails
		return p
	}

	remedy.Text += " Until then, the topic can store records without a check."
	remedy.Command = []string{"configs", "set", "--topic", topic, config.ValidationActionKey + "=warn"}
	return schemaUnusable.New(problem.Topic(topic), fmt.Sprintf("topic %s cannot take records, because %v", topic, unusable), remedy)
}
