package mirror

import (
	"cmp"
	"errors"
	"testing"
	"time"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// copiedCut returns a cut of partition t-0, and a copy that has just reached it.
func copiedCut() (*sourceCut, cutProgress, report) {
	sourceID := wire.NewUUID()
	from := &sourceCut{
		Topics: map[string]cut.Topic{
			sourceID.String(): {Name: "t", Partitions: []cut.Partition{{Epoch: 3, Start: 10, Stable: 15, End: 20}}},
			"other id":        {Name: "t-skipped"},
		},
		Offsets: map[string][]cut.Offset{"t": {{Group: "g", Offset: 12}}},
	}
	progress := cutProgress{
		link: state.LinkNode{Link: Link{ID: "link", Topics: "t.*"}},
		topics: map[string]state.TopicNode{
			"t":         {ID: state.TopicID{1}, LinkID: "link", Created: 1},
			"t-deleted": {ID: state.TopicID{2}, LinkID: "link", Created: 1},
		},
		awaited: map[string]SourceTopic{"t": {ID: sourceID}},
	}
	return from, progress, report{PartitionStatus: PartitionStatus{Start: 10, End: 20}, Copying: true, SourceEpoch: 3}
}

func TestACutCountsOnlyWithAllOfItsRecords(t *testing.T) {
	takenOver := func(c *cutProgress) { c.topics["t"] = state.TopicNode{ID: state.TopicID{1}, LinkID: "link"} }
	for name, c := range map[string]struct {
		change func(*report, *cutProgress, *sourceCut)
		want   error
	}{
		"complete":                  {func(*report, *cutProgress, *sourceCut) {}, nil},
		"behind":                    {func(r *report, _ *cutProgress, _ *sourceCut) { r.End = 19 }, errNotReached},
		"not compared":              {func(r *report, _ *cutProgress, _ *sourceCut) { r.Copying = false }, errNotReached},
		"read from an older leader": {func(r *report, _ *cutProgress, _ *sourceCut) { r.SourceEpoch = 2 }, errNotReached},
		"read from a newer leader":  {func(r *report, _ *cutProgress, _ *sourceCut) { r.SourceEpoch = 4 }, cut.ErrLeaderChanged},
		"compacted below it":        {func(r *report, _ *cutProgress, _ *sourceCut) { r.SourceCleaned = 15 }, nil},
		"compacted at the source":   {func(r *report, _ *cutProgress, _ *sourceCut) { r.SourceCleaned = 16 }, cut.ErrCompacted},
		"compacted here":            {func(r *report, _ *cutProgress, _ *sourceCut) { r.Cleaned = 16 }, errCleanedHere},
		"deleted":                   {func(r *report, _ *cutProgress, _ *sourceCut) { r.Start = 11 }, errDeletedHere},
		"taken over, and read":      {func(r *report, c *cutProgress, _ *sourceCut) { takenOver(c); r.Start = 12 }, nil},
		"taken over, and unread":    {func(r *report, c *cutProgress, _ *sourceCut) { takenOver(c); r.Start = 13 }, errDeletedHere},
		"a copy itself":             {func(_ *report, _ *cutProgress, s *sourceCut) { s.Filling = []string{"t"} }, errSourceFills},
		"created again": {func(_ *report, c *cutProgress, _ *sourceCut) {
			c.awaited["t"] = SourceTopic{ID: wire.NewUUID()}
		}, errReplaced},
		"another topic is hidden": {func(_ *report, c *cutProgress, _ *sourceCut) {
			c.awaited["t-hidden"] = SourceTopic{Err: wire.TopicAuthorizationFailed}
		}, errNotReached},
		"older than the point": {func(_ *report, c *cutProgress, _ *sourceCut) {
			c.last = &recoveryPoint{Topics: map[string]pointTopic{"t": {ID: state.TopicID{1}, Partitions: []pointPartition{{End: 21}}}}}
		}, errOlderCut},
	} {
		from, progress, r := copiedCut()
		c.change(&r, &progress, from)
		progress.reports = reports{{Topic: "t"}: r}
		if _, _, err := progress.complete(from); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestAFailoverEmptiesOnlyTopicsThatAreNewerThanTheCut(t *testing.T) {
	from, progress, r := copiedCut()
	tp := wire.TopicPartition{Topic: "t"}
	progress.reports = reports{tp: r}
	point, _, err := progress.complete(from)
	if err != nil {
		t.Fatal(err)
	}
	data, _ := point.encode(1 << 20)
	if point, err = decodePoint(data); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"t": true, "t-new": true, "t-deleted": false, "t-skipped": false, "widened": false} {
		if got := point.covers(name, state.TopicNode{Created: 1}); got != want {
			t.Errorf("%s goes back: %t", name, got)
		}
	}
	if point.covers("t-taken-over", state.TopicNode{}) {
		t.Error("a topic with a history of its own would be emptied")
	}
	partitions := []wire.TopicPartition{tp}
	if err := point.checkFailover(partitions, progress.topics, progress.reports); err != nil {
		t.Error(err)
	}
	if err := point.checkFailover(partitions, progress.topics, nil); !errors.Is(err, errNotReached) {
		t.Errorf("without a leader: %v", err)
	}
	for remoteEnd, want := range map[int64]error{20: nil, 21: errTieredHere} {
		r.RemoteEnd = remoteEnd
		if err := point.checkFailover(partitions, progress.topics, reports{tp: r}); !errors.Is(err, want) {
			t.Errorf("tiered below %d: %v", remoteEnd, err)
		}
	}
	if interval := point.saveInterval(); interval <= 0 || interval >= time.Second {
		t.Errorf("a small point delays the next by %v", interval)
	}
	truncated := map[string]state.TopicNode{"t": {ID: state.TopicID{1}, Partitions: map[int32]state.Control{0: {Changed: 1}}}}
	if err := point.checkFailover(partitions, truncated, progress.reports); !errors.Is(err, errCopiedAgain) {
		t.Errorf("after a truncation: %v", err)
	}
}

func TestALatePointNamesThePartitionAndItsOwnProblem(t *testing.T) {
	tp := wire.TopicPartition{Topic: "t", Partition: 2}
	f := findings{reports: reports{tp: {PartitionStatus: PartitionStatus{Problem: "disk full"}}}}
	if got := f.obstacleIn(tp, errNotReached).Error(); got != "t-2: disk full" {
		t.Error(got)
	}
}

func TestOnlyAnOpenTransactionLimitsHowFarTheSourceHasCompacted(t *testing.T) {
	for name, c := range map[string]struct {
		later Chunk
		want  int64
	}{
		"still open":          {Chunk{End: 25, Unstable: 10}, 15},
		"ended":               {Chunk{End: 25}, 20},
		"a new leader's view": {Chunk{End: 19, Unstable: 4}, 20},
	} {
		p := progress{sourceCleaned: 20}
		p.limitCleaned(c.later)
		if p.sourceCleaned != c.want {
			t.Errorf("%s: got %d, want %d", name, p.sourceCleaned, c.want)
		}
	}
}

func TestTheLastContactIsTheLatestThatAnyBrokerKnows(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		controller   time.Time
		leader, want time.Duration
	}{
		"an outage":             {now.Add(-time.Hour), time.Hour, time.Hour},
		"a leader still copies": {now.Add(-time.Hour), time.Second, time.Second},
		"a new controller":      {time.Time{}, time.Hour, time.Hour},
		"a new leader":          {now.Add(-time.Hour), 0, time.Hour},
		"all have restarted":    {time.Time{}, 0, 0},
	} {
		if got := now.Sub(cmp.Or(lastContact(c.controller, reports{{Topic: "t"}: {Silence: c.leader}}, now), now)); got != c.want {
			t.Errorf("%s: %v ago, want %v", name, got, c.want)
		}
	}
}
