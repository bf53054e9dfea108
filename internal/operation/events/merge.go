package events

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// checkSkew is how far apart, in milliseconds, two brokers record what they learn at the same moment.
const checkSkew = 1500

// build returns the events of some records, oldest first. interval is the time between two checks of a broker.
func build(records []record, interval int64) []Event {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b record) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Node, b.Node)) })

	// Each broker checks at its own times, so one may see a problem a whole interval after another.
	slack := interval + checkSkew
	outages, records := findOutages(records, slack)
	events := append(merge(records, slack), outages...)
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.Time, b.Time) })

	events = joinLosses(foldConsequences(events, slack))
	for i := range events {
		events[i].addText()
	}
	return events
}

// mergeKey is what the records of one lasting event have in common.
type mergeKey struct {
	kind                  string
	resource              problem.Resource
	topics                string
	user, client, address string
}

func mergeKeyOf(e *Event) mergeKey {
	key := mergeKey{kind: e.Kind, resource: e.Resource, topics: strings.Join(e.Topics, " ")}
	switch e.Kind {
	case eventreq.Skipped:
		key.user, key.client = e.User, e.Client
	case eventreq.FailedLogins:
		key.user, key.address = e.User, e.Address
	}
	return key
}

// merge makes one event of the lasting records that are about the same thing at the same time.
func merge(records []record, slack int64) []Event {
	events := make([]Event, 0, len(records))
	latest := map[mergeKey]int{}
	for _, r := range records {
		e := r.event()
		if e.Until == 0 {
			events = append(events, e)
			continue
		}

		key := mergeKeyOf(&e)
		if i, seen := latest[key]; seen && (e.Time <= events[i].Until+slack || events[i].Ongoing) {
			events[i].absorb(e)
			continue
		}
		latest[key] = len(events)
		events = append(events, e)
	}
	return events
}

// isCountedApart reports whether each broker counts only its own share of an event. For the other
// kinds, two brokers that have a count have counted the same things.
func isCountedApart(kind string) bool {
	return kind == eventreq.Deleted || kind == eventreq.Skipped || kind == eventreq.Rebalances || kind == eventreq.FailedLogins
}

// absorb adds another view of the same event.
func (e *Event) absorb(other Event) {
	if isCountedApart(e.Kind) {
		e.Count += other.Count
	} else {
		e.Count = max(e.Count, other.Count)
	}

	if other.end() > e.end() {
		e.Until, e.Open = other.end(), other.Open
		if e.Kind == eventreq.WriteJump { // a Follower has seen more of it
			e.Detail, e.User, e.Client = other.Detail, other.User, other.Client
		}
	}
	e.Time = min(e.Time, other.Time)
	e.Ongoing = e.Ongoing || other.Ongoing
	e.Open = e.Open && !e.Ongoing
	e.addSources(other)
}

func (e *Event) addSources(other Event) {
	e.sources = append(e.sources, other.sources...)
	e.RecordedBy = slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.RecordedBy, other.RecordedBy))))
}

// joinLosses folds what a consumer has skipped under a group's loss of the same records. Both the group's
// coordinator and the leaders that the consumer fetches from record such a loss, in either order.
func joinLosses(events []Event) []Event {
	type loss struct {
		topic   string
		records int64
	}
	// Groups that stood at the same offsets lose the same number of records.
	ofGroups := map[loss][]*Event{}
	for i, e := range events {
		if e.Kind == eventreq.Deleted && len(e.Topics) == 1 {
			key := loss{e.Topics[0], e.Count}
			ofGroups[key] = append(ofGroups[key], &events[i])
		}
	}

	isFolded := make([]bool, len(events))
	for i, e := range events {
		key := loss{e.Resource.Name, e.Count}
		if owners := ofGroups[key]; len(owners) > 0 && e.Kind == eventreq.Skipped {
			owners[0].Effects, isFolded[i] = []Event{e}, true
			ofGroups[key] = owners[1:]
		}
	}
	return without(events, isFolded)
}

func without(events []Event, isFolded []bool) []Event {
	kept := make([]Event, 0, len(events))
	for i, e := range events {
		if !isFolded[i] {
			kept = append(kept, e)
		}
	}
	return kept
}
