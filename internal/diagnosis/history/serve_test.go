package history

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/clients"
	"barnabas/internal/sys/audit"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyARequestThatChangesNothingIsRoutine(t *testing.T) {
	for _, c := range []struct {
		value   audit.Value
		routine bool
	}{
		{audit.Value{Name: "retention.ms", Old: "1", Text: "1"}, true},
		{audit.Value{Name: "retention.ms", Old: audit.Unset, Text: audit.Deleted}, true},
		{audit.Value{Name: "retention.ms", Old: "1", Text: "2"}, false},
		{audit.Value{Name: "retention.ms", Old: "1", Text: audit.Deleted}, false},
		{audit.Value{Name: "subtract.cleanup.policy", Old: "compact", Text: "compact"}, false},
		{audit.Value{Name: "ssl.key.password", Old: audit.Hidden, Text: audit.Hidden}, false},
		{audit.Value{Name: "old.is.unknown"}, false},
	} {
		if got := isRoutine(audit.Event{Outcome: audit.Success, Values: []audit.Value{c.value}}); got != c.routine {
			t.Errorf("%+v is routine: %t, want %t", c.value, got, c.routine)
		}
	}
}

func TestAResponseKeepsTheNewestEventsThatFit(t *testing.T) {
	r := newRig(t)
	values := make([]audit.Value, 1000)
	for i := range values {
		values[i] = audit.Value{Name: "n", Text: strings.Repeat("\x01", 1000)} // JSON takes six bytes for each
	}
	for i := range 10 {
		r.changeTopic(fmt.Sprint("topic", i), values...)
		r.settle()
	}

	out := r.ask(eventreq.Request{})
	encoded, err := json.Marshal(out.Events)
	r.check(err)
	if len(encoded) > maxEventBytes || !out.Truncated || len(out.Events) == 0 {
		t.Fatalf("%d events in %d bytes, truncated = %t; want some in at most %d, and truncated", len(out.Events), len(encoded), out.Truncated, maxEventBytes)
	}
	if last := out.Events[len(out.Events)-1]; last.Resource.Name != "topic9" || last.Values[len(last.Values)-1].Name != "omitted" {
		t.Errorf("the last event is of %s, want topic9 with a count of omitted values", last.Resource)
	}
}

func TestAnyRangeOfTimesIsServed(t *testing.T) {
	r := newRig(t)
	r.addSample(r.now(), eventreq.Figures{Disk: 1})
	times := []int64{math.MinInt64, -1, 1, math.MaxInt64}
	for _, since := range times {
		for _, until := range times {
			if out := r.ask(eventreq.Request{Since: since, FiguresSince: since, Until: until}); out.Step <= 0 {
				t.Errorf("from %d to %d: step = %d, want a positive one", since, until, out.Step)
			}
		}
	}
}

func TestNoEventNamesAHiddenResource(t *testing.T) {
	r := newRig(t)
	for _, a := range []audit.Event{
		{Action: "DeleteTopics", ResourceType: "topic", Resource: "hidden"},
		{Action: "DELETE /subjects/{subject}", ResourceType: "subject", Resource: "hidden-value"},
		{Action: "CreateDelegationToken", ResourceType: "delegation-token", Resource: "hidden"},
		{Action: "DeleteAcls", ResourceType: "acl-filter", Resource: "hidden", Values: []audit.Value{{Name: "resource_type", Text: "Any"}}},
		{Action: "AlterPartition", ResourceType: "cluster", Values: []audit.Value{{Name: "isr.hidden.v1-0", Text: "[1]"}}},
		{Action: eventreq.Command, ResourceType: "link", Values: []audit.Value{{Name: "topics", Text: "[open hidden]"}}},
		{Action: "OffsetCommit", ResourceType: "group", Resource: "g", Topics: []string{"hidden-", "hidden-1", "open"}, Values: []audit.Value{
			{Name: "offset.hidden--0"}, {Name: "offset.hidden-1--1"}, {Name: "error.hidden-1"}, {Name: "offset.open-0"},
		}},
		{Action: "DeleteGroups", ResourceType: "group", Resource: strings.Repeat("g", audit.MaxText) + "... (hidden)"},
	} {
		a.Outcome = audit.Success
		r.Audited(a)
	}

	// The topic in this text is deleted before anybody reads it.
	r.o.Metadata.Update(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{
		{Topic: "hidden", PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1}}},
	}})
	r.touch(eventreq.Rebalances, problem.Resource{Kind: problem.KindGroup, Name: "g"}, "", time.Minute, func(e *episode) bool {
		e.Text = "cannot seek to hidden-0."
		return true
	})
	r.o.Metadata = metadata.New()

	encoded, err := json.Marshal(r.ask(eventreq.Request{}).Events)
	r.check(err)
	text := strings.NewReplacer(eventreq.ValueHidden, "", "to (hidden)", "").Replace(string(encoded))
	if strings.Contains(text, "hidden") || !strings.Contains(text, "offset.open-0") || !strings.Contains(text, "cannot seek") {
		t.Errorf("events = %s, want the offset in the open topic and the rebalances, and no hidden name", encoded)
	}
}

