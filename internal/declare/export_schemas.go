package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation/topics"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/sr"
)

// history has the versions of a subject as a new registry would take them.
type history struct {
	schemas []*spec.Schema
	// numbers maps each version to the one that it gets there, where they have no gaps.
	numbers map[int]int
}

func (c Cluster) exportSchemas(ctx context.Context, s *spec.Spec) error {
	client, err := c.Registry(ctx)
	if errors.Is(err, ErrNoRegistry) {
		return nil
	}
	if err != nil {
		return err
	}

	subjects, err := client.Subjects(sr.WithParams(ctx, allContexts))
	if err != nil {
		return err
	}
	slices.Sort(subjects)

	levels, policies := map[string]string{}, map[string]string{}
	for _, subject := range append([]string{""}, subjects...) {
		level, err := levelOf(ctx, client, subject)
		if err != nil {
			return err
		}
		levels[subject] = level
		isDefault := subject == "" && level == sr.CompatBackward.String()
		if level != "" && !isDefault {
			s.Levels = append(s.Levels, spec.Level{Subject: subject, Level: level})
		}
		if policies[subject], err = exportSettings(ctx, client, s, subject); err != nil {
			return err
		}
	}

	histories := map[string]history{}
	for _, subject := range subjects {
		versions, err := client.Schemas(ctx, subject)
		if err != nil {
			return fmt.Errorf("subject %s: %w", subject, err)
		}
		histories[subject] = exportVersions(s, subject, versions)
	}
	renumberReferences(s, histories)

	for _, subject := range subjects {
		level, policy := levels[subject], policies[subject]
		if !strings.HasPrefix(subject, ":.") { // the registry's settings are those of the default context
			level, policy = cmp.Or(level, levels[""]), cmp.Or(policy, policies[""])
		}
		markUnchecked(s, histories[subject].schemas, cmp.Or(level, sr.CompatBackward.String()), cmp.Or(schema.Policy(policy), schema.Strict))
	}
	return nil
}

// exportVersions lists the versions that differ only in their metadata or rules once, since a file has neither.
func exportVersions(s *spec.Spec, subject string, versions []sr.SubjectSchema) history {
	h := history{numbers: map[int]int{}}
	for _, version := range versions {
		exported := &spec.Schema{Subject: subject, Format: schema.Format(version.Type.String()), Text: version.Schema.Schema}
		for _, r := range version.References {
			exported.References = append(exported.References, spec.Reference{Name: r.Name, Subject: r.Subject, Version: r.Version})
		}
		index := slices.IndexFunc(h.schemas, func(other *spec.Schema) bool {
			return other.Text == exported.Text && other.Format == exported.Format && slices.Equal(other.References, exported.References)
		})
		if index < 0 {
			index = len(h.schemas)
			h.schemas = append(h.schemas, exported)
		}
		h.numbers[version.Version] = index + 1
	}
	if slices.ContainsFunc(versions, func(v sr.SubjectSchema) bool { return v.SchemaMetadata != nil || v.SchemaRuleSet != nil }) {
		s.Notef("the metadata and rules of subject %s are left out; barnabas schemas copy keeps them", subject)
	}
	s.Schemas = append(s.Schemas, h.schemas...)
	return h
}

// renumberReferences makes each reference name the same schema in a new registry as it does here.
func renumberReferences(s *spec.Spec, histories map[string]history) {
	noted := map[string]bool{}
	for _, exported := range s.Schemas {
		for i, r := range exported.References {
			subject := exported.SubjectOf(r)
			number := histories[subject].numbers[r.Version]
			if number == 0 {
				s.Notef("subject %s refers to version %d of %s, which is deleted or may not be read", exported.Subject, r.Version, subject)
				continue
			}
			if number != r.Version && !noted[subject] {
				noted[subject] = true
				s.Notef("subject %s has gaps in its versions, so the references to it count those in the file; "+
					"barnabas schemas copy keeps the numbers", subject)
			}
			exported.References[i].Version = number
			exported.References[i].Declared = histories[subject].schemas[number-1]
		}
	}
}

// markUnchecked finds the versions that a registry would reject today. They were registered under
// older rules or another level, or after a version that has since been deleted.
func markUnchecked(s *spec.Spec, versions []*spec.Schema, level string, policy schema.Policy) {
	direction, transitive := strings.CutSuffix(level, "_TRANSITIVE")
	var earlier []*schema.Parsed
	for _, version := range versions {
		source, complete := version.Source()
		if !complete { // renumberReferences has said so
			return
		}
		parsed, err := schema.Parse(source)
		invalid := err != nil
		if invalid {
			parsed, err = schema.ParseStored(source)
		}
		if err != nil {
			s.Notef("a new registry may reject a version of subject %s, which barnabas schemas copy would keep: %v", version.Subject, err)
			return
		}
		invalid = invalid || parsed.Ambiguity() != nil && checksPayloadsBy(s.Topics, version, parsed)
		version.Unchecked = invalid || slices.ContainsFunc(earlier, func(old *schema.Parsed) bool { return breaks(policy, direction, parsed, old) })
		if !transitive {
			earlier = nil
		}
		earlier = append(earlier, parsed)
	}
}

// checksPayloadsBy reports whether one of the exported topics checks payloads by a version's subject.
func checksPayloadsBy(exported []spec.Topic, version *spec.Schema, parsed *schema.Parsed) bool {
	records := catalog.RecordNames(parsed, version.Format)
	return slices.ContainsFunc(exported, func(t spec.Topic) bool {
		rules := topics.ConfigChange{Set: t.Config.Values()}.RulesAfter()
		return catalog.ValidatesBy(t.Name, rules, version.Subject, records...) && rules.Level != config.LevelID
	})
}

func breaks(policy schema.Policy, direction string, next, old *schema.Parsed) bool {
	switch direction {
	case "BACKWARD":
		return len(policy.Incompatibilities(next, old)) > 0
	case "FORWARD":
		return len(policy.Incompatibilities(old, next)) > 0
	case "FULL":
		return breaks(policy, "BACKWARD", next, old) || breaks(policy, "FORWARD", next, old)
	}
	return false
}
