package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/problem"
)

// Omission is a way in which clients will find this cluster different from the source.
type Omission struct {
	Kind   OmissionKind `json:"kind"`
	Name   string       `json:"name,omitempty"` // empty if the reason concerns the whole kind
	Reason string       `json:"reason"`
	// Effect is empty if a release before 0.7.0 has made or stored the entry.
	Effect Effect `json:"effect,omitempty" since:"4"`
	// Unknown means that one side could not be read, so the clusters may or may not differ.
	Unknown bool `json:"unknown,omitempty" since:"4"`
	// Topics are the sorted topics whose clients it concerns. It is empty if that may be any.
	Topics []string `json:"topics,omitempty" since:"4"`
	Steps  []Step   `json:"steps,omitempty" since:"4"`
}

// OmissionKind is what an Omission is about.
type OmissionKind string

// The kinds, in the order of the list.
const (
	OmittedSource      OmissionKind = "source"
	OmittedTopic       OmissionKind = "topic"
	OmittedGroup       OmissionKind = "group"
	OmittedGroupConfig OmissionKind = "group config"
	OmittedSchemas     OmissionKind = "schemas"
	OmittedACL         OmissionKind = "ACL"
	OmittedUser        OmissionKind = "user"
)

var omissionKinds = []OmissionKind{OmittedSource, OmittedTopic, OmittedGroup, OmittedGroupConfig, OmittedSchemas, OmittedACL, OmittedUser}

// Effect is what an Omission means for applications. Claims rest on it. They read the reason only to
// recognize a stale copy, or the effect of an entry from before 0.7.0.
type Effect string

// The effects. The values are stored.
const (
	Notice            Effect = "notice"              // it changes no claim
	KeepsLess         Effect = "keeps-less"          // once the topic is writable, it deletes records that the source would keep
	LocalACL          Effect = "local-acl"           // only this cluster has the ACL
	LacksRecords      Effect = "lacks-records"       // the topic is inexact
	NotCopied         Effect = "not-copied"          // the topic is inexact, since it is missing or is no copy
	NeedsRecords      Effect = "needs-records"       // the group has yet to read such records, so promote waits
	InexactGroup      Effect = "inexact-group"       // the group may repeat or skip work
	InexactWithoutCut Effect = "inexact-without-cut" // the same, unless a failover takes the offsets from a cut
	BeyondEnd         Effect = "beyond-end"          // groups would skip the next records, so the command fails
	NoGroupsSeen      Effect = "no-groups-seen"      // the source has no groups, or hides them
)

// Step is advice on how to deal with a difference, usually with a command.
type Step struct {
	Code string `json:"code"`
	problem.Remedy
	Topic  string `json:"topic,omitempty"`   // if it concerns only one
	SaveTo string `json:"save_to,omitempty"` // the file for the command's output
	// Input has the lines of the command's standard input, which need no quotes.
	Input []string `json:"input,omitempty" since:"5"`
	// NeedsSource means that the step is safe only while the link reads its source. Such a step is never stored.
	NeedsSource bool `json:"-"`
}

// The codes of the steps that can let someone read a copy who could not read its original.
const (
	RemoveDenyCode = "remove-deny"
	OpenCopyCode   = "open-copy"
)

// MayOpenRecords reports whether the step can let someone read a copy who could not read its original.
func (s Step) MayOpenRecords() bool { return s.Code == RemoveDenyCode || s.Code == OpenCopyCode }

// RemovesDeny reports whether the entry is a Deny with the step that removes it.
func (o Omission) RemovesDeny() bool {
	return slices.ContainsFunc(o.Steps, func(s Step) bool { return s.Code == RemoveDenyCode })
}

// CommandLine returns the step as a line for a POSIX shell.
func (s Step) CommandLine(c problem.Connection) string {
	line := s.Remedy.CommandLine(c)
	if len(s.Input) > 0 {
		line = `printf '%s\n' ` + strings.Join(s.Input, " ") + " | " + line
	}
	if s.SaveTo != "" {
		line += " > " + s.SaveTo // it is made of a topic's name, which needs no quotes
	}
	return line
}

