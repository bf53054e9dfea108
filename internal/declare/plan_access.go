package declare

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/declare/spec"
	aclops "barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// planQuotas takes a user for whom no file has a quota to be declared without limits.
func (p *planner) planQuotas(quotas []spec.Quota, users []spec.User) {
	declared := map[spec.Entity]bool{}
	for _, quota := range quotas {
		declared[quota.Entity] = true
		p.planQuota(quota)
	}
	for _, user := range users {
		entity := spec.Entity{User: user.Name}
		if !declared[entity] && user.Name != spec.Default {
			p.planQuota(spec.Quota{Entity: entity, At: user.At})
		}
	}
	if p.state.quotasHidden && p.policy.Prune {
		p.notef("the users' quotas were not pruned, which takes DescribeConfigs and AlterConfigs on the cluster")
	}
}

func (p *planner) planQuota(quota spec.Quota) {
	step := Step{Action: SetQuota, Name: quota.Entity.String(), at: quota.At, entity: quota.Entity}
	p.planProperties(step, "the quota of "+step.Name, quota.Limits, p.state.quotas[quota.Entity])
}

// planACLs also prunes the whole roles of the declared teams from principals that the files do not name.
func (p *planner) planACLs(acls []spec.ACL, users []spec.User, teams []spec.Team) {
	// named has the principals whose ACLs the files are taken to list in full.
	named := map[string]spec.Position{}
	for _, user := range users {
		named["User:"+user.Name] = user.At
	}

	declared := map[spec.Binding]bool{}
	var denials, ofAdmins, ofOthers []Step
	for _, acl := range acls {
		declared[acl.Binding] = true
		named[acl.Principal] = acl.At
		if p.state.acls[acl.Binding] {
			continue
		}
		step := Step{Action: AddACL, Detail: acl.String(), at: acl.At, binding: acl.Binding}
		switch {
		case acl.Permission == kmsg.ACLPermissionTypeDeny:
			denials = append(denials, step)
		case allowsManagingAccess(acl.Binding):
			ofAdmins = append(ofAdmins, step)
		default:
			ofOthers = append(ofOthers, step)
		}
	}

	if slices.ContainsFunc(denials, func(step Step) bool { return acl.IsGroup(step.binding.Principal) }) {
		p.notef("%s", acl.GroupDenyWarning)
	}
	if p.state.grantsToNobody {
		p.notef("%s", aclops.NoGroupsWarning)
	}

	// With allow.everyone.if.no.acl.found, the cluster's first ACL locks out all others. If this
	// client's own came in a later request, neither this run nor the next could add it. The cluster's
	// denials therefore share that request; brokers store the ACLs of one resource in one write.
	p.Steps = slices.Concat(p.Steps, denials, ofAdmins, ofOthers)

	if p.policy.CreateOnly {
		return
	}
	ofRoles, dropped := p.formerMembers(teams), p.withDroppedPrefixes(teams)
	stranded := p.formerMembers(dropped)
	maps.DeleteFunc(stranded, func(b spec.Binding, _ spec.Position) bool {
		_, isFoundLater := ofRoles[b]
		return isFoundLater || declared[b]
	})
	p.rejectStranded(stranded, named)

	for _, binding := range sortedBindings(p.state.acls) {
		at, isCovered := named[binding.Principal]
		if !isCovered {
			at, isCovered = ofRoles[binding]
		}
		_, isStranded := stranded[binding]
		switch {
		case !isCovered && isStranded: // rejected above
		case !isCovered:
			notes := notesOnPartOfARole(dropped, binding)
			p.onDropped = append(p.onDropped, notes...)
			if len(notes) == 0 && p.policy.Prune {
				notes = notesOnPartOfARole(teams, binding)
			}
			p.Notes = append(p.Notes, notes...)
		case declared[binding]:
		case p.policy.Prune:
			p.Steps = append(p.Steps, Step{Action: RemoveACL, Detail: binding.String(), at: at, binding: binding})
		default:
			p.notef("there is also the ACL \"%s\", which --prune removes", binding)
		}
	}
}

// allowsManagingAccess reports whether an ACL lets its principal change ACLs and users.
func allowsManagingAccess(b spec.Binding) bool {
	alters := b.Operation == kmsg.ACLOperationAlter || b.Operation == kmsg.ACLOperationAll
	return alters && b.Resource == kmsg.ACLResourceTypeCluster && b.Permission == kmsg.ACLPermissionTypeAllow
}

