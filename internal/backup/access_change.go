package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"
)

// AccessChange says how a restored topic would be more open than its original. If it would not, at most Time is set.
type AccessChange struct {
	// Time is that of the last snapshot in which the original existed.
	Time time.Time `json:"time,omitzero"`
	// LostDenies covered the original, and GainedAllows cover the new name.
	LostDenies   []string `json:"lost_denies,omitempty"`
	GainedAllows []string `json:"gained_allows,omitempty"`
	// NewerDenies cover the original's name today, but neither the new name nor the original in that snapshot.
	NewerDenies []string `json:"newer_denies,omitempty"`
	// DeniesToAdd would give the new name the effect of LostDenies and NewerDenies.
	DeniesToAdd []Deny `json:"denies_to_add,omitempty"`
	// Open says why the new name is open to everyone, and Unknown why the ACLs could not be compared.
	Open    string `json:"open,omitempty"`
	Unknown string `json:"unknown,omitempty"`
}

// Deny is an ACL without its resource, in the words of the acls command.
type Deny struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
	Operation string `json:"operation"`
}

// ClusterAccess is what decides who may use the topics of the cluster that restores.
type ClusterAccess struct {
	ID             string            `json:"id"`
	ACLs           map[string][]byte `json:"acls"` // znodes by path
	HasAuthorizer  bool              `json:"has_authorizer"`
	AllowsEveryone bool              `json:"allows_everyone"` // allow.everyone.if.no.acl.found
}

// compareAccess reports how a topic that is restored as name would be more open than its original. It compares
// today's ACLs on name with the original's ACLs in the snapshot last, and with today's Denies on the original's
// name.
func compareAccess(last *snapshot, original string, today ClusterAccess, name string) (AccessChange, error) {
	before, err := aclsOn(original, last.ACLs)
	if err != nil {
		return AccessChange{}, fmt.Errorf("in the backup, %w", err)
	}
	after, err := aclsOn(name, today.ACLs)
	if err != nil {
		return AccessChange{}, fmt.Errorf("in this cluster, %w", err)
	}
	current, err := aclsOn(original, today.ACLs)
	if err != nil {
		return AccessChange{}, fmt.Errorf("in this cluster, %w", err)
	}

	change := AccessChange{Time: last.Time}
	switch {
	case !today.HasAuthorizer:
		change.Open = "this cluster has no authorizer"
	case today.AllowsEveryone && len(after) == 0:
		change.Open = "no ACL covers it, and allow.everyone.if.no.acl.found is true"
	default:
		lost := notImplied(acl.Deny, before, after)
		newer := notImplied(acl.Deny, current, slices.Concat(before, after))
		change.LostDenies, change.NewerDenies = describeACLs(lost), describeACLs(newer)
		change.DeniesToAdd = distinctDenies(slices.Concat(lost, newer))
		change.GainedAllows = describeACLs(notImplied(acl.Allow, after, before))
		return change, nil
	}

	// A snapshot does not record the authorizer's settings. An original without ACLs counts as open too if it was in
	// this cluster, or if neither cluster shows any sign of using ACLs. It does not if ACLs are enforced on its name
	// today.
	sameSettings := last.ClusterID == today.ID
	unsecured := !today.HasAuthorizer && len(last.ACLs) == 0
	closedSince := today.HasAuthorizer && len(current) > 0
	if len(before) == 0 && !closedSince && (sameSettings || unsecured) {
		return AccessChange{}, nil
	}
	return change, nil
}

// aclsOn returns the ACLs that cover a topic.
func aclsOn(topic string, znodes map[string][]byte) (found []acl.Binding, err error) {
	covering := acl.Filter{Resource: acl.Topic, Type: acl.Match, Name: &topic}
	for at, data := range znodes {
		resource, err := znode.ParseACLPath(at)
		if err != nil {
			return nil, err
		}
		pattern := acl.PatternOf(resource)
		if !covering.MatchesPattern(pattern) {
			continue
		}

		list := acl.Decode(data)
		if list.Err != nil {
			return nil, fmt.Errorf("the ACLs of %s are unreadable: %w", pattern, list.Err)
		}
		for _, entry := range list.Entries {
			found = append(found, acl.Binding{Pattern: pattern, Entry: entry})
		}
	}
	return found, nil
}

// notImplied returns the entries of acls that have the given permission and that no entry of others implies.
// Resource patterns are ignored, since each list already applies to one topic.
func notImplied(permission acl.Permission, acls, others []acl.Binding) (found []acl.Binding) {
	for _, b := range acls {
		e := b.Entry
		implies := func(other acl.Binding) bool {
			o := other.Entry
			return o.Permission == e.Permission &&
				(o.Principal == e.Principal || o.Principal == acl.AnyUser) &&
				(o.Host == e.Host || o.Host == acl.Wildcard) &&
				(o.Operation == e.Operation || o.Operation == acl.All)
		}
		if e.Permission == permission && !slices.ContainsFunc(others, implies) {
			found = append(found, b)
		}
	}

	slices.SortFunc(found, func(a, b acl.Binding) int { return cmp.Compare(describeACL(a), describeACL(b)) })
	return found
}

func describeACL(b acl.Binding) string {
	e := b.Entry
	return fmt.Sprintf("%s %s from %s to %s %s", e.Permission, e.Principal, e.Host, e.Operation, b.Pattern)
}

func describeACLs(acls []acl.Binding) (names []string) {
	for _, b := range acls {
		names = append(names, describeACL(b))
	}
	return names
}

// distinctDenies drops the patterns of Denies, and the duplicates that this leaves.
func distinctDenies(acls []acl.Binding) (denies []Deny) {
	for _, b := range acls {
		deny := Deny{Principal: b.Entry.Principal, Host: b.Entry.Host, Operation: b.Entry.Operation.String()}
		if !slices.Contains(denies, deny) {
			denies = append(denies, deny)
		}
	}
	return denies
}
