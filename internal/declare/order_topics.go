package declare

import (
	"maps"
	"math"
	"slices"
	"strings"

	"barnabas/internal/config"
)

const uncleanElection = "unclean.leader.election.enable"

// protection is a topic property that decides which records stay, and that a topic can inherit.
type protection struct {
	key       string
	brokerKey string
	// policy is the cleanup policy under which the property has an effect, or "" for any.
	policy string
}

// recordBounds are the properties of which a lower value keeps fewer records.
var recordBounds = config.TopicKeys((*config.Definition).BoundsRecords)

var protections = listProtections()

func listProtections() (list []protection) {
	policies := map[config.Cleanup]string{config.Retention: "delete", config.Compaction: "compact"}
	for _, d := range config.TopicDefinitions() {
		if d.BoundsRecords() {
			list = append(list, protection{d.Name, d.BrokerKey, policies[d.Governs]})
		}
	}
	return append(list, protection{uncleanElection, uncleanElection, ""}, protection{minISR, minISR, ""})
}

// strength is higher for settings that keep more.
func (p protection) strength(policy, value string) int64 {
	switch {
	case !strings.Contains(policy, p.policy):
		return math.MaxInt64
	case p.key == uncleanElection && strings.EqualFold(value, "true"):
		return 0
	}
	return limit(value, 0)
}

// transition has the values that a topic's property takes while both the topic and the defaults change.
type transition struct {
	before       string
	onlyDefaults string // the defaults have changed, and the topic not yet
	onlyTopic    string // the reverse
	after        string
}

// orderTopicConfigs configures a topic before the cluster if the new defaults would otherwise
// delete records that the topic is to keep.
func (p *planner) orderTopicConfigs() {
	index := slices.IndexFunc(p.Steps, func(step Step) bool { return step.Action == SetDefaults })
	if index < 0 {
		return
	}
	defaults := p.Steps[index]
	setsMinISREarly := map[string]bool{}
	for i, step := range p.Steps {
		if step.Action != ConfigureTopic {
			continue
		}
		ifDefaultsFirst, ifTopicFirst := p.weakened(step, defaults)
		switch {
		case ifDefaultsFirst == "":
		case ifTopicFirst == "":
			p.Steps[i].phase = configsBeforeDefaults
			setsMinISREarly[step.Name] = step.changes(minISR)
		default:
			p.faults.Addf(step.at, "topic %s: no safe order: its %s could lose records if the cluster's defaults change first, "+
				"and its %s if the topic does; give the topic its own value of each and of %s, and prune those in a later run",
				step.Name, ifDefaultsFirst, ifTopicFirst, cleanupPolicy)
		}
	}
	for i, step := range p.Steps {
		if step.Action == AddReplicas && (defaults.changes(minISR) || setsMinISREarly[step.Name]) {
			p.Steps[i].phase = replicasBeforeDefaults
		}
	}
}

func (s Step) changes(key string) bool {
	_, isSet := s.set[key]
	return isSet || slices.Contains(s.unset, key)
}

// weakened returns, for each order of two steps, a property that would keep less between them than
// both before and after. It is "" for an order that is safe.
func (p *planner) weakened(topic, defaults Step) (ifDefaultsFirst, ifTopicFirst string) {
	policies := p.transitions(topic, defaults, cleanupPolicy, "log."+cleanupPolicy, []string{"delete", "compact"})
	for _, property := range protections {
		values := p.transitions(topic, defaults, property.key, property.brokerKey, []string{"0", "-1"})
		for _, policy := range policies {
			for _, value := range values {
				least := min(property.strength(policy.before, value.before), property.strength(policy.after, value.after))
				if property.strength(policy.onlyDefaults, value.onlyDefaults) < least {
					ifDefaultsFirst = property.key
				}
				if property.strength(policy.onlyTopic, value.onlyTopic) < least {
					ifTopicFirst = property.key
				}
			}
		}
	}
	return ifDefaultsFirst, ifTopicFirst
}

// transitions returns those that are possible for a property. A topic's own value hides the one in
// the brokers' files, which may then be either of the extremes.
func (p *planner) transitions(topic, defaults Step, key, brokerKey string, extremes []string) (possible []transition) {
	current := p.state.topics[topic.Name]
	newOwn := map[string]string{}
	maps.Copy(newOwn, current.own)
	maps.Copy(newOwn, topic.set.Values())
	for _, removed := range topic.unset {
		delete(newOwn, removed)
	}
	inherited := extremes
	if _, isOwn := current.own[key]; !isOwn {
		inherited = []string{current.effective[key]}
	}
	for _, fromFiles := range inherited {
		oldDefault := valueOr(p.state.defaults, brokerKey, fromFiles)
		newDefault := valueOr(defaults.set.Values(), brokerKey, oldDefault)
		possible = append(possible, transition{
			before:       valueOr(current.own, key, oldDefault),
			onlyDefaults: valueOr(current.own, key, newDefault),
			onlyTopic:    valueOr(newOwn, key, oldDefault),
			after:        valueOr(newOwn, key, newDefault),
		})
	}
	return possible
}

func valueOr(values map[string]string, key, fallback string) string {
	if value, isSet := values[key]; isSet {
		return value
	}
	return fallback
}
