package declare

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation/topics"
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

// ConfigChange returns what a step of [CreateTopic] or [ConfigureTopic] does to the topic's configs.
func (s Step) ConfigChange() topics.ConfigChange {
	return topics.ConfigChange{Current: topics.ConfigsOf(s.before), Set: s.set.Values(), Remove: s.unset}
}
