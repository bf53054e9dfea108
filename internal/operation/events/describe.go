package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

// A sentence describes an event. subject names its resource, or several of which the same is true.
type sentence func(e *Event, subject string) string

// sentences has each kind but those problems that the broker's own words describe.
var sentences = map[string]sentence{
	eventreq.Change:       describeChange,
	eventreq.Rebalances:   describeRebalances,
	eventreq.FailedLogins: describeFailedLogins,

	FirstStart: func(e *Event, nodes string) string {
		return fmt.Sprintf("%s started with release %s, and the history begins", nodes, e.Detail)
	},
	eventreq.Started: func(e *Event, node string) string {
		return fmt.Sprintf("%s started with release %s", node, e.Detail)
	},
	eventreq.Stopped: func(_ *Event, node string) string {
		return node + " was shut down"
	},
	Restarted: func(e *Event, node string) string {
		return fmt.Sprintf("%s was shut down, and started %s later with release %s", node, e.length(), e.Detail)
	},
	Crashed: func(e *Event, node string) string {
		return fmt.Sprintf("%s crashed or was killed, and was down for %s", node, e.length())
	},
	Unreachable: func(e *Event, node string) string {
		return fmt.Sprintf("%s %s unreachable for %s", node, e.tense("was", "has been"), e.length())
	},
	DiskFault: func(e *Event, node string) string {
		return fmt.Sprintf("a disk of %s %s faulty for %s: %s", node, e.tense("was", "has been"), e.length(), e.Detail)
	},
	diskFull: func(e *Event, nodes string) string {
		return fmt.Sprintf("%s had a full disk for %s", nodes, e.length())
	},

	eventreq.Deleted: func(e *Event, group string) string {
		records := e.count("unread record")
		if len(e.Topics) > 0 { // a share group's count is for all its topics
			records += " of " + prose.Some(e.Topics)
		}
		return fmt.Sprintf("%s lost %s to retention or a deletion", group, records)
	},
	eventreq.Skipped: func(e *Event, topic string) string {
		return fmt.Sprintf("a running consumer, %s, lost %s of %s to retention or a deletion",
			person(e.User, e.Client, ""), e.count("unread record"), bare(topic))
	},
	eventreq.WriteJump: func(e *Event, topic string) string {
		text := fmt.Sprintf("writes to %s rose %s for %s, %s in all", bare(topic), e.Detail, e.length(), prose.Bytes(e.Count))
		if e.User != "" {
			text += "; the largest writer was " + person(e.User, e.Client, "")
		}
		return text
	},
	eventreq.Dropped: func(e *Event, node string) string {
		return fmt.Sprintf("%s could not record %s (%s), because its disk was full or slow", node, counted(e.Count, "event"), e.Detail)
	},

	underMinISR: func(e *Event, _ string) string {
		return fmt.Sprintf("writes with acks=all %s rejected for %s", e.tense("were", "have been"), e.length())
	},
	underReplicated: func(e *Event, _ string) string {
		return fmt.Sprintf("partitions %s an in-sync replica for %s", e.tense("lacked", "have lacked"), e.length())
	},
	partitionOffline: func(e *Event, topics string) string {
		return fmt.Sprintf("partitions of %s %s offline for %s", bare(topics), e.tense("were", "have been"), e.length())
	},
	quorumUnavailable: func(e *Event, _ string) string {
		return fmt.Sprintf("the metadata quorum %s unavailable for %s", e.tense("was", "has been"), e.length())
	},
}

// addText sets the sentences of an event and of its effects.
func (e *Event) addText() {
	for i := range e.Effects {
		e.Effects[i].addText()
	}
	e.Text = e.describe(subjectOf([]Event{*e}))
}

func (e *Event) describe(subject string) string {
	describe := sentences[e.Kind]
	if describe == nil {
		describe = describeProblem
	}
	clauses := append([]string{describe(e, subject)}, e.describeEffects()...)
	return printableLine(strings.Join(clauses, "; "))
}

// describeEffects names the consequences that applications felt. The others are expected of any fault.
func (e *Event) describeEffects() (clauses []string) {
	for _, kind := range []string{quorumUnavailable, partitionOffline, underMinISR} {
		effects := slices.DeleteFunc(slices.Clone(e.Effects), func(effect Event) bool {
			return effect.Kind != kind || e.isOwnView(&effect)
		})
		if len(effects) == 0 {
			continue
		}

		// The sentence is about all of these, so its length is that of their union.
		slices.SortFunc(effects, func(a, b Event) int { return cmp.Compare(a.Time, b.Time) })
		var union Event
		var covered int64
		for _, effect := range effects {
			union.Until += max(0, effect.Until-max(effect.Time, covered))
			covered = max(covered, effect.Until)
			union.Ongoing, union.Open = union.Ongoing || effect.Ongoing, union.Open || effect.Open
		}
		clauses = append(clauses, sentences[kind](&union, subjectOf(effects)))
	}
	return clauses
}