func (o Omission) String() string {
	switch {
	case o.Name != "":
		return fmt.Sprintf("%s %s: %s", o.Kind, o.Name, o.Reason)
	case o.Kind == OmittedSchemas || o.Kind == OmittedSource:
		return fmt.Sprintf("%s: %s", o.Kind, o.Reason)
	}
	return fmt.Sprintf("%ss: %s", o.Kind, o.Reason)
}

// WithoutSteps returns a copy of a list without some steps.
func WithoutSteps(list []Omission, unwanted func(Step) bool) []Omission {
	list = slices.Clone(list)
	for i, o := range list {
		list[i].Steps = nil
		for _, step := range o.Steps {
			if !unwanted(step) {
				list[i].Steps = append(list[i].Steps, step)
			}
		}
	}
	return list
}

// About returns the entries and steps that may concern the selected topics.
func About(list []Omission, selected func(topic string) bool) (about []Omission) {
	for _, o := range WithoutSteps(list, func(s Step) bool { return s.Topic != "" && !selected(s.Topic) }) {
		if len(o.Topics) > 0 {
			o.Topics = slices.DeleteFunc(slices.Clone(o.Topics), func(name string) bool { return !selected(name) })
			if len(o.Topics) == 0 {
				continue
			}
		}
		about = append(about, o)
	}
	return about
}

// SortOmissions orders a list by kind, reason and name, and merges the entries that are equal in those.
func SortOmissions(list []Omission) (sorted []Omission) {
	for _, o := range slices.SortedStableFunc(slices.Values(list), CompareOmissions) {
		last := len(sorted) - 1
		if last >= 0 && CompareOmissions(sorted[last], o) == 0 {
			sorted[last] = sorted[last].merge(o)
		} else {
			sorted = append(sorted, o)
		}
	}
	return sorted
}

// merge combines the topics and steps of two entries. If either names no topics, and so may concern any, the
// result names none. If both have a step with the same code and topic, it keeps the receiver's.
func (o Omission) merge(other Omission) Omission {
	if len(o.Topics) == 0 || len(other.Topics) == 0 {
		o.Topics = nil
	} else {
		o.Topics = slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.Topics, other.Topics))))
	}
	own := o.Steps
	for _, step := range other.Steps {
		if !slices.ContainsFunc(own, func(s Step) bool { return s.Code == step.Code && s.Topic == step.Topic }) {
			o.Steps = append(slices.Clip(o.Steps), step)
		}
	}
	return o
}

// CompareOmissions is the order of SortOmissions.
func CompareOmissions(a, b Omission) int {
	return cmp.Or(cmp.Compare(slices.Index(omissionKinds, a.Kind), slices.Index(omissionKinds, b.Kind)),
		cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Name, b.Name))
}

// Abridge returns what a link's znode keeps of a sorted list: the first entries of each reason, until those of
// an effect reach a size limit, and no steps that need the source. For each kind and effect, an entry without
// a name counts the dropped entries, so that claims still see that effect. It does not keep their Unknown
// flag.
func Abridge(list []Omission) (short []Omission) {
	const (
		mostPerReason      = 50
		mostBytesPerEffect = 32 << 10 // so that notices crowd out nothing that matters
	)
	type class struct {
		kind   OmissionKind
		effect Effect
	}

	sizes := map[Effect]int{}
	seen := map[string]int{}
	dropped := map[class]int{}
	var classes []class
	for _, o := range WithoutSteps(list, func(s Step) bool { return s.NeedsSource }) {
		seen[o.Reason]++
		if seen[o.Reason] <= mostPerReason && sizes[o.Effect] <= mostBytesPerEffect {
			encoded, _ := json.Marshal(o) // cannot fail for this type
			sizes[o.Effect] += len(encoded)
			if sizes[o.Effect] <= mostBytesPerEffect {
				short = append(short, o)
				continue
			}
		}

		c := class{o.Kind, o.Effect}
		if dropped[c] == 0 {
			classes = append(classes, c)
		}
		dropped[c]++
	}

	for _, c := range classes {
		reason := fmt.Sprintf("%d more are not recorded here (%s)", dropped[c], cmp.Or(c.effect, Notice))
		short = append(short, Omission{Kind: c.kind, Reason: reason, Effect: c.effect})
	}
	return short
}