func TestAGroupsLossInAHiddenTopicIsHidden(t *testing.T) {
	r := newRig(t)
	for _, topic := range []string{"hidden", "open"} {
		r.touch(eventreq.Deleted, groupResource("g"), topic, time.Minute, func(e *episode) bool {
			e.Topics, e.Count = []string{topic}, 3
			return true
		})
	}

	if events := r.ask(eventreq.Request{}).Events; len(events) != 1 || events[0].Topics[0] != "open" {
		t.Errorf("events = %+v, want only the loss in the open topic", events)
	}
}

func TestFailedLoginsAreSummedWithinABound(t *testing.T) {
	const sources, attempts = 3 * maxLoginSources, 10
	r := newRig(t)
	for i := range sources * attempts {
		r.LoginFailed(clients.Identity{Principal: "User:bob", Address: fmt.Sprint("2001:db8::", i%sources), ClientID: "hunter2"}, "wrong password")
	}
	r.pass(loginQuiet + time.Second)
	r.endEpisodes(r.now(), true)
	r.settle()
	r.reopen()

	events := r.ask(eventreq.Request{}).Events
	if len(events) != maxLoginSources+1 {
		t.Fatalf("%d events, want %d and one for the rest", len(events), maxLoginSources)
	}
	for _, e := range events {
		want := int64(attempts)
		if e.Address == "" {
			want *= sources - maxLoginSources
		}
		if e.Count != want || e.Open || e.Client != "" {
			t.Errorf("event = %+v, want an ended one with the count %d and no client id", e, want)
		}
	}
}

func TestRecordsThatAConsumerAsksForAgainCountOnce(t *testing.T) {
	r := newRig(t)
	fetch := func(client string, partition int32, offset, start int64) {
		r.Skipped(wire.TopicPartition{Topic: "clicks", Partition: partition}, offset, start, "User:bob", client)
		r.countSkip(<-r.lateFetches)
	}
	fetch("sink", 0, 10, 100)
	fetch("sink", 0, 10, 100)
	fetch("sink", 0, 10, 150)
	fetch("sink", 1, 5, 10)
	fetch("stopped at a marker", 0, 149, 150)
	fetch("barnabas-ui", 0, 10, 150)
	fetch("barnabas-mirror-standby", 0, 10, 150)

	if events := r.ask(eventreq.Request{}).Events; len(events) != 1 || events[0].Count != 145 {
		t.Errorf("events = %+v, want one with the count 145", events)
	}
}

func TestAFetchNeitherWaitsNorAllocates(t *testing.T) {
	r := newRig(t)
	r.mu.Lock()
	defer r.mu.Unlock()
	allocations := testing.AllocsPerRun(2*maxLateFetches, func() { r.Skipped(wire.TopicPartition{Topic: "clicks"}, 1, 2, "User:bob", "sink") })
	if allocations != 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}

func TestAStartTellsACrashFromAStop(t *testing.T) {
	r := newRig(t)
	lastSeen := func() int64 {
		r.settle()
		r.reopen()
		r.pass(time.Hour)
		r.recordStart(r.now())
		events := r.ask(eventreq.Request{Since: r.now()}).Events
		return events[len(events)-1].LastSeen
	}
	if got := lastSeen(); got != 0 {
		t.Errorf("the first start has the last time %d, want 0", got)
	}

	r.Close()
	if got := lastSeen(); got != 0 {
		t.Errorf("a start after a stop has the last time %d, want 0", got)
	}

	r.pass(time.Minute)
	r.addSample(r.now(), eventreq.Figures{})
	r.endPeriod(0)
	if want, got := r.now(), lastSeen(); got != want {
		t.Errorf("a start after a kill has the last time %d, want %d", got, want)
	}
}

