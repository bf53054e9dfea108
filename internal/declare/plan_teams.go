package declare

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
)

// splitTeamKeys returns the keys of teams among the cluster's defaults, and the others.
func splitTeamKeys[M ~map[string]V, V any](defaults M) (ofTeams, others M) {
	ofTeams, others = M{}, M{}
	for key, value := range defaults {
		if team, _ := config.SplitTeamKey(key); team != "" {
			ofTeams[key] = value
		} else {
			others[key] = value
		}
	}
	return ofTeams, others
}

// planTeams has one step for all teams, so that a prefix can pass from one to another.
func (p *planner) planTeams(teams []spec.Team, declared spec.Config) {
	stored, _ := splitTeamKeys(p.state.defaults)
	exists, isDeclared := map[string]bool{}, map[string]bool{}
	step := Step{Action: SetTeams}
	for _, team := range slices.Backward(teams) {
		isDeclared[team.Name] = true
		step.at = team.At
	}

	// Only a team under the key teams is declared in full, and not one with a key under cluster.
	current := map[string]string{}
	for key, value := range stored {
		team, _ := config.SplitTeamKey(key)
		exists[team] = true
		if _, isSet := declared[key]; isSet || isDeclared[team] {
			current[key] = value
		}
	}

	step = p.compare(step, "the cluster", declared, current)
	if p.policy.CreateOnly {
		maps.DeleteFunc(step.set, func(key string, _ spec.Setting) bool {
			team, _ := config.SplitTeamKey(key)
			return exists[team]
		})
	}
	if len(teams) == 0 && len(step.set) > 0 {
		step.at = step.set[slices.Min(slices.Collect(maps.Keys(step.set)))].At
	}
	p.addChange(step, current)

	next := maps.Clone(stored)
	maps.Copy(next, step.set.Values())
	maps.DeleteFunc(next, func(key, _ string) bool { return slices.Contains(step.unset, key) })
	p.teams = teamChange{before: teamsOf(stored), after: teamsOf(next)}
}

// teamChange has a cluster's teams before and after a plan. They are known only if the plan needs them.
type teamChange struct{ before, after *config.Broker }

// teamsOf returns a configuration that has only some keys of teams. It has no team if they are invalid,
// which the brokers report.
func teamsOf(keys map[string]string) *config.Broker {
	if len(keys) == 0 {
		return withoutTeams()
	}

	withTeams, _ := withoutTeams().With(nil, keys)
	return cmp.Or(withTeams, withoutTeams())
}

var withoutTeams = sync.OnceValue(func() *config.Broker {
	empty, _ := config.NewBroker(nil) // the defaults are valid
	return empty
})

// affects reports whether the topic or group of a step gets other limits, or another team.
func (t teamChange) affects(step Step) bool {
	teamOf := (*config.Broker).TeamOf
	switch step.Action {
	case CreateTopic, ConfigureTopic, AddPartitions:
	case ConfigureGroup:
		teamOf = (*config.Broker).TeamOfGroup
	default:
		return false
	}

	before, after := teamOf(t.before, step.Name), teamOf(t.after, step.Name)
	return !reflect.DeepEqual(before, after)
}

// checkLeastReplicas covers the one limit that brokers cannot validate in advance.
func (p *planner) checkLeastReplicas(topic spec.Topic) {
	if team := p.teams.after.TeamOf(topic.Name); team != nil && int64(topic.Factor) < team.MinReplicas {
		p.faults.Addf(topic.At, "topic %s would break the limits of team %s: it needs at least %d replicas, not %d (min.replicas)",
			topic.Name, team.Name, team.MinReplicas, topic.Factor)
	}
}

// withDroppedPrefixes returns the teams with only the prefixes that they give up in this run.
func (p *planner) withDroppedPrefixes(teams []spec.Team) (dropped []spec.Team) {
	for _, team := range teams {
		isKept := func(prefix string) bool { return slices.Contains(team.Prefixes, prefix) }
		for _, old := range p.teams.before.Teams() {
			if old.Name == team.Name {
				dropped = append(dropped, spec.Team{Name: team.Name, At: team.At, Prefixes: slices.DeleteFunc(slices.Clone(old.Prefixes), isKept)})
			}
		}
	}
	return dropped
}

