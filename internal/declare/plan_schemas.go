package declare

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/declare/spec"
)

const noChecks = "NONE"

func (p *planner) planSchemas(s *spec.Spec) {
	first, last := p.planSettings(s.RegistrySettings)
	p.Steps = append(p.Steps, first...)
	levels := p.planLevels(s)
	for _, schema := range s.Schemas {
		// A version that was added to an existing subject would become its latest, and so undo a change.
		isChange := p.policy.CreateOnly && p.state.subjects[schema.Subject]
		if p.state.versions[schema] > 0 || isChange {
			continue
		}
		step := Step{Action: RegisterSchema, Name: schema.Subject, Detail: schema.Format.Title(), at: schema.At, schema: schema}
		if !schema.Unchecked || levels[schema.Subject] == noChecks {
			p.Steps = append(p.Steps, step)
			continue
		}
		suspend := levelStep(spec.Level{Subject: schema.Subject, Level: noChecks, At: schema.At})
		resume := levelStep(spec.Level{Subject: schema.Subject, Level: levels[schema.Subject], At: schema.At})
		p.Steps = append(p.Steps, suspend, step, resume)
	}
	p.Steps = append(p.Steps, last...)

	if p.policy.CreateOnly {
		return
	}
	for _, reverted := range revertedSchemas(s.Schemas, p.state) {
		p.notef("the files end with version %d of subject %s, whose latest stays version %d",
			p.state.versions[reverted], reverted.Subject, p.state.latest[reverted.Subject])
	}
}

// declaredLevels takes a subject that has an unchecked version and no level to inherit one.
// Otherwise a run that was interrupted at that version would leave its checks off for good.
func declaredLevels(s *spec.Spec) []spec.Level {
	levels := slices.Clone(s.Levels)
	for _, schema := range s.Schemas {
		isOwn := func(level spec.Level) bool { return level.Subject == schema.Subject }
		if schema.Unchecked && !slices.ContainsFunc(levels, isOwn) {
			levels = append(levels, spec.Level{Subject: schema.Subject, At: schema.At})
		}
	}
	return levels
}

// planLevels returns the levels that its steps leave, by subject.
func (p *planner) planLevels(s *spec.Spec) map[string]string {
	levels := map[string]string{}
	maps.Copy(levels, p.state.levels)
	for _, level := range declaredLevels(s) {
		current := p.state.levels[level.Subject]
		if current == level.Level || (p.policy.CreateOnly && p.state.hasInRegistry(level.Subject, current)) {
			continue
		}
		levels[level.Subject] = level.Level
		p.Steps = append(p.Steps, levelStep(level))
	}
	return levels
}

func levelStep(level spec.Level) Step {
	name := cmp.Or(level.Subject, "the registry")
	return Step{Action: SetLevel, Name: name, Detail: cmp.Or(level.Level, "inherited"), at: level.At, level: level}
}

// lastSchemas returns the last version that the files give each subject.
func lastSchemas(schemas []*spec.Schema) map[string]*spec.Schema {
	last := map[string]*spec.Schema{}
	for _, schema := range schemas {
		last[schema.Subject] = schema
	}
	return last
}

// revertedSchemas returns those with which a file went back to an earlier version, which a registry cannot do.
func revertedSchemas(schemas []*spec.Schema, current *state) (reverted []*spec.Schema) {
	last := lastSchemas(schemas)
	for _, subject := range slices.Sorted(maps.Keys(last)) {
		if version := current.versions[last[subject]]; version > 0 && version < current.latest[subject] {
			reverted = append(reverted, last[subject])
		}
	}
	return reverted
}