func TestAnIdleBrokerWritesOnceAnHourAndReportsEveryMinute(t *testing.T) {
	const hours = 5
	r := newRig(t)
	began := r.now()
	for range hours * 60 * 6 {
		r.pass(10 * time.Second)
		r.addSample(r.now(), eventreq.Figures{Disk: 40, Lag: map[string]int64{"stopped": 7}})
	}
	r.settle()
	if lines := strings.Count(r.file("/a/.barnabas_history_figures"), "\n"); lines != hours {
		t.Errorf("%d lines, want %d", lines, hours)
	}

	since := began + (90 * time.Minute).Milliseconds()
	figures := r.ask(eventreq.Request{FiguresSince: since, Until: since + (2 * time.Hour).Milliseconds() - 1}).Figures
	if len(figures) != 120 {
		t.Errorf("%d steps in two hours, want 120", len(figures))
	}
	for _, f := range figures {
		if f.Disk != 40 || f.Lag["stopped"] != 7 {
			t.Fatalf("figures = %+v, want a disk at 40%% and a lag of 7", f)
		}
	}
}

func TestFiguresListTheBusiestTopicsAndSumTheRest(t *testing.T) {
	r := newRig(t)
	sample := eventreq.Figures{Topics: map[string]eventreq.Traffic{}}
	for i := range int64(30) {
		sample.Topics[fmt.Sprint("topic", i+1)] = eventreq.Traffic{In: i + 1}
	}
	r.addSample(r.now(), sample)
	r.endPeriod(0)

	topics := r.ask(eventreq.Request{FiguresSince: r.now()}).Figures[0].Topics
	if len(topics) != mostListed+1 || topics["topic11"].In != 11 || topics[""].In != 55 {
		t.Errorf("topics = %+v, want topic11 to topic30, and 55 bytes for the rest", topics)
	}
}

func TestAFullResponseHasTheNewestEventsThatAreSelected(t *testing.T) {
	const changes = 2 * maxEvents
	r := newRig(t)
	r.changeTopic("early")
	for i := range changes {
		r.changeTopic(fmt.Sprint("topic", i))
		if i%1000 == 0 {
			r.settle()
		}
	}

	out := r.ask(eventreq.Request{})
	first, want := out.Events[0].Resource.Name, fmt.Sprint("topic", changes-maxEvents)
	if len(out.Events) != maxEvents || first != want || !out.Truncated {
		t.Errorf("%d events from %s on, truncated: %t; want %d from %s on, truncated", len(out.Events), first, out.Truncated, maxEvents, want)
	}
	if out := r.ask(eventreq.Request{Topic: "early"}); len(out.Events) != 1 || out.Truncated {
		t.Errorf("%d events of the first topic, truncated: %t; want its one", len(out.Events), out.Truncated)
	}
}

func TestFiguresKeepANameThatJSONEscapes(t *testing.T) {
	r := newRig(t)
	r.addSample(r.now(), eventreq.Figures{Lag: map[string]int64{"r&d": 7}})
	r.endPeriod(0)
	if lag := r.ask(eventreq.Request{FiguresSince: r.now()}).Figures[0].Lag; lag["r&d"] != 7 {
		t.Errorf("lags = %v, want 7 for r&d", lag)
	}
}

// BenchmarkServeAWeek is one broker's part of events --since 7d, with every list of the figures full.
func BenchmarkServeAWeek(b *testing.B) {
	r := newRig(b)
	began := r.now()
	for minute := range int64(7 * 24 * 60) {
		sample := eventreq.Figures{Disk: 40, Topics: map[string]eventreq.Traffic{}, Lag: map[string]int64{}}
		for i := range int64(mostListed) {
			name := fmt.Sprint("payments.orders.v", (minute+i)%50)
			sample.Topics[name] = eventreq.Traffic{In: 1e7 + i, Records: 1e4, Out: 3e7, User: "User:checkout", Client: "producer-1"}
			sample.Lag[name+".sink"] = 1000 + i
		}
		r.pass(time.Minute)
		r.addSample(r.now(), sample)
		r.changeTopic("clicks", audit.Value{Name: "retention.ms", Old: "1", Text: "2"})
		r.settle()
	}

	for name, since := range map[string]int64{"week": began, "hour": r.now() - time.Hour.Milliseconds()} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				out := r.ask(eventreq.Request{Since: since, FiguresSince: since})
				encoded, err := json.Marshal(out)
				r.check(err)
				b.ReportMetric(float64(len(encoded)), "response-bytes")
				b.ReportMetric(float64(out.Figures[len(out.Figures)-1].Time-out.Figures[0].Time)/3.6e6, "hours")
			}
		})
	}
}
