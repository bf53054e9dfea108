package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// pattern is the resources that an ACL applies to. The wildcard is the empty prefix.
type pattern struct {
	resource kmsg.ACLResourceType
	name     string
	isPrefix bool
}

func patternOf(b ACL) pattern {
	name, isPrefix := prefixOf(b)
	return pattern{b.ResourceType, name, isPrefix}
}

func topicPattern(name string) pattern { return pattern{kmsg.ACLResourceTypeTopic, name, false} }

// patterns counts ACLs by their pattern, so that a lookup does not depend on their number.
type patterns map[pattern]int

func patternsOf(sets ...ACLs) patterns {
	counts := patterns{}
	for _, set := range sets {
		for _, b := range set {
			counts[patternOf(b)]++
		}
	}
	return counts
}

// include reports whether one of the ACLs applies to all resources of a pattern.
func (counts patterns) include(p pattern) bool {
	for length := range len(p.name) + 1 {
		if counts[pattern{p.resource, p.name[:length], true}] > 0 {
			return true
		}
	}
	return counts[p] > 0
}

// Covered returns those of the sorted topics that an ACL applies to.
func Covered(b ACL, topics []string) []string {
	prefix, _ := prefixOf(b)
	first, _ := slices.BinarySearch(topics, prefix)

	end := first
	for end < len(topics) && Covers(b, topics[end:end+1]) {
		end++
	}
	return topics[first:end]
}

// Cover reports whether one of the ACLs applies to a topic.
func (all ACLs) Cover(topic string) bool {
	for _, b := range all {
		if Covers(b, []string{topic}) {
			return true
		}
	}
	return false
}

// Uncovered returns those of some topics that none of the ACLs applies to.
func (all ACLs) Uncovered(topics []string) []string {
	counts := patternsOf(all)
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return counts.include(topicPattern(name)) })
}

// RemovableWithoutOpening returns those of some ACLs that can be removed together, such that every resource
// which has an ACL here keeps one. With allow.everyone.if.no.acl.found, losing its last ACL would open a
// resource. The most harmful ACLs are tried first, so that the less harmful ones stay.
func RemovableWithoutOpening(unwanted []ACL, here ACLs) (removable []ACL) {
	remaining := patternsOf(here)
	for _, b := range slices.Backward(slices.SortedFunc(slices.Values(unwanted), compareGrants)) {
		pattern := patternOf(b)
		remaining[pattern]--
		if remaining.include(pattern) {
			removable = append(removable, b)
		} else {
			remaining[pattern]++
		}
	}
	return removable
}
