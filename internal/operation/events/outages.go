package events

import (
	"slices"
	"strings"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// absence is a time in which a node was away, while its records are being collected.
type absence struct {
	Event
	hasReturned bool // its start is recorded
}

// findOutages makes one event of each absence of a node: its stop, what the others saw, and its start.
// It returns the records that are no part of one. records are in order of time.
func findOutages(records []record, slack int64) (outages []Event, rest []record) {
	var absences []*absence
	latest := map[problem.Resource]*absence{}
	for _, r := range records {
		r.Kind = kindOfFault(r)
		if r.Kind != Unreachable && r.Kind != eventreq.Stopped && r.Kind != eventreq.Started {
			rest = append(rest, r)
			continue
		}

		a := latest[r.Resource]
		if a == nil || !a.includes(r, slack) {
			a = &absence{Time: r.Time, Kind: Unreachable, Resource: r.Resource}
			absences = append(absences, a)
			latest[r.Resource] = a
		}
		a.add(r)
	}

	for _, a := range absences {
		outages = append(outages, a.Event)
	}
	return foldOwnSuspicions(outages, slack), rest
}

// foldOwnSuspicions folds what a node thought of the others under its own, longer absence. When it
// returns from a pause, it has not heard from them for as long, and suspects them for a moment.
func foldOwnSuspicions(outages []Event, slack int64) []Event {
	isFolded := make([]bool, len(outages))
	for i, e := range outages {
		if e.Kind != Unreachable || e.Ongoing || len(e.RecordedBy) != 1 {
			continue
		}
		owner := slices.IndexFunc(outages, func(own Event) bool {
			isAround := own.Time <= e.Time && e.Until <= own.Until+slack && own.duration() > e.duration()
			return own.Kind == Unreachable && own.Resource == problem.Node(e.RecordedBy[0]) && isAround
		})
		if owner >= 0 && !isFolded[owner] {
			outages[owner].Effects, isFolded[i] = append(outages[owner].Effects, e), true
		}
	}
	return without(outages, isFolded)
}

// kindOfFault gives the same kind to all records of one fault of a node, and leaves the others' kinds.
func kindOfFault(r record) string {
	switch {
	case r.Kind == brokerDown:
		return Unreachable
	case r.Kind != eventreq.Suspect:
		return r.Kind
	case strings.HasPrefix(r.Text, "unreachable"): // see health.Verdict.Evidence
		return Unreachable
	case strings.HasSuffix(r.Text, " is full"):
		return diskFull
	}
	return DiskFault
}

// includes reports whether a later record of the node belongs to this absence.
func (a *absence) includes(r record, slack int64) bool {
	switch {
	case a.hasReturned:
		// The others need a moment to see the start. They see a new fault only after its timeout.
		return r.Kind == Unreachable && r.Time <= a.Until+checkSkew && !r.Ongoing && r.Until <= a.Until+slack
	case a.Kind == eventreq.Stopped:
		return r.Kind != eventreq.Stopped
	case r.Kind == eventreq.Started && r.LastSeen != 0:
		return a.Ongoing || a.Open || a.Until >= r.LastSeen
	case r.Kind == eventreq.Started:
		return a.Ongoing || a.Open || r.Time <= a.Until+slack
	}
	return a.Ongoing || r.Time <= a.Until+checkSkew
}

func (a *absence) add(r record) {
	wasSeen := len(a.sources) > 0
	e := r.event()
	switch {
	case a.hasReturned:
		a.addSources(e)
	case r.Kind == Unreachable:
		if a.Detail == "" && r.id.kind == eventreq.Suspect {
			a.Detail = r.Text
		}
		a.absorb(e)
		a.Until = a.end()
	case r.Kind == eventreq.Stopped:
		a.absorb(e)
		a.Kind, a.Detail, a.Until = eventreq.Stopped, "", a.end()
	default:
		a.addSources(e)
		a.addStart(r, wasSeen)
	}
}

// addStart ends the absence, and names it by what the node found as it started.
func (a *absence) addStart(r record, wasSeen bool) {
	a.hasReturned = true
	a.Until, a.Ongoing, a.Open = r.Time, false, false
	a.Detail = r.Text // the release

	switch {
	case a.Kind == eventreq.Stopped:
		a.Kind = Restarted
	case r.LastSeen != 0:
		a.Kind = Crashed
		if !wasSeen {
			a.Time, a.beganAfter = min(r.LastSeen, r.Time), true
		}
	case r.isFirstStart:
		a.Kind, a.RecordedBy = FirstStart, []int32{r.Node}
	default: // its stop precedes the query
		a.Kind = eventreq.Started
	}
}

// faults can cause the consequences.
var faults = []string{
	FirstStart, eventreq.Started, eventreq.Stopped, Restarted, Crashed, Unreachable,
	DiskFault, diskFull, dirOffline,
}

// consequences are the problems that a node's fault brings about.
var consequences = []string{
	"check-failed", "election-waits", "failure-detected", "moves-stalled", "voter-down", "zookeeper-disconnected",
	noController, partitionOffline, quorumUnavailable, underMinISR, underReplicated,
}

// catchUpTime is how long, in milliseconds, a consequence may outlast its fault, as while replicas catch up.
const catchUpTime = 5 * 60_000

// foldConsequences moves each consequence into the Effects of the faults at its time (invariant 4).
// events are in order of time.
func foldConsequences(events []Event, slack int64) []Event {
	var causes []*Event
	for i := range events {
		if slices.Contains(faults, events[i].Kind) {
			causes = append(causes, &events[i])
		}
	}

	isFolded := make([]bool, len(events))
	for i, e := range events {
		var owners []*Event
		switch {
		case e.Kind == diskAboveLimit:
			owners = fullDiskOf(&e, causes)
		case slices.Contains(consequences, e.Kind):
			owners = faultsBehind(&e, causes, slack)
		}
		for _, owner := range owners {
			owner.Effects = append(owner.Effects, e)
		}
		isFolded[i] = len(owners) > 0

		// An outage of the quorum that no fault explains has consequences of its own.
		if e.Kind == quorumUnavailable && !isFolded[i] {
			causes = append(causes, &events[i])
		}
	}
	return without(events, isFolded)
}

// fullDiskOf returns the times at which a disk was full while it was above its limit, unless it still is above it.
func fullDiskOf(above *Event, causes []*Event) (full []*Event) {
	for _, c := range causes {
		if c.Kind == diskFull && c.Resource == above.Resource && c.Time <= above.Until && c.Until >= above.Time && (c.Ongoing || !above.Ongoing) {
			full = append(full, c)
		}
	}
	return full
}

// faultsBehind returns the faults at the time of a consequence, or nil if they leave its beginning or its end unexplained.
func faultsBehind(e *Event, causes []*Event, slack int64) []*Event {
	var near, during []*Event
	explainsBeginning, explainsEnd := false, false
	for _, c := range causes {
		lasts := c.Ongoing || c.Kind == eventreq.Stopped
		if c.Time > e.Until+slack || !lasts && c.end()+slack < e.Time {
			continue
		}
		explainsBeginning = explainsBeginning || c.Time <= e.Time+slack
		explainsEnd = explainsEnd || lasts || e.Until <= c.end()+catchUpTime

		near = append(near, c)
		if c.Time <= e.Until && (lasts || c.end() >= e.Time) {
			during = append(during, c)
		}
	}

	switch {
	case !explainsBeginning || !explainsEnd:
		return nil
	case len(during) > 0:
		return during
	}
	return near
}