// formerMembers returns the ACLs of whoever has a whole role in a team. Other ACLs on its names stay,
// since another file may have granted them.
func (p *planner) formerMembers(teams []spec.Team) map[spec.Binding]spec.Position {
	// holders has the principals with an ACL on a name, so that each role is sought only among those.
	holders := map[string]map[string]bool{}
	for b := range p.state.acls {
		if holders[b.Name] == nil {
			holders[b.Name] = map[string]bool{}
		}
		holders[b.Name][b.Principal] = true
	}

	found := map[spec.Binding]spec.Position{}
	for _, team := range teams {
		for _, prefix := range team.Prefixes {
			for principal := range holders[prefix] {
				for _, binding := range p.wholeRoles(principal, prefix) {
					found[binding] = team.At
				}
			}
		}
	}
	return found
}

// rejectStranded is for the ACLs of roles on prefixes that teams give up. Teams change first, and after that a
// run finds those only if the files name their principal.
func (p *planner) rejectStranded(stranded map[spec.Binding]spec.Position, named map[string]spec.Position) {
	holders := map[string]spec.Position{}
	for b, at := range stranded {
		holders[b.Principal] = at
	}

	const format = "%s has a role on a prefix that this team gives up; %s"
	for _, principal := range slices.Sorted(maps.Keys(holders)) {
		if _, isNamed := named[principal]; !isNamed {
			p.faults.Addf(holders[principal], format, principal, "first remove that member with --prune, in a run that keeps the prefix")
		} else if !p.policy.Prune {
			p.faults.Addf(holders[principal], format, principal, "add --prune")
		}
	}
}

// dropsPrefix reports whether a team has a prefix among the cluster's defaults that the files do not give it.
func dropsPrefix(teams []spec.Team, defaults map[string]string) bool {
	stored, _ := splitTeamKeys(defaults)
	for _, old := range teamsOf(stored).Teams() {
		i := slices.IndexFunc(teams, func(team spec.Team) bool { return team.Name == old.Name })
		if i >= 0 && slices.ContainsFunc(old.Prefixes, func(prefix string) bool { return !slices.Contains(teams[i].Prefixes, prefix) }) {
			return true
		}
	}
	return false
}

// notesOnPartOfARole names an ACL that stays, if it may be what remains of a former member's role.
func notesOnPartOfARole(teams []spec.Team, b spec.Binding) (notes []string) {
	isOnPrefix := func(prefix string) bool { return isOfARole(b, prefix) }
	for _, team := range teams {
		if slices.ContainsFunc(team.Prefixes, isOnPrefix) {
			notes = append(notes, fmt.Sprintf("the ACL \"%s\" stays, since its principal has no whole role in team %s", b, team.Name))
		}
	}
	return notes
}

// wholeRoles returns the ACLs of the roles that a principal has in full for a prefix.
func (p *planner) wholeRoles(principal, prefix string) (held []spec.Binding) {
	for _, role := range spec.Roles {
		bindings := role.Bindings(principal, prefix)
		if slices.ContainsFunc(bindings, func(b spec.Binding) bool { return !p.state.acls[b] }) {
			continue
		}
		held = append(held, bindings...)
		if role.Name != spec.Applications {
			continue
		}

		// The files may have lost the id of its Streams application together with the member.
		for b := range p.state.acls {
			if b.Principal == principal && isOfStreams(b, prefix) {
				held = append(held, b)
			}
		}
	}
	return held
}

// isOfStreams reports whether an ACL is that of a Kafka Streams application whose id has a prefix.
func isOfStreams(b spec.Binding, prefix string) bool {
	return strings.HasPrefix(b.Name, prefix) && b == spec.StreamsBinding(b.Principal, strings.TrimSuffix(b.Name, "-"))
}

// noteUndeclaredTopics names the topics of the declared teams that no file has. It leaves out those
// that the brokers and Kafka Streams create.
func (p *planner) noteUndeclaredTopics(s *spec.Spec) {
	isDeclared := map[string]bool{}
	for _, topic := range s.Topics {
		isDeclared[topic.Name] = true
	}

	byTeam := map[string][]string{}
	for _, name := range p.state.topicNames {
		team := p.teams.after.TeamOf(name)
		if team != nil && !isDeclared[name] && !strings.HasPrefix(name, config.DeadLetterPrefix) {
			byTeam[team.Name] = append(byTeam[team.Name], name)
		}
	}

	for _, team := range s.Teams {
		names := slices.DeleteFunc(byTeam[team.Name], func(name string) bool {
			return slices.ContainsFunc(team.Streams, func(id string) bool { return strings.HasPrefix(name, id+"-") })
		})
		if len(names) > 0 {
			slices.Sort(names)
			p.notef("team %s has topics that no file declares: %s", team.Name, strings.Join(names, ", "))
		}
	}
}