// protectCaller rejects the steps after which this client could neither finish the run nor undo it.
func (p *planner) protectCaller() {
	caller := p.policy.Caller
	if caller.User == "" {
		return
	}
	isOwnGrant := func(b spec.Binding) bool { return b.Principal == "User:"+caller.User && allowsManagingAccess(b) }
	grants := 0
	for binding := range p.state.acls {
		if isOwnGrant(binding) {
			grants++
		}
	}
	for _, step := range p.Steps {
		isOwnLogin := step.Name == caller.User && step.mechanism == caller.Mechanism
		switch {
		case step.Action == AddACL && isOwnGrant(step.binding):
			grants++
		case step.Action == RemoveACL && isOwnGrant(step.binding):
			grants--
			if grants == 0 { // a plan has its additions before its removals
				p.rejectLockout(step)
			}
		case step.Action == RemoveLogin && isOwnLogin:
			p.rejectLockout(step)
		case step.Action == ChangePassword && isOwnLogin:
			p.notef("this command logs in as %s, so its own settings need the new password afterwards; "+
				`that user's connections and delegation tokens remain until "barnabas users set-password" ends them`, caller.User)
		}
	}
}

func (p *planner) rejectLockout(step Step) {
	p.faults.Addf(step.at, "this command logs in as %s, so the step \"%s\" could lock it out; "+
		"keep that in the file, or log in as another administrator", p.policy.Caller.User, step)
}

func sortedBindings(set map[spec.Binding]bool) []spec.Binding {
	return slices.SortedFunc(maps.Keys(set), func(a, b spec.Binding) int {
		return cmp.Or(
			cmp.Compare(a.Principal, b.Principal),
			cmp.Compare(a.Resource, b.Resource),
			cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Pattern, b.Pattern),
			cmp.Compare(a.Permission, b.Permission),
			cmp.Compare(a.Host, b.Host),
			cmp.Compare(a.Operation, b.Operation),
		)
	})
}

func (p *planner) planUser(user spec.User) {
	current := p.state.credentials[user.Name]
	if p.policy.CreateOnly && len(current) > 0 {
		return
	}
	if user.Password == "" && len(user.Mechanisms) > 0 {
		if !p.checkExists(user, current) {
			return
		}
	} else {
		p.planPassword(user, current)
	}
	for i, mechanism := range slices.Sorted(maps.Keys(current)) {
		switch {
		case slices.Contains(user.Mechanisms, mechanism):
		case p.policy.Prune:
			p.addLoginStep(RemoveLogin, user, mechanism)
			p.Steps[len(p.Steps)-1].revokes = len(user.Mechanisms) == 0 && i == len(current)-1
		default:
			p.notef("user %s also has a credential for %s, which --prune removes", user.Name, mechanism)
		}
	}
}

// checkExists is for a user without a declared password, and reports whether it has one of the declared
// credentials. Otherwise pruning the others would leave it none.
func (p *planner) checkExists(user spec.User, current map[string]Login) bool {
	for _, mechanism := range user.Mechanisms {
		if _, exists := current[mechanism]; exists {
			return true
		}
	}
	lack := "does not exist"
	if len(current) > 0 {
		lack = "lacks a credential for " + user.Mechanisms[0]
	}
	text := fmt.Sprintf("user %s %s and has no password; give one in the file, "+
		"or in %[1]s/password under the directory of Secrets", user.Name, lack)
	if p.policy.CreateOnly { // a fault would leave a starting broker without its topics too
		p.notef("%s: %s", user.At, text)
	} else {
		p.faults.Addf(user.At, "%s", text)
	}
	return false
}

func (p *planner) planPassword(user spec.User, current map[string]Login) {
	byLogin := map[Login][]string{}
	for _, mechanism := range user.Mechanisms {
		login, exists := current[mechanism]
		if exists {
			byLogin[login] = append(byLogin[login], mechanism)
		} else {
			p.addLoginStep(CreateLogin, user, mechanism)
		}
	}
	// A credential that cannot be checked is taken to be like one that can. It is changed first,
	// so that the next run still finds a wrong one if this run is interrupted.
	change := byLogin[Rejected]
	anyChecked := len(byLogin[Accepted])+len(byLogin[Rejected]) > 0
	if len(change) > 0 || (p.policy.ResetPasswords && !anyChecked) {
		change = slices.Concat(byLogin[Unchecked], change)
	} else if len(byLogin[Unchecked]) > 0 && !anyChecked {
		p.notef("the password of user %s was not checked, which takes a listener with SCRAM; "+
			"--reset-passwords sets it anyway", user.Name)
	}
	for _, mechanism := range change {
		p.addLoginStep(ChangePassword, user, mechanism)
	}

	// Only a failed login shows that the password is another. A reset may set the same one in every run.
	// The caller's connections must last for the rest of this one.
	if len(byLogin[Rejected]) > 0 && !p.policy.KeepAccess && user.Name != p.policy.Caller.User {
		last := &p.Steps[len(p.Steps)-1]
		last.revokes, last.replacesPassword = true, true
	}
}

func (p *planner) addLoginStep(action Action, user spec.User, mechanism string) {
	p.Steps = append(p.Steps, Step{
		Action: action, Name: user.Name, Detail: mechanism, at: user.At, mechanism: mechanism, password: user.Password,
	})
}
