package plan

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Access is what decides who may read a cluster's topics, apart from its super users.
type Access struct {
	ACLs ACLs
	// Open means that anyone may read a topic without ACLs: there is no authorizer, or it has
	// allow.everyone.if.no.acl.found.
	Open bool
}

// ExtraReader returns a principal that may read one of the sorted topics here, although the source's ACLs may
// keep it out. A source does not say whether it admits everyone to a topic without ACLs, so that counts as closed.
func ExtraReader(there ACLs, here Access, topics []string) (principal, topic string, found bool) {
	allowsThere, deniesThere := readingACLs(there, topics)
	allowsHere, deniesHere := readingACLs(here.ACLs, topics)
	if here.Open {
		for _, name := range here.ACLs.Uncovered(topics) {
			allowsHere[name] = []ACL{{Principal: Anyone, Host: "*", PermissionType: kmsg.ACLPermissionTypeAllow}}
		}
	}

	for _, name := range topics {
		deniedHere := func(b ACL) bool { return anyIncludes(deniesHere[name], b) }
		for _, allow := range allowsHere[name] {
			if deniedHere(allow) {
				continue
			}
			if !anyIncludes(allowsThere[name], allow) {
				return allow.Principal, name, true
			}
			for _, deny := range deniesThere[name] {
				if mayShareUser(deny.Principal, allow.Principal) && !deniedHere(deny) {
					return deny.Principal, name, true
				}
			}
		}
	}
	return "", "", false
}

// readingACLs returns the ACLs on reading each of the sorted topics, in a fixed order.
func readingACLs(all ACLs, topics []string) (allows, denies map[string][]ACL) {
	allows, denies = map[string][]ACL{}, map[string][]ACL{}
	for _, hash := range slices.Sorted(maps.Keys(all)) {
		b, byTopic := all[hash], denies
		if !IsAboutReading(b) {
			continue
		}
		if IsAllow(b) {
			byTopic = allows
		}
		for _, name := range Covered(b, topics) {
			byTopic[name] = append(byTopic[name], b)
		}
	}
	return allows, denies
}

// anyIncludes reports whether one of some ACLs matches every principal and host that b does.
func anyIncludes(list []ACL, b ACL) bool {
	return slices.ContainsFunc(list, func(a ACL) bool {
		return (a.Principal == b.Principal || a.Principal == Anyone) && (a.Host == b.Host || a.Host == "*")
	})
}

// TopicNames returns the names and prefixes of the topics that the ACLs apply to. Each stands for topics that
// may be created later.
func (all ACLs) TopicNames() (names []string) {
	for _, b := range all {
		if name, _ := prefixOf(b); b.ResourceType == kmsg.ACLResourceTypeTopic && name != "" && !isForSubject(b) {
			names = append(names, name)
		}
	}
	return names
}
