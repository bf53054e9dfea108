package declare

import (
	"maps"
	"net/netip"
	"slices"

	"barnabas/internal/declare/spec"
	"barnabas/internal/security/acl"
)

// orderLogins ends an old password before its user gains a right, and lets a new one begin only
// after its user has lost the rights that it is to lose.
func (p *planner) orderLogins() {
	changesACL := func(step Step) bool { return step.Action == AddACL || step.Action == RemoveACL }
	endsPassword := func(step Step) bool { return step.Action == ChangePassword || step.Action == RemoveLogin }
	if !slices.ContainsFunc(p.Steps, changesACL) || !slices.ContainsFunc(p.Steps, endsPassword) {
		return
	}

	change := newACLChange(p.state, p.Steps)
	var creations []Step
	for i, step := range p.Steps {
		if !endsPassword(step) {
			continue
		}
		gains, loses := change.effectOn("User:" + step.Name)
		if !gains {
			continue
		}

		p.Steps[i].phase = loginsBeforeACLs
		switch {
		case step.Action == RemoveLogin:
		case p.policy.Caller == Caller{step.Name, step.mechanism}:
			p.faults.Addf(step.at, "user %s: no safe order: its old password must end before it gains rights, "+
				"but this command logs in with it; change the password and the ACLs in separate runs", step.Name)
		case loses:
			// Neither password may work while the user has both its old and its new rights.
			p.Steps[i].Action = RemoveLogin
			step.Action = CreateLogin
			step.phase = newLogins
			step.revokes = false
			creations = append(creations, step)
		}
	}

	p.Steps = append(p.Steps, creations...)
}

// aclChange compares what the brokers permit before and after a plan.
type aclChange struct {
	// before and after have a policy for each value that allow.everyone.if.no.acl.found may have.
	before, after []*acl.Policy
	// resources has one of each set of resources that the ACLs treat alike.
	resources map[resource]bool
	// hosts has the addresses that the ACLs name, by principal.
	hosts map[string][]string
}

type resource struct {
	kind acl.ResourceType
	name string
}

func newACLChange(current *state, steps []Step) *aclChange {
	c := &aclChange{resources: map[resource]bool{}, hosts: map[string][]string{}}
	for binding := range current.acls {
		c.include(binding)
	}
	final := map[spec.Binding]bool{}
	maps.Copy(final, current.acls)
	for _, step := range steps {
		switch step.Action {
		case AddACL:
			final[step.binding] = true
			c.include(step.binding)
		case RemoveACL:
			delete(final, step.binding)
		}
	}
	for _, allowEveryone := range slices.Compact([]bool{false, current.mayAllowEveryone}) {
		c.before = append(c.before, policyOf(current.acls, allowEveryone))
		c.after = append(c.after, policyOf(final, allowEveryone))
	}
	return c
}

// include adds a resource and an address to which an ACL applies.
func (c *aclChange) include(b spec.Binding) {
	pattern := patternOf(b)
	if !pattern.Concrete() {
		return
	}
	name := b.Name
	if pattern.Resource == acl.Cluster {
		name = acl.ClusterName
	} else if pattern.Type == acl.Prefixed || name == acl.Wildcard {
		name += "\x00" // no narrower pattern matches this
	}
	c.resources[resource{pattern.Resource, name}] = true
	address, err := netip.ParseAddr(b.Host)
	if err == nil && !slices.Contains(c.hosts[b.Principal], address.String()) {
		c.hosts[b.Principal] = append(c.hosts[b.Principal], address.String())
	}
}

// effectOn reports whether a principal gains any right, and whether it loses any.
func (c *aclChange) effectOn(principal string) (gains, loses bool) {
	for _, host := range slices.Concat([]string{acl.Wildcard}, c.hosts[principal], c.hosts[acl.AnyUser]) {
		subject := acl.Subject{Principal: principal, Host: host}
		for r := range c.resources {
			for i := range c.before {
				before := c.before[i].Permitted(subject, r.kind, r.name)
				after := c.after[i].Permitted(subject, r.kind, r.name)
				gains = gains || after&^before != 0
				loses = loses || before&^after != 0
			}
		}
	}
	return gains, loses
}

func patternOf(b spec.Binding) acl.Pattern {
	return acl.Pattern{Resource: acl.ResourceType(b.Resource), Type: acl.PatternType(b.Pattern), Name: b.Name}
}

func policyOf(bindings map[spec.Binding]bool, allowEveryone bool) *acl.Policy {
	lists := map[acl.Pattern]acl.List{}
	for b := range bindings {
		pattern := patternOf(b)
		entry := acl.Entry{
			Principal:  b.Principal,
			Host:       b.Host,
			Operation:  acl.Operation(b.Operation),
			Permission: acl.Permission(b.Permission),
		}
		if pattern.Concrete() && entry.Concrete() { // another broker may know more kinds
			lists[pattern] = acl.List{Entries: append(lists[pattern].Entries, entry)}
		}
	}
	return acl.NewPolicy(nil, allowEveryone).With(lists)
}
