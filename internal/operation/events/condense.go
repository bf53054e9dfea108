package events

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// The longest pauses, in milliseconds, within what becomes one line.
const (
	repeatPause  = 10 * 60_000 // between repeats
	commandPause = 2000        // between the changes of one command
	startPause   = 10 * 60_000 // between the first starts of a cluster's nodes
)

// Condense returns the lines of a list that a person reads. Repeats become one line with a count, and so do
// the same change of several resources and the same problem of several at one time. Such a line has the
// fields of its first event, and lasts until the end of its last. zone is that of the times in its sentence.
func Condense(events []Event, zone *time.Location) []Event {
	return joinSiblings(joinRepeats(events, zone))
}

// runKey names the run that an event may continue. The order of deletions of records does not matter, so each
// author of those has a run of its own, until another change of the topic.
type runKey struct {
	mergeKey
	deleter      string
	otherChanges int // before the deletion
}

// deleterOf returns who may share a line of deletions, which names only its last author. Without logins
// everyone is the same user, so only an application's instances may differ in their clients and addresses.
func deleterOf(e *Event) string {
	if e.Routine {
		return "application " + e.User
	}
	return "person " + person(e.User, e.Client, e.Address)
}

// joinRepeats joins the events that happen to one resource again and again.
func joinRepeats(events []Event, zone *time.Location) []Event {
	var runs [][]Event
	latest := map[runKey]int{}
	otherChanges := map[mergeKey]int{}
	for _, e := range events {
		key := runKey{mergeKey: mergeKeyOf(&e)}
		if e.Kind == eventreq.Change {
			key.topics = "" // any other change ends a run, or the list would hide which came last
		}
		if e.Action == "DeleteRecords" {
			delete(latest, key)
			key.deleter, key.otherChanges = deleterOf(&e), otherChanges[key.mergeKey]
		} else {
			otherChanges[key.mergeKey]++
		}

		if i, seen := latest[key]; seen && repeats(&runs[i][len(runs[i])-1], &e) {
			runs[i] = append(runs[i], e)
			continue
		}
		latest[key] = len(runs)
		runs = append(runs, []Event{e})
	}

	lines := make([]Event, len(runs))
	for i, run := range runs {
		lines[i] = lineOfRepeats(run, zone)
	}
	return lines
}

func repeats(last, e *Event) bool {
	switch {
	case e.Time > last.end()+repeatPause:
		return false
	case e.Kind != eventreq.Change:
		return true
	}

	// Kafka Streams deletes the records that it has processed twice a minute, and a consumer commits as often.
	isProgress := e.Action == "DeleteRecords" || e.Action == "OffsetCommit" && e.Routine && last.Routine
	isSameRequest := e.Action == last.Action && e.User == last.User && e.Outcome == last.Outcome
	return e.Text == last.Text || isProgress && isSameRequest
}

// furthestDeletions returns the highest offset of each partition in a run of deletions. A client sends each leader a
// request of its own, so the last event alone lacks the partitions of the other leaders. A deletion of all records
// covers the earlier ones, and stands beside a later one, since its offset is not known.
func furthestDeletions(run []Event) []eventreq.Value {
	type key struct {
		name  string
		isAll bool
	}
	highest := map[key]eventreq.Value{}
	for _, e := range run {
		for _, v := range e.Values {
			k := key{v.Name, v.New == allRecords}
			if k.isAll {
				delete(highest, key{name: v.Name})
			}
			if compareNumbers(v.New, highest[k].New) > 0 {
				highest[k] = v
			}
		}
	}
	return slices.SortedFunc(maps.Values(highest), func(a, b eventreq.Value) int {
		return cmp.Or(compareNumbers(a.Name, b.Name), cmp.Compare(a.New, b.New))
	})
}

func lineOfRepeats(run []Event, zone *time.Location) Event {
	line, last := run[0], run[len(run)-1]
	if len(run) == 1 {
		return line
	}
	subject := subjectOf(run[:1])
	line.Until, line.Ongoing = last.end(), last.Ongoing

	// total has the sum of the lengths and counts, from which the sentence is written.
	total := last
	total.Time, total.Until, total.Count, total.Effects = 0, 0, 0, nil
	for _, e := range run {
		total.Until += e.duration().Milliseconds()
		total.Count += e.Count
		total.Effects = append(total.Effects, e.Effects...)
		total.Open = total.Open || e.Open
		if e.peak > total.peak {
			total.peak, total.Detail, total.User, total.Client = e.peak, e.Detail, e.User, e.Client
		}
	}
	line.Count, line.Effects, line.Open = total.Count, total.Effects, total.Open

	lastAt := time.UnixMilli(last.Time).In(zone).Format(time.TimeOnly)
	switch {
	case isCountedApart(line.Kind): // its count already says how often
		line.Text = line.describe(subject)
	case line.Kind == eventreq.Change:
		if last.Action == "DeleteRecords" {
			last.Values = furthestDeletions(run)
			last.Text = last.describe(subject)
		}
		line.Text = fmt.Sprintf("%s (%d times, the last at %s)", last.Text, len(run), lastAt)
	default:
		line.Text = fmt.Sprintf("%s (the total of %d times, the last at %s)", total.describe(subject), len(run), lastAt)
	}
	line.isRepeated = !isCountedApart(line.Kind)
	return line
}

// siblingKey is what the events have in common that are one line if they happen together.
type siblingKey struct {
	kind     string
	resource problem.Kind
	shape    string
}

// joinSiblings joins the events that happen to several resources at once.
func joinSiblings(events []Event) []Event {
	var families [][]Event
	latest := map[siblingKey]int{}
	for _, e := range events {
		key, pause, isJoinable := siblingKeyOf(&e)
		if i, seen := latest[key]; isJoinable && seen && e.Time <= families[i][len(families[i])-1].end()+pause {
			families[i] = append(families[i], e)
			continue
		}
		if isJoinable {
			latest[key] = len(families)
		}
		families = append(families, []Event{e})
	}

	lines := make([]Event, len(families))
	for i, family := range families {
		lines[i] = lineOfSiblings(family)
	}
	return lines
}

func siblingKeyOf(e *Event) (key siblingKey, pause int64, isJoinable bool) {
	key = siblingKey{kind: e.Kind, resource: e.Resource.Kind}
	switch {
	case e.isRepeated || e.Resource.Name == "":
		return key, 0, false
	case e.Kind == eventreq.Change:
		key.shape = describeChange(e, "")
		return key, commandPause, true
	case e.Kind == FirstStart:
		key.shape = e.Detail
		return key, startPause, true
	}
	key.shape = fmt.Sprint(e.Ongoing)
	return key, 0, e.isProblem() || e.Kind == diskFull || e.Kind == partitionOffline
}

func lineOfSiblings(family []Event) Event {
	line := family[0]
	if len(family) == 1 {
		return line
	}

	line.Effects = nil
	for _, e := range family {
		line.Effects = append(line.Effects, e.Effects...)
		if e.Until > line.Until {
			line.Until, line.Open = e.Until, e.Open
		}
	}

	if line.isProblem() { // the broker's words name only the first
		line.Text = family[0].Text + "; likewise " + subjectOf(family[1:])
		return line
	}
	if line.Resource.Kind == problem.KindNode {
		family = slices.SortedFunc(slices.Values(family), compareNodes)
	}
	line.Text = line.describe(subjectOf(family))
	return line
}

func compareNodes(a, b Event) int { return compareNumbers(a.Resource.Name, b.Resource.Name) }

// compareNumbers orders texts that differ only in a number by that number.
func compareNumbers(a, b string) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}
