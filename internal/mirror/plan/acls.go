package plan

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACL is one entry: a principal, a host, an operation and a resource pattern.
type ACL = kmsg.CreateACLsRequestCreation

// Anyone is the principal that matches all principals.
const Anyone = "User:*"

// DescribeACL returns the name of an ACL in reports.
func DescribeACL(b ACL) string {
	return fmt.Sprintf("%v %s from %s to %v %v:%v:%s", b.PermissionType, b.Principal, b.Host, b.Operation,
		b.ResourceType, b.ResourcePatternType, b.ResourceName)
}

// HashACL returns the key of an ACL in [ACLs]. Links store it, so it must never change.
func HashACL(b ACL) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %d %q %q %d %d", b.ResourceType, b.ResourceName,
		b.ResourcePatternType, b.Principal, b.Host, b.Operation, b.PermissionType))
	return binary.BigEndian.Uint64(sum[:])
}

// IsAllow reports whether an ACL is an Allow.
func IsAllow(b ACL) bool { return b.PermissionType == kmsg.ACLPermissionTypeAllow }

// IsBroad reports whether an ACL is for a prefix or for the wildcard.
func IsBroad(b ACL) bool {
	_, many := prefixOf(b)
	return many
}

// Covers reports whether an ACL applies to one of the sorted topics.
func Covers(b ACL, topics []string) bool {
	i, found := slices.BinarySearch(topics, b.ResourceName)
	switch {
	case b.ResourceType != kmsg.ACLResourceTypeTopic:
		return false
	case b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
		return i < len(topics) && strings.HasPrefix(topics[i], b.ResourceName)
	}
	return found || (b.ResourceName == "*" && len(topics) > 0)
}

// isForSubject reports whether an ACL can only be for subjects of the registry, such as shop/money.proto.
// No topic has a slash.
func isForSubject(b ACL) bool {
	return b.ResourceType == kmsg.ACLResourceTypeTopic && strings.Contains(b.ResourceName, "/")
}

// Guards is Covers, but also counts an ACL for a subject if the registry's topic is among the sorted topics.
func Guards(b ACL, topics []string) bool {
	if isForSubject(b) {
		_, found := slices.BinarySearch(topics, wire.SchemasTopic)
		return found
	}
	return Covers(b, topics)
}

// InScope reports whether an ACL concerns a link with these sorted topics: it applies to one of them, or is
// for groups or transactional ids. [DecideACLs] has the exceptions to copying just those.
func InScope(b ACL, topics []string) bool {
	ofClients := b.ResourceType == kmsg.ACLResourceTypeGroup || b.ResourceType == kmsg.ACLResourceTypeTransactionalId
	return ofClients || Guards(b, topics)
}

// prefixOf returns what all names that an ACL matches begin with, and whether it matches more than one.
func prefixOf(b ACL) (prefix string, many bool) {
	prefixed := b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed
	if !prefixed && b.ResourceName == "*" {
		return "", true
	}
	return b.ResourceName, prefixed
}

// restricts reports whether a Deny may apply to a request that an Allow matches. It takes the Allow's name for a prefix.
func restricts(deny, allow ACL) bool {
	allowed, _ := prefixOf(allow)
	denied, many := prefixOf(deny)
	sameName := strings.HasPrefix(denied, allowed) || (many && strings.HasPrefix(allowed, denied))
	return deny.ResourceType == allow.ResourceType && sameName && mayShareUser(deny.Principal, allow.Principal)
}

// mayShareUser reports whether one login can match both principals. Only the identity provider knows
// who is in a group, so that may be anybody.
func mayShareUser(a, b string) bool {
	isOpen := func(principal string) bool { return principal == Anyone || acl.IsGroup(principal) }
	return a == b || isOpen(a) || isOpen(b)
}

// ACLs has a cluster's ACLs by their hash, which is what a link stores.
type ACLs map[uint64]ACL

// Allows returns the hashes that are those of Allows in the set, sorted and without duplicates.
func (all ACLs) Allows(hashes []uint64) (allows []uint64) {
	for _, hash := range hashes {
		if all[hash].PermissionType == kmsg.ACLPermissionTypeAllow {
			allows = append(allows, hash)
		}
	}
	slices.Sort(allows)
	return slices.Compact(allows)
}

// DeniesOnSubjects returns the Denies that restrict an Allow for a subject, if the registry's topic is among the sorted topics.
func (all ACLs) DeniesOnSubjects(topics []string) ACLs {
	allows := slices.DeleteFunc(slices.Collect(maps.Values(all)), func(b ACL) bool {
		return !IsAllow(b) || !isForSubject(b) || !Guards(b, topics)
	})

	denies := ACLs{}
	for hash, b := range all {
		if !IsAllow(b) && slices.ContainsFunc(allows, func(allow ACL) bool { return restricts(b, allow) }) {
			denies[hash] = b
		}
	}
	return denies
}

// ACLPlan is the result of [DecideACLs].
type ACLPlan struct {
	Add, Remove     ACLs
	Copied, Revoked []uint64 // the link's next CopiedACLs and RevokedACLs
}

