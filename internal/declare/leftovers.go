package declare

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Brokers know no members, so a former one shows only in its ACLs: they are those of a role, and no file
// grants them. That is enough to fail a check. It is not enough to delete them, since another file may have granted them.

// Leftover is what a principal keeps of a team's role on one resource.
type Leftover struct {
	Principal  string
	Resource   kmsg.ACLResourceType
	Prefix     string
	Operations []string
}

// RemoveCommand returns the arguments of barnabas that remove the ACLs.
func (l Leftover) RemoveCommand() []string {
	resource := map[kmsg.ACLResourceType]string{
		kmsg.ACLResourceTypeTopic:           "--topic",
		kmsg.ACLResourceTypeGroup:           "--group",
		kmsg.ACLResourceTypeTransactionalId: "--transactional-id",
	}[l.Resource]

	command := []string{"acls", "--remove", "--force", "--allow-principal", l.Principal, resource, l.Prefix, "--resource-pattern-type", "prefixed"}
	for _, operation := range l.Operations {
		command = append(command, "--operation", operation)
	}
	return command
}

// findLeftovers sets Plan.Leftovers to the ACLs of roles that no file grants, and that no step removes.
func (p *planner) findLeftovers(s *spec.Spec) {
	isSettled := map[spec.Binding]bool{}
	for _, acl := range s.ACLs {
		isSettled[acl.Binding] = true
	}
	for _, step := range p.Steps {
		if step.Action == RemoveACL {
			isSettled[step.binding] = true
		}
	}

	prefixes := p.teamPrefixes()
	for _, b := range sortedBindings(p.state.acls) {
		if isSettled[b] || !slices.ContainsFunc(prefixes, func(prefix string) bool { return isOfARole(b, prefix) }) {
			continue
		}

		i := slices.IndexFunc(p.Leftovers, func(l Leftover) bool {
			return l.Principal == b.Principal && l.Resource == b.Resource && l.Prefix == b.Name
		})
		if i < 0 {
			i = len(p.Leftovers)
			p.Leftovers = append(p.Leftovers, Leftover{Principal: b.Principal, Resource: b.Resource, Prefix: b.Name})
		}
		p.Leftovers[i].Operations = append(p.Leftovers[i].Operations, strings.ReplaceAll(b.Operation.String(), "_", ""))
	}
	slices.SortStableFunc(p.Leftovers, func(a, b Leftover) int { return cmp.Compare(a.Principal, b.Principal) })
}

// teamPrefixes returns the prefixes of the declared teams, and of those that have left the files.
func (p *planner) teamPrefixes() (prefixes []string) {
	for _, team := range slices.Concat(p.teams.before.Teams(), p.teams.after.Teams()) {
		prefixes = append(prefixes, team.Prefixes...)
	}

	// Once a team's keys are deleted too, only a whole role still shows its prefix. Each has ACLs on the dead letters.
	for b := range p.state.acls {
		prefix, isOfLetters := strings.CutPrefix(b.Name, config.DeadLetterPrefix)
		if isOfLetters && !slices.Contains(prefixes, prefix) && len(p.wholeRoles(b.Principal, prefix)) > 0 {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// isOfARole reports whether a team with a prefix gives its members such an ACL.
func isOfARole(b spec.Binding, prefix string) bool {
	hasIt := func(role spec.Role) bool { return slices.Contains(role.Bindings(b.Principal, prefix), b) }
	isNamed := strings.TrimPrefix(b.Name, config.DeadLetterPrefix) == prefix
	return isNamed && slices.ContainsFunc(spec.Roles, hasIt) || isOfStreams(b, prefix)
}
