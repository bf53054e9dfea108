package events

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// night is the time 0 of these tests, whose times are in seconds.
var night = time.Date(2026, 1, 31, 1, 0, 0, 0, time.Local)

func at(seconds int) int64 { return night.UnixMilli() + int64(seconds)*1000 }

func group(name string) problem.Resource {
	return problem.Resource{Kind: problem.KindGroup, Name: name}
}

// lasting returns what a node has recorded from one time until another.
func lasting(node int32, kind string, resource problem.Resource, from, until int) eventreq.Event {
	return eventreq.Event{Node: node, Kind: kind, Resource: resource, Time: at(from), Until: at(until)}
}

func suspect(by, node int32, from, until int) eventreq.Event {
	e := lasting(by, eventreq.Suspect, problem.Node(node), from, until)
	e.Text = "unreachable (broker 1: no response)"
	return e
}

func ofCluster(node int32, kind string, from, until int) eventreq.Event {
	return lasting(node, kind, problem.Cluster(), from, until)
}

func started(node int32, when int) eventreq.Event {
	return eventreq.Event{Node: node, Kind: eventreq.Started, Resource: problem.Node(node), Time: at(when), Text: "0.14.0"}
}

func startedAfterCrash(node int32, lastSeen, when int) eventreq.Event {
	e := started(node, when)
	e.LastSeen = at(lastSeen)
	return e
}

func stopped(node int32, when int) eventreq.Event {
	return eventreq.Event{Node: node, Kind: eventreq.Stopped, Resource: problem.Node(node), Time: at(when)}
}

func ongoing(e eventreq.Event) eventreq.Event {
	e.Ongoing = true
	return e
}

func withCount(e eventreq.Event, count int64, topics ...string) eventreq.Event {
	e.Count, e.Topics = count, topics
	return e
}

// change returns one of bob's. resource is "KIND NAME", and each value is NAME=NEW or NAME=OLD>NEW.
func change(when int, action, resource string, values ...string) eventreq.Event {
	kind, name, _ := strings.Cut(resource, " ")
	e := eventreq.Event{
		Node: 1, Kind: eventreq.Change, Time: at(when), Text: action, User: "User:bob", Client: "adminclient-7",
		Resource: problem.Resource{Kind: problem.Kind(kind), Name: name},
	}
	for _, value := range values {
		var v eventreq.Value
		v.Name, v.New, _ = strings.Cut(value, "=")
		if old, now, hasOld := strings.Cut(v.New, ">"); hasOld {
			v.Old, v.New = old, now
		}
		e.Values = append(e.Values, v)
	}
	return e
}

// responses returns the parts of brokers 1 to 3 at a time. Their histories begin a day before the night.
func responses(now int, recorded ...eventreq.Event) []part {
	parts := make([]part, 3)
	for i := range parts {
		parts[i].node = int32(i + 1)
		parts[i].Response = eventreq.Response{Now: at(now), Begins: at(-86400), Interval: 10_000, Step: 60_000}
	}
	for _, e := range recorded {
		parts[e.Node-1].Events = append(parts[e.Node-1].Events, e)
	}
	return parts
}