// Apply returns the ACLs that this cluster has after the changes.
func (p ACLPlan) Apply(here ACLs) ACLs {
	next := ACLs{}
	maps.Copy(next, here)
	maps.Copy(next, p.Add)
	for hash := range p.Remove {
		delete(next, hash)
	}
	return next
}

// ACLScope says which topics a link's ACLs concern. All lists are sorted.
type ACLScope struct {
	Mirrored []string // the link's present and planned topics
	Writable []string // those that were once copied from its source
	Orphans  []string // the copies from that source, of any link, for which [IsOrphan] holds
	// AllowEveryone is this cluster's allow.everyone.if.no.acl.found.
	AllowEveryone bool
}

// DecideACLs plans to copy the source's ACLs (there) of the mirrored topics, and of all groups and
// transactional ids, except the Allows that are recorded as revoked here. With a wildcard or prefixed Allow,
// or one for a subject, it also copies the Denies that may restrict it, even those of other topics. An orphan gets
// no Allow for its own sake, and keeps the ACLs that protect it.
//
// It removes only ACLs that the link owns and the source lacks, and spares those that cover a writable topic
// and no mirrored one. A link owns the ACLs that it has created, and the Allows that it has inherited from
// earlier links. A reversed link also owns those in its scope that it has seen in both clusters, except
// wildcard and prefixed Denies.
func DecideACLs(link state.LinkNode, there, here ACLs, scope ACLScope) ACLPlan {
	p := ACLPlan{Add: ACLs{}, Remove: ACLs{}}
	owned := map[uint64]bool{}
	staying := promotedSubjectAllows(link, here, scope)
	for _, hash := range link.CopiedACLs {
		b, exists := here[hash]
		_, kept := there[hash]
		restrictsStaying := !IsAllow(b) && slices.ContainsFunc(staying, func(allow ACL) bool { return restricts(b, allow) })
		dormant := (Guards(b, scope.Writable) || restrictsStaying) && !Guards(b, scope.Mirrored)
		if !exists || (dormant && !IsAllow(b)) {
			continue // a Deny may come to protect records that only this cluster has
		}
		owned[hash] = true // also while it is being removed, which may fail
		if !kept && !dormant {
			p.Remove[hash] = b
		}
	}

	// A revocation needs no record once the source has made it too, or an operator has granted it again here.
	for _, hash := range there.Allows(link.RevokedACLs) {
		if _, exists := here[hash]; !exists {
			p.Revoked = append(p.Revoked, hash)
		}
	}

	// The source's Allows on an orphan's name are meant for another topic.
	withOriginals := slices.DeleteFunc(slices.Clone(scope.Mirrored), func(name string) bool {
		_, orphaned := slices.BinarySearch(scope.Orphans, name)
		return orphaned
	})
	var broad []ACL // owned Allows, which reach other names than those of the mirrored topics
	for hash, b := range there {
		_, exists := here[hash]
		switch {
		case !InScope(b, scope.Mirrored), slices.Contains(p.Revoked, hash):
			continue
		case !exists && IsAllow(b) && !InScope(b, withOriginals):
			continue
		case !exists:
			p.Add[hash] = b
		case link.Reversed && (IsAllow(b) || !IsBroad(b)): // a broad Deny may protect what only this cluster has
			owned[hash] = true
		}
		if (owned[hash] || !exists) && IsAllow(b) && (IsBroad(b) || isForSubject(b)) {
			broad = append(broad, b)
		}
	}

	for hash, b := range there {
		if _, exists := here[hash]; exists || b.PermissionType != kmsg.ACLPermissionTypeDeny {
			continue
		}
		if slices.ContainsFunc(broad, func(allow ACL) bool { return restricts(b, allow) }) {
			p.Add[hash] = b
		}
	}

	p.protectOrphans(here, scope)
	for hash := range p.Add {
		owned[hash] = true
	}
	p.Copied = slices.Sorted(maps.Keys(owned))
	return p
}

// promotedSubjectAllows returns the link's Allows for subjects if the registry's topic is writable. They stay
// whatever the source removes, so the Denies that were copied for their sake must stay too.
func promotedSubjectAllows(link state.LinkNode, here ACLs, scope ACLScope) (allows []ACL) {
	for _, hash := range link.CopiedACLs {
		if b := here[hash]; IsAllow(b) && isForSubject(b) && Guards(b, scope.Writable) && !Guards(b, scope.Mirrored) {
			allows = append(allows, b)
		}
	}
	return allows
}

// PendingACLs returns the source's ACLs that this cluster lacks, except revoked Allows, and the link's Allows
// that the source no longer has. It does not limit them to the link's scope. The caller puts off creating a
// topic that one of them covers.
func PendingACLs(link state.LinkNode, there, here ACLs) ACLs {
	pending := maps.Clone(there)
	for _, hash := range slices.Concat(slices.Collect(maps.Keys(here)), there.Allows(link.RevokedACLs)) {
		delete(pending, hash)
	}

	for _, hash := range here.Allows(link.CopiedACLs) {
		if _, kept := there[hash]; !kept {
			pending[hash] = here[hash]
		}
	}
	return pending
}
