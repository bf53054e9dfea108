package declare

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkUnnamedMembers establishes invariant 8. ofUnnamed has the sorted ACLs of the principals that no file names.
// An ACL does not say who added it, so it may be a former member's, which must go, or another's grant, which must stay.
func (p *planner) checkUnnamedMembers(team spec.Team, ofUnnamed []spec.Binding) {
	prefixes := slices.Clone(team.Prefixes)
	for _, old := range p.teams.before.Teams() {
		if old.Name == team.Name {
			prefixes = append(prefixes, old.Prefixes...)
		}
	}

	held := map[string][]spec.Binding{}
	for _, binding := range ofUnnamed {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return isOfRole(binding, prefix) }) {
			held[binding.Principal] = append(held[binding.Principal], binding)
		}
	}

	for _, principal := range slices.Sorted(maps.Keys(held)) {
		finding := fmt.Sprintf("%s has rights of a member of team %s, and no file names it", principal, team.Name)
		if !p.policy.Prune {
			p.notef("%s", finding)
			continue
		}
		p.faults.Addf(team.At, "%s; to keep them, declare all of its ACLs, and to remove them, run:\n  %s",
			finding, strings.Join(removalCommands(held[principal]), "\n  "))
	}
}

// isOfRole reports whether a team with this prefix can have given a member the ACL.
func isOfRole(b spec.Binding, prefix string) bool {
	if !strings.HasPrefix(strings.TrimPrefix(b.Name, config.DeadLetterPrefix), prefix) {
		return false
	}
	if strings.HasPrefix(b.Name, prefix) && b == spec.StreamsBinding(b.Principal, strings.TrimSuffix(b.Name, "-")) {
		return true
	}
	return slices.ContainsFunc(spec.Roles, func(role spec.Role) bool {
		return slices.Contains(role.Bindings(b.Principal, prefix), b)
	})
}

// removalCommands returns a command for each resource among one principal's sorted ACLs of roles.
func removalCommands(held []spec.Binding) (commands []string) {
	for len(held) > 0 {
		first := held[0]
		var operations []string
		for len(held) > 0 && held[0].Resource == first.Resource && held[0].Name == first.Name {
			operations = append(operations, acl.Operation(held[0].Operation).String())
			held = held[1:]
		}
		commands = append(commands, removalCommand(first, strings.Join(operations, ",")))
	}
	return commands
}

func removalCommand(b spec.Binding, operations string) string {
	selection := []string{resourceOptions[b.Resource], b.Name, "--resource-pattern-type", "prefixed", "--operation", operations}
	command := slices.Concat([]string{"acls", "remove", "--yes"}, []string{"--allow-principal", b.Principal}, selection)
	return problem.Remedy{Command: command}.CommandLine(problem.Connection{BootstrapServer: "HOST:PORT"})
}

var resourceOptions = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic:           "--topic",
	kmsg.ACLResourceTypeGroup:           "--group",
	kmsg.ACLResourceTypeTransactionalId: "--transactional-id",
}