// isOwnView reports whether an effect says nothing about the cluster. A node that is cut off or
// has just started cannot tell that from an outage of the others.
func (e *Event) isOwnView(effect *Event) bool {
	if e.Kind == FirstStart {
		return effect.Kind == quorumUnavailable
	}
	isAway := e.Kind != diskFull && e.Kind != DiskFault && e.Kind != dirOffline
	return isAway && effect.Kind == quorumUnavailable && len(effect.RecordedBy) == 1 && problem.Node(effect.RecordedBy[0]) == e.Resource
}

// subjectOf names the resources of events of one kind, as in "topic a" or "topics a, b, c and 5 more".
func subjectOf(events []Event) string {
	const most = 5
	var names []string
	seen := map[string]bool{}
	for _, e := range events {
		if name := nameOf(&e); !seen[name] {
			seen[name] = true
			names = append(names, name)
		}
	}

	noun := strings.ReplaceAll(string(events[0].Resource.Kind), "-", " ")
	switch {
	case isACL(&events[0]):
		return prose.First(names, most)
	case events[0].Resource.Name != "":
		return plural(noun, len(names)) + " " + prose.First(names, most)
	case noun == "broker":
		return "all brokers"
	}
	return "the " + noun
}

func nameOf(e *Event) string {
	if isACL(e) {
		return describeRight(e)
	}
	return word(e.Resource.Name)
}

// bare removes the noun from the name of one topic, where the sentence makes clear that it is one.
func bare(subject string) string { return strings.TrimPrefix(subject, "topic ") }

// describeProblem keeps the broker's cause, which is in the present tense and names its resource.
func describeProblem(e *Event, subject string) string {
	if e.Detail == "" {
		return fmt.Sprintf("%s had the %s %s for %s", subject, e.problemNoun(), e.Kind, e.length())
	}
	return fmt.Sprintf("%s for %s: %s (%s)", e.problemNoun(), e.length(), e.Detail, e.Kind)
}

func (e *Event) problemNoun() string {
	if d, _ := problem.Lookup(problem.Code(e.Kind)); d.Severity == problem.Warning {
		return "warning"
	}
	return "problem"
}

func describeRebalances(e *Event, group string) string {
	text := fmt.Sprintf("%s rebalanced %s in %s", group, counted(e.Count, "time"), e.length())
	if e.Detail == "" {
		return text
	}
	if e.Client == "" {
		return text + ": " + e.Detail
	}
	return fmt.Sprintf("%s because of client %s: %s", text, word(e.Client), e.Detail)
}

func describeFailedLogins(e *Event, _ string) string {
	text := e.count("login") + " failed"
	switch {
	case e.User != "":
		text += " as " + person(e.User, "", "")
	case e.Address != "":
		text += " without the name of a known user"
	default:
		text += " for further users and addresses"
	}

	if e.Address != "" {
		text += " from " + word(e.Address)
	}
	if e.duration() >= time.Second {
		text += " in " + e.length()
	}
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// Describe returns one line for each kind of figure that has a peak.
func (p Peaks) Describe(zone *time.Location) (lines []string) {
	const most = 5
	list := func(title string, peaks []Peak, describe func(peak Peak, at string) string) {
		var parts []string
		for _, peak := range peaks {
			parts = append(parts, describe(peak, time.UnixMilli(peak.Time).In(zone).Format("Jan 2 15:04")))
		}
		if len(parts) > 0 {
			lines = append(lines, printableLine(title+": "+prose.Join(parts, most, "; ")+"."))
		}
	}

	list("Highest writes", p.Writes, func(peak Peak, at string) string {
		text := fmt.Sprintf("%s %s/s on %s", word(peak.Name), prose.Bytes(peak.Value), at)
		if peak.User != "" {
			text += ", most by " + person(peak.User, peak.Client, "")
		}
		return text
	})
	list("Highest lags", p.Lags, func(peak Peak, at string) string {
		return fmt.Sprintf("%s %s on %s", word(peak.Name), counted(peak.Value, "record"), at)
	})
	list("Fullest disks", p.Disks, func(peak Peak, at string) string {
		return fmt.Sprintf("node %s %d%% on %s", peak.Name, peak.Value, at)
	})
	return lines
}