func expectTexts(t *testing.T, events []Event, want ...string) {
	t.Helper()
	var got []string
	for _, e := range events {
		got = append(got, e.Text)
	}
	if !slices.Equal(got, want) {
		t.Errorf("sentences =\n  %s\nwant\n  %s", strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

func linesOf(recorded ...eventreq.Event) []Event {
	return Condense(assemble(responses(86400, recorded...), Query{Since: night}).Events, time.Local)
}

func TestEachCauseIsOneLine(t *testing.T) {
	skipped := func(node int32, records int64) eventreq.Event {
		e := withCount(lasting(node, eventreq.Skipped, problem.Topic("clicks"), 500, 500), records)
		e.User, e.Client = "User:app", "reader"
		return e
	}
	logins := func(node int32, from int) eventreq.Event {
		e := withCount(ofCluster(node, eventreq.FailedLogins, from, from+30), 600)
		e.User, e.Address, e.Text = "bob", "10.0.0.7", "wrong password"
		return e
	}
	stalled := func(name string) eventreq.Event {
		e := lasting(1, "some-code", group(name), 0, 600)
		e.Text = name + " commits nothing"
		return e
	}

	for name, c := range map[string]struct {
		recorded []eventreq.Event
		want     []string
	}{
		"a kill with its consequences": {[]eventreq.Event{
			suspect(1, 3, 100, 139), suspect(2, 3, 101, 139), lasting(1, brokerDown, problem.Node(3), 120, 145),
			ofCluster(1, "voter-down", 110, 145), ofCluster(1, underReplicated, 105, 200), ofCluster(2, underMinISR, 108, 126),
			startedAfterCrash(3, 60, 140),
		}, []string{"node 3 crashed or was killed, and was down for 40 s; writes with acks=all were rejected for 18 s"}},
		"a crash that no peer saw": {[]eventreq.Event{startedAfterCrash(1, 60, 140)},
			[]string{"node 1 crashed or was killed, and was down for at most 1 min 20 s"}},
		"a freeze, after which only that node missed the others": {[]eventreq.Event{
			suspect(1, 3, 100, 130), suspect(3, 2, 129, 130), ofCluster(3, quorumUnavailable, 130, 132), lasting(3, "zookeeper-disconnected", problem.Node(3), 130, 132),
		}, []string{"node 3 was unreachable for 30 s"}},
		"a freeze soon after a crash": {[]eventreq.Event{suspect(1, 3, 100, 110), startedAfterCrash(3, 60, 111), suspect(1, 3, 116, 130)},
			[]string{"node 3 crashed or was killed, and was down for 11 s", "node 3 was unreachable for 14 s"}},
		"a node that flaps": {[]eventreq.Event{suspect(1, 3, 0, 10), suspect(1, 3, 100, 110), suspect(2, 3, 200, 205)},
			[]string{"node 3 was unreachable for 25 s (the total of 3 times, the last at 01:03:20)"}},
		"a restart": {[]eventreq.Event{stopped(2, 10), lasting(1, brokerDown, problem.Node(2), 15, 35), ofCluster(1, underReplicated, 12, 50), started(2, 30)},
			[]string{"node 2 was shut down, and started 20 s later with release 0.14.0"}},
		"a node that is still away": {[]eventreq.Event{ongoing(suspect(1, 3, 0, 7200)), ongoing(ofCluster(1, underReplicated, 5, 7200))},
			[]string{"node 3 has been unreachable for 2 h so far"}},
		"a consequence that outlasts a fault": {[]eventreq.Event{suspect(1, 3, 0, 10), ofCluster(1, underReplicated, 5, 7205)},
			[]string{"node 3 was unreachable for 10 s", "partitions lacked an in-sync replica for 2 h"}},
		"a consequence that precedes a fault": {[]eventreq.Event{ofCluster(1, underMinISR, 0, 300), suspect(1, 3, 290, 300)},
			[]string{"writes with acks=all were rejected for 5 min", "node 3 was unreachable for 10 s"}},
		"an outage of the quorum alone": {[]eventreq.Event{
			ofCluster(1, quorumUnavailable, 0, 60), lasting(1, "zookeeper-disconnected", problem.Node(1), 1, 60),
		}, []string{"the metadata quorum was unavailable for 1 min"}},
		"full disks": {[]eventreq.Event{
			lasting(2, diskAboveLimit, problem.Node(2), 0, 400), lasting(2, diskFull, problem.Node(2), 100, 160),
			lasting(1, diskFull, problem.Node(1), 110, 170), ofCluster(3, underMinISR, 120, 150),
		}, []string{"nodes 1, 2 had a full disk for 1 min 10 s; writes with acks=all were rejected for 30 s"}},
		"a loss that the coordinator and the leaders saw": {[]eventreq.Event{
			withCount(lasting(1, eventreq.Deleted, group("billing"), 0, 0), 339117, "clicks"), skipped(2, 300000), skipped(3, 39117),
		}, []string{"group billing lost 339,117 unread records of clicks to retention or a deletion"}},
		"a loss that only the leaders saw": {[]eventreq.Event{skipped(2, 1000), skipped(3, 1)},
			[]string{"a running consumer, app (client reader), lost 1,001 unread records of clicks to retention or a deletion"}},
		"failed logins": {[]eventreq.Event{logins(1, 0), logins(2, 5), logins(1, 300)},
			[]string{"1,800 logins failed as bob from 10.0.0.7 in 5 min 30 s: wrong password"}},
		"one problem of several groups": {[]eventreq.Event{stalled("a"), stalled("b"), stalled("c")},
			[]string{"problem for 10 min: a commits nothing (some-code); likewise groups b, c"}},
		"one command on several topics": {[]eventreq.Event{change(0, "DeleteTopics", "topic a"), change(0, "DeleteTopics", "topic b")},
			[]string{"bob deleted topics a, b"}},
		"a purge as by Streams": {[]eventreq.Event{
			change(0, "DeleteRecords", "topic a", "offset.0=10"), change(30, "DeleteRecords", "topic a", "offset.0=20"),
		}, []string{"bob deleted records of topic a (partition 0 before offset 20) (2 times, the last at 01:00:30)"}},
		"a last deletion that had no effect": {[]eventreq.Event{
			change(0, "DeleteRecords", "topic a", "offset.0=10"), change(1, "DeleteRecords", "topic a", "offset.0=90"),
			change(2, "DeleteRecords", "topic a", "offset.0=5"),
		}, []string{"bob deleted records of topic a (partition 0 before offset 90) (3 times, the last at 01:00:02)"}},
		"deletions before and after one of all records": {[]eventreq.Event{
			change(0, "DeleteRecords", "topic a", "offset.0=10"), change(1, "DeleteRecords", "topic a", "offset.0=-1"),
			change(2, "DeleteRecords", "topic a", "offset.0=5"),
		}, []string{"bob deleted records of topic a (all of partition 0, partition 0 before offset 5) (3 times, the last at 01:00:02)"}},
		"a deletion that went to three leaders": {[]eventreq.Event{
			change(0, "DeleteRecords", "topic a", "offset.10=-1"), change(1, "DeleteRecords", "topic a", "offset.2=-1"),
			change(2, "DeleteRecords", "topic a", "offset.0=7"),
		}, []string{"bob deleted records of topic a (partition 0 before offset 7, all of partition 2, all of partition 10) (3 times, the last at 01:00:02)"}},
		"changes back and forth": {[]eventreq.Event{
			change(0, "AlterConfigs", "topic a", "x=1>2"), change(9, "AlterConfigs", "topic a", "x=2>1"), change(19, "AlterConfigs", "topic a", "x=1>2"),
		}, []string{"bob set x of a from 1 to 2", "bob set x of a from 2 to 1", "bob set x of a from 1 to 2"}},
	} {
		t.Run(name, func(t *testing.T) { expectTexts(t, linesOf(c.recorded...), c.want...) })
	}
}

func TestADeletionIsNoRepeatOfSomeoneElses(t *testing.T) {
	deletion := func(when int, address, client string, isRoutine bool) eventreq.Event {
		e := change(when, "DeleteRecords", "topic a", "offset.0=5")
		e.User, e.Address, e.Client, e.Routine = "User:ANONYMOUS", address, client, isRoutine
		return e
	}
	h := assemble(responses(1000,
		deletion(0, "192.0.2.1", "app-1-admin", true), deletion(10, "192.0.2.2", "app-2-admin", true),
		deletion(20, "192.0.2.2", "adminclient-1", false), deletion(30, "192.0.2.3", "adminclient-2", false),
	), Query{Since: night, All: true})

	const deed = " deleted records of topic a (partition 0 before offset 5)"
	expectTexts(t, Condense(h.Events, time.Local),
		"someone at 192.0.2.2 (client app-2-admin)"+deed+" (2 times, the last at 01:00:10)",
		"someone at 192.0.2.2"+deed, "someone at 192.0.2.3"+deed)
}

func TestClientsThatTakeTurnsToDeleteGetALineEach(t *testing.T) {
	deletion := func(when int, client string) eventreq.Event {
		e := change(when, "DeleteRecords", "topic a", "offset.0=5")
		e.Client = client
		return e
	}
	h := assemble(responses(1000,
		deletion(0, "one"), deletion(10, "two"), deletion(20, "one"), deletion(30, "two"),
		change(40, "AlterConfigs", "topic a", "x=1>2"), deletion(50, "one"), change(60, "AlterConfigs", "topic a", "x=1>2"),
	), Query{Since: night})

	const deed = " deleted records of topic a (partition 0 before offset 5)"
	expectTexts(t, Condense(h.Events, time.Local),
		"bob (client one)"+deed+" (2 times, the last at 01:00:20)", "bob (client two)"+deed+" (2 times, the last at 01:00:30)",
		"bob set x of a from 1 to 2", "bob (client one)"+deed, "bob set x of a from 1 to 2")
}

func TestEachOfTwoEqualLossesIsCountedOnce(t *testing.T) {
	var recorded []eventreq.Event
	for _, name := range []string{"billing", "dashboard"} {
		skipped := withCount(lasting(2, eventreq.Skipped, problem.Topic("clicks"), 500, 500), 900)
		skipped.User, skipped.Client = "User:app", name+"-app"
		recorded = append(recorded, withCount(lasting(1, eventreq.Deleted, group(name), 0, 0), 900, "clicks"), skipped)
	}

	events := assemble(responses(1000, recorded...), Query{Since: night}).Events
	losses := slices.DeleteFunc(events, func(e Event) bool { return e.Kind != eventreq.Deleted && e.Kind != eventreq.Skipped })
	if len(losses) != 2 {
		t.Errorf("losses = %+v, want 2", losses)
	}
}

func TestTheFirstStartOfAClusterIsOneLineAndNothingToSummarize(t *testing.T) {
	parts := responses(100,
		started(1, 0), started(2, 1), started(3, 30), suspect(1, 3, 5, 30),
		ofCluster(1, "voter-down", 10, 40), ofCluster(3, quorumUnavailable, 30, 31), ongoing(ofCluster(1, "default-single-copy", 10, 100)))
	for i := range parts {
		parts[i].Begins = parts[i].Events[0].Time
	}
	h := assemble(parts, Query{Since: night.Add(-RecentTime)})

	expectTexts(t, Condense(h.Events, time.Local)[:1], "nodes 1, 2, 3 started with release 0.14.0, and the history begins")
	if summary := Summarize(h.Events); summary != "" {
		t.Errorf("summary = %q, want none", summary)
	}
	if gaps := h.UnexplainedGaps(); len(gaps) > 0 || len(h.Gaps) != 3 {
		t.Errorf("unexplained gaps = %v of %v, want none of three", gaps, h.Gaps)
	}
}

func TestASummaryCountsTheWorstFirst(t *testing.T) {
	h := assemble(responses(1000,
		change(0, "DeleteTopics", "topic a"), change(5, "DeleteTopics", "topic b"), suspect(1, 3, 10, 20), suspect(2, 3, 10, 20),
		withCount(lasting(1, eventreq.Deleted, group("g"), 30, 30), 5, "c"), stopped(1, 100), started(1, 110),
	), Query{Since: night})
	if got, want := Summarize(h.Events), "unread records lost in 1 topic, 1 node failure, 1 restart, 2 changes"; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}

func TestTheCleanRestartOfARemovedNodeIsNoFailure(t *testing.T) {
	// The others have only missed node 4. They have suspected node 5.
	h := assemble(responses(1000,
		lasting(1, brokerDown, problem.Node(4), 15, 35), ofCluster(2, underReplicated, 12, 50),
		lasting(1, brokerDown, problem.Node(5), 500, 540), suspect(2, 5, 501, 530),
	), Query{Since: night})
	if got, want := Summarize(h.Events), "1 node failure, 1 node absence"; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}

func TestASummaryCountsALossOnceThatTwoCoordinatorsHaveSeen(t *testing.T) {
	h := assemble(responses(1000,
		withCount(lasting(1, eventreq.Deleted, group("g"), 30, 40), 5, "c"),
		withCount(lasting(2, eventreq.Deleted, group("g"), 300, 300), 7, "c"),
	), Query{Since: night})
	expectTexts(t, Condense(h.Events, time.Local), "group g lost 12 unread records of c to retention or a deletion")

	// The leader has seen the consumer skip a part of those.
	h.Events = append(h.Events, assemble(responses(1000, withCount(lasting(3, eventreq.Skipped, problem.Topic("c"), 400, 400), 9)), Query{Since: night}).Events...)
	if got, want := Summarize(h.Events), "unread records lost in 1 topic"; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}

func TestASummaryHasTheLossOfAShareGroupWithSeveralTopics(t *testing.T) {
	h := assemble(responses(1000, withCount(lasting(1, eventreq.Deleted, group("workers"), 30, 40), 5)), Query{Since: night})
	if got, want := Summarize(h.Events), "unread records lost"; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}

func TestASummaryDoesNotCallTheRebalancesOfADeploymentALoop(t *testing.T) {
	h := assemble(responses(1000, withCount(lasting(1, eventreq.Rebalances, group("web"), 30, 90), 6)), Query{Since: night})
	if got, want := Summarize(h.Events), "1 rebalance burst"; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}

func TestTheLatestEventsKeepALossAndNoCauseInThePresentTense(t *testing.T) {
	past := lasting(1, "some-code", group("g"), 9000, 9060)
	past.Text = "g is stuck"
	recorded := []eventreq.Event{withCount(lasting(1, eventreq.Deleted, group("g"), 0, 0), 5, "c"), past, ongoing(lasting(1, "other-code", group("g"), 9100, 9200))}
	for i := range 10 {
		recorded = append(recorded, change(100*(i+1), "OffsetCommit", "group g", fmt.Sprintf("offset.c-0=%d", i)))
	}

	latest := Latest(assemble(responses(9200, recorded...), Query{Since: night}).Events)
	if len(latest) != 6 {
		t.Fatalf("number of lines = %d, want the loss and five others", len(latest))
	}
	expectTexts(t, []Event{latest[0], latest[5]},
		"group g lost 5 unread records of c to retention or a deletion", "group g had the problem some-code for 1 min")
}

func TestEachBrokerThatIsMissingIsNamed(t *testing.T) {
	parts := responses(0)
	parts[1].Truncated, parts[2].skew = true, -time.Minute
	parts = append(parts, missingPart(4, GapDown, absences[GapDown]), missingPart(5, GapDown, absences[GapDown]))

	got := DescribeGaps(assemble(parts, Query{Since: night}).Gaps)
	want := []string{
		"the history of broker 2 is too long, so its oldest events are left out; select a shorter time, a topic, a group or a user",
		"the history of broker 3 has times that are 1 min behind this machine's clock",
		"the history of brokers 4, 5 is missing (down)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("gaps = %q, want %q", got, want)
	}
}

func TestTimesWithinSentencesAreInTheReadersZone(t *testing.T) {
	_, east := night.Zone()
	zone := time.FixedZone("two hours ahead", east+2*3600)
	parts := responses(100, change(0, "DeleteRecords", "topic a", "offset.0=10"), change(30, "DeleteRecords", "topic a", "offset.0=20"))
	parts[0].Begins = at(60)
	h := assemble(parts, Query{Since: night, Zone: zone})

	for want, got := range map[string]string{
		"the last at 03:00:30":      Condense(h.Events, zone)[0].Text,
		"begins on Jan 31 at 03:01": h.Gaps[0].Reason,
		"on Jan 31 03:00":           Peaks{Lags: []Peak{{Name: "g", Value: 1, Time: at(0)}}}.Describe(zone)[0],
	} {
		if !strings.Contains(got, want) {
			t.Errorf("sentence = %q, want %q in it", got, want)
		}
	}
}

func TestAHistoryThatIsNotKeptDiffersFromAnOutage(t *testing.T) {
	for cause, want := range map[GapCause]bool{GapKafka: true, GapOldRelease: true, GapOff: true, GapSilent: false} {
		err := failureOf([]part{missingPart(1, cause, absences[cause]), missingPart(2, GapDown, absences[GapDown])})
		if _, got := errors.AsType[NotKeptError](err); got != want {
			t.Errorf("%q is a NotKeptError: %v, want %v", err, got, want)
		}
	}
}
