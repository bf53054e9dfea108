package plan

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/mirror/state"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An orphan is a copy whose original the source no longer has. The source's ACLs no longer say who may read
// its records, so this file keeps it as closed as it was (invariant 15 of package mirror).

// IsOrphan reports whether the source may no longer have the original of a copy: it does not list the topic,
// it has replaced it, or the copy may still hold records of a replaced one. A topic that the link may not
// describe counts too, since the link's own ACLs are often removed with the topic.
func IsOrphan(name string, t state.TopicNode, source map[string]SourceTopic) bool {
	from, listed := source[name]
	return !listed || from.IsHidden() || t.SourceID.ReplacedBy(from.ID) || t.MayHaveReplacedRecords()
}

// Affected returns those of the sorted topics whose ACLs the plan changes.
func (p ACLPlan) Affected(topics []string) []string {
	changed := patternsOf(p.Add, p.Remove)
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !changed.include(topicPattern(name)) })
}

// placeholder is a Deny that applies to no real user. It only keeps a topic from having no ACL. Its operation
// is one that guardsRecords accepts, so it stays as long as the orphan does.
var placeholder = ACL{
	ResourceType:   kmsg.ACLResourceTypeTopic,
	Principal:      "User:barnabas-placeholder",
	Host:           "*",
	Operation:      kmsg.ACLOperationDelete,
	PermissionType: kmsg.ACLPermissionTypeDeny,
}

// protectOrphans amends a plan whose removals would expose the records of an orphan. For each orphan, it keeps
// the removed Denies that guard records, narrowed to that topic. If the orphan would have no ACL left, and the
// cluster then allows everyone, it keeps the least harmful of the removed ACLs. If that could happen later, the
// placeholder replaces a removed Deny.
func (p ACLPlan) protectOrphans(here ACLs, scope ACLScope) {
	if len(scope.Orphans) == 0 {
		return
	}

	removed := map[string][]ACL{} // by orphan
	for _, b := range p.Remove {
		for _, name := range Covered(b, scope.Orphans) {
			removed[name] = append(removed[name], b)
		}
	}

	after := p.Apply(here)
	remaining := patternsOf(after)
	lasting := patternsOf(lastingACLs(after, scope))
	for name, acls := range removed {
		kept := slices.DeleteFunc(slices.Clone(acls), func(b ACL) bool { return !guardsRecords(b) })
		if len(kept) == 0 && scope.AllowEveryone {
			switch least := slices.MinFunc(acls, compareGrants); {
			case !remaining.include(topicPattern(name)):
				kept = []ACL{least}
			case !IsAllow(least) && !lasting.include(topicPattern(name)):
				// The Deny itself would block a writer. With no Deny, an Allow that the source
				// revokes later would have to stay as the last ACL.
				kept = []ACL{placeholder}
			}
		}

		for _, b := range kept {
			p.keepFor(name, b, here)
		}
	}
}

// lastingACLs returns the ACLs that an orphan keeps whatever the source removes: the Denies that guard records,
// and the literal ACLs of writable topics.
func lastingACLs(all ACLs, scope ACLScope) ACLs {
	lasting := maps.Clone(all)
	maps.DeleteFunc(lasting, func(_ uint64, b ACL) bool {
		ofWritable := !IsBroad(b) && Covers(b, scope.Writable)
		return !guardsRecords(b) && !ofWritable
	})
	return lasting
}

// guardsRecords reports whether an ACL may keep someone from seeing or deleting what a topic has. Every Deny
// counts, except those of Write and Create. They would only block the applications of a promoted topic, or of
// the next one of that name.
func guardsRecords(b ACL) bool {
	return !IsAllow(b) && b.Operation != kmsg.ACLOperationWrite && b.Operation != kmsg.ACLOperationCreate
}

// keepFor keeps an ACL for one topic only. A wildcard or a prefix would also bind the topics that live on.
func (p ACLPlan) keepFor(topic string, b ACL, here ACLs) {
	b.ResourceName = topic
	b.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral

	hash := HashACL(b)
	delete(p.Remove, hash)
	if _, exists := here[hash]; !exists {
		p.Add[hash] = b
	}
}

// compareGrants orders ACLs by how much harm it does to keep them. The hash makes each sync choose the same one.
func compareGrants(a, b ACL) int {
	harm := func(b ACL) (rank int) {
		if IsAllow(b) {
			rank += 4
		}
		if IsAboutReading(b) {
			rank += 2
		}
		if IsBroad(b) {
			rank++
		}
		return rank
	}
	return cmp.Or(cmp.Compare(harm(a), harm(b)), cmp.Compare(HashACL(a), HashACL(b)))
}

// IsAboutReading reports whether an ACL allows or denies Read.
func IsAboutReading(b ACL) bool {
	return b.Operation == kmsg.ACLOperationRead || b.Operation == kmsg.ACLOperationAll
}

// BroadReaders returns, for each wildcard or prefixed Allow, those of the sorted topics that it lets someone
// read. The result is keyed by the ACL's hash, and lacks the Allows that open none of them. A topic does not
// count if a Deny of Read or All on it covers the Allow's principal and host.
func BroadReaders(here ACLs, topics []string) map[uint64][]string {
	denies := map[string][]ACL{} // by topic
	for _, b := range here {
		if !IsAllow(b) && IsAboutReading(b) {
			for _, name := range Covered(b, topics) {
				denies[name] = append(denies[name], b)
			}
		}
	}

	opened := map[uint64][]string{}
	for hash, allow := range here {
		if !IsAllow(allow) || !IsBroad(allow) || !IsAboutReading(allow) {
			continue
		}
		cancels := func(deny ACL) bool {
			return (deny.Principal == allow.Principal || deny.Principal == Anyone) && (deny.Host == allow.Host || deny.Host == "*")
		}
		for _, name := range Covered(allow, topics) {
			if !slices.ContainsFunc(denies[name], cancels) {
				opened[hash] = append(opened[hash], name)
			}
		}
	}
	return opened
}
