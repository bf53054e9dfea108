package events

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/sys/prose"
)

// Gap says why a broker's part of the history is missing, short, or not to be trusted.
type Gap struct {
	Node   int32    `json:"node"`
	Cause  GapCause `json:"cause"`
	Reason string   `json:"reason"` // a clause that fits one broker or several
}

// GapCause is the kind of a Gap.
type GapCause string

// The causes for which all of a broker's part is missing.
const (
	GapDown       GapCause = "down"
	GapSilent     GapCause = "no-response"
	GapKafka      GapCause = "kafka"
	GapOldRelease GapCause = "old-release"
	GapOff        GapCause = "history-off"
	GapDenied     GapCause = "denied"
	GapFailed     GapCause = "failed"
)

// The causes for a broker that has returned a history.
const (
	GapUnreadable GapCause = "unreadable"
	GapTruncated  GapCause = "truncated"
	GapBegins     GapCause = "begins-later"
	GapClock      GapCause = "clock"
)

var absences = map[GapCause]string{
	GapDown:       "down",
	GapSilent:     "no response",
	GapKafka:      "Apache Kafka keeps none",
	GapOldRelease: "releases before 0.14.0 keep none",
	GapOff:        "history.enable is false",
	GapDenied:     "access was denied",
}

// maxSkew is the difference between two clocks that is worth a warning.
const maxSkew = 5 * time.Second

func missingPart(node int32, cause GapCause, why string) part {
	return part{node: node, missing: &Gap{Node: node, Cause: cause, Reason: printableLine("is missing (" + why + ")")}}
}

// gapsOf returns what the parts lack of the time from since on.
func gapsOf(parts []part, since int64, zone *time.Location) []Gap {
	gaps := []Gap{}
	for _, p := range parts {
		add := func(cause GapCause, reason string) {
			gaps = append(gaps, Gap{Node: p.node, Cause: cause, Reason: printableLine(reason)})
		}
		switch {
		case p.missing != nil:
			gaps = append(gaps, *p.missing)
		case p.Error != "":
			add(GapUnreadable, "is incomplete ("+p.Error+")")
		case p.Truncated:
			add(GapTruncated, "is too long, so its oldest events are left out; select a shorter time, a topic, a group or a user")
		case p.Begins > since:
			add(GapBegins, "begins on "+time.UnixMilli(p.Begins).In(zone).Format("Jan 2 at 15:04"))
		}

		if p.skew > maxSkew {
			add(GapClock, "has times that are "+roughly(p.skew)+" ahead of this machine's clock")
		} else if p.skew < -maxSkew {
			add(GapClock, "has times that are "+roughly(-p.skew)+" behind this machine's clock")
		}
	}
	return gaps
}

// DescribeGaps returns one clause for each reason, which names its brokers.
func DescribeGaps(gaps []Gap) []string {
	var reasons []string
	nodes := map[string][]int32{}
	for _, g := range gaps {
		if nodes[g.Reason] == nil {
			reasons = append(reasons, g.Reason)
		}
		nodes[g.Reason] = append(nodes[g.Reason], g.Node)
	}

	clauses := make([]string, len(reasons))
	for i, reason := range reasons {
		clauses[i] = fmt.Sprintf("the history of %s %s %s", plural("broker", len(nodes[reason])), prose.Some(nodes[reason]), reason)
	}
	return clauses
}

// UnexplainedGaps leaves out that a broker's history begins later, if one of the events says so.
func (h *History) UnexplainedGaps() []Gap {
	return slices.DeleteFunc(slices.Clone(h.Gaps), func(g Gap) bool {
		isItsStart := func(e Event) bool { return e.Kind == FirstStart && slices.Contains(e.RecordedBy, g.Node) }
		return g.Cause == GapBegins && slices.ContainsFunc(h.Events, isItsStart)
	})
}
