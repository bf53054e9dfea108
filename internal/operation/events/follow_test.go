package events

import (
	"slices"
	"testing"

	"barnabas/internal/protocol/eventreq"
)

// poll gives a Follower what brokers would return at a time. Each returns its records from the Follower's cursor on.
func poll(f *Follower, now int, down []int32, recorded ...eventreq.Event) *History {
	parts := responses(now, slices.DeleteFunc(slices.Clone(recorded), func(e eventreq.Event) bool {
		return max(e.Time, e.Until) < f.since(e.Node)
	})...)
	for _, node := range down {
		parts[node-1] = missingPart(node, GapDown, "down")
	}
	return f.advance(parts)
}

func TestAFollowerReportsAnOutageAsItBeginsAndAsItEnds(t *testing.T) {
	f := NewFollower(Query{Since: night})
	down := []int32{3}
	first := change(1, "DeleteTopics", "topic a")
	expectTexts(t, poll(f, 2, nil, first).Events, "bob deleted topic a")
	expectTexts(t, poll(f, 4, nil, first).Events)

	news := poll(f, 12, down, first, ongoing(suspect(2, 3, 10, 12)))
	expectTexts(t, news.Events, "node 3 has been unreachable for 2 s so far")
	if len(news.Gaps) != 1 {
		t.Errorf("new gaps = %v, want that of broker 3", news.Gaps)
	}

	// Another broker turns out to have seen it earlier.
	news = poll(f, 7200, down, first, ongoing(suspect(2, 3, 10, 7200)), ongoing(suspect(1, 3, 9, 7200)))
	expectTexts(t, news.Events)
	if len(news.Gaps) != 0 {
		t.Errorf("new gaps = %v, want none", news.Gaps)
	}

	// Broker 3 has recorded a change just before its crash, hours before the others' cursors.
	missed := change(5, "DeleteTopics", "topic b")
	missed.Node = 3
	all := []eventreq.Event{first, missed, suspect(2, 3, 10, 7209), suspect(1, 3, 9, 7209), startedAfterCrash(3, 5, 7209)}
	expectTexts(t, poll(f, 7210, nil, all...).Events, "bob deleted topic b", "node 3 crashed or was killed, and was down for 2 h")

	for now := 7220; now < 9000; now += 10 {
		expectTexts(t, poll(f, now, nil, all...).Events)
	}
	if len(f.records)+len(f.reported) > 0 {
		t.Errorf("the Follower keeps %v and %v, want nothing of what is long over", f.records, f.reported)
	}
}

func TestAFollowerReportsEqualChangesOfOneMillisecondEach(t *testing.T) {
	f := NewFollower(Query{Since: night})
	e := change(1, "backup.now", "cluster ")
	expectTexts(t, poll(f, 1, nil, e).Events, "bob took a snapshot for the backup")
	expectTexts(t, poll(f, 2, nil, e, e).Events, "bob took a snapshot for the backup")
	expectTexts(t, poll(f, 3, nil, e, e).Events)
}

func TestAFollowerEndsWhatABrokerHasForgottenInACrash(t *testing.T) {
	f := NewFollower(Query{Since: night})
	e := ofCluster(1, underMinISR, 0, 600)
	expectTexts(t, poll(f, 600, nil, ongoing(e)).Events, "writes with acks=all have been rejected for 10 min so far")
	expectTexts(t, poll(f, 610, []int32{1}).Events)
	expectTexts(t, poll(f, 620, nil).Events, "writes with acks=all were rejected for at least 10 min")
}

func TestAFollowerReportsAStopOnce(t *testing.T) {
	f := NewFollower(Query{Since: night})
	stop := stopped(3, 1)
	expectTexts(t, poll(f, 1, nil, stop).Events, "node 3 was shut down")
	expectTexts(t, poll(f, 5000, []int32{3}, ongoing(suspect(1, 3, 10, 5000))).Events)
	expectTexts(t, poll(f, 7201, nil, stop, suspect(1, 3, 10, 7200), started(3, 7201)).Events,
		"node 3 was shut down, and started 2 h later with release 0.14.0")
}

func TestAFollowerAsksAgainForWhatABrokerCouldNotRead(t *testing.T) {
	f := NewFollower(Query{Since: night})
	expectTexts(t, poll(f, 1, nil).Events)

	// The change is older than the overlap by the time at which the disk responds again.
	unreadable := responses(600)
	unreadable[0].Error = "its disk does not respond"
	expectTexts(t, f.advance(unreadable).Events)
	expectTexts(t, poll(f, 610, nil, change(5, "DeleteTopics", "topic a")).Events, "bob deleted topic a")
}
