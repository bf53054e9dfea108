package state

import (
	"cmp"
	"fmt"
	"slices"
)

// Omission is something that clients have at the source, and will not find here.
type Omission struct {
	Kind   OmissionKind `json:"kind"`
	Name   string       `json:"name,omitempty"` // empty if the reason concerns the whole kind
	Reason string       `json:"reason"`
}

func (o Omission) String() string {
	switch {
	case o.Name != "":
		return fmt.Sprintf("%s %s: %s", o.Kind, o.Name, o.Reason)
	case o.Kind == OmittedSchemas:
		return "schemas: " + o.Reason
	}
	return fmt.Sprintf("%ss: %s", o.Kind, o.Reason)
}

// ConcernsOffsets reports whether groups of the link's topics may not have the source's offsets.
func (o Omission) ConcernsOffsets() bool {
	return o.Kind == OmittedGroup && o.Reason != OnlyOtherTopics && o.Reason != NoGroupsSeen
}

// OmissionKind is what an Omission is about.
type OmissionKind string

// The kinds, in the order of the list.
const (
	OmittedTopic   OmissionKind = "topic"
	OmittedGroup   OmissionKind = "group"
	OmittedSchemas OmissionKind = "schemas"
	OmittedACL     OmissionKind = "ACL"
	OmittedUser    OmissionKind = "user"
)

var omissionKinds = []OmissionKind{OmittedTopic, OmittedGroup, OmittedSchemas, OmittedACL, OmittedUser}

const (
	OnlyOtherTopics = "it has offsets only in topics that the link does not mirror"
	NoGroupsSeen    = "the link sees none with offsets. If the source has " +
		"some, the link's user needs Describe on them, or they will start without offsets here"
)

// UnreadGroups does not concern a failover to a cut, which has the offsets of all consumer groups itself.
var UnreadGroups = Omission{Kind: OmittedGroup, Reason: "the offsets of some could not be read at the source"}

// UnloweredOffsets is listed if a failover has given up going back, and could not review all groups.
var UnloweredOffsets = Omission{Kind: OmittedGroup, Reason: "some may have an offset beyond the end of a partition " +
	"that went back, and would skip its next records; compare them with `consumer-groups --describe --all-groups`"}

// SortOmissions orders a list by kind, reason and name, and removes duplicates.
func SortOmissions(list []Omission) []Omission {
	slices.SortFunc(list, CompareOmissions)
	return slices.Compact(list)
}

func CompareOmissions(a, b Omission) int {
	return cmp.Or(cmp.Compare(slices.Index(omissionKinds, a.Kind), slices.Index(omissionKinds, b.Kind)),
		cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Name, b.Name))
}

// Abridge shortens a sorted list to fit into a link's znode. It keeps the first entries of each reason.
func Abridge(list []Omission) (short []Omission) {
	const (
		mostPerReason = 50
		mostBytes     = 128 << 10
	)
	size := 0
	dropped := map[OmissionKind]int{}
	seen := map[Omission]int{}
	for _, o := range list {
		reason := Omission{Kind: o.Kind, Reason: o.Reason}
		seen[reason]++
		if seen[reason] > mostPerReason || size+len(o.Name)+len(o.Reason) > mostBytes {
			dropped[o.Kind]++
			continue
		}
		size += len(o.Name) + len(o.Reason)
		short = append(short, o)
	}
	for _, kind := range omissionKinds {
		if dropped[kind] > 0 {
			short = append(short, Omission{Kind: kind, Reason: fmt.Sprintf("%d more are not recorded here", dropped[kind])})
		}
	}
	return short
}
