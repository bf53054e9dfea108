package backdated

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

func TestABatchIsExpiredOnlyAnHourPastARetentionThatApplies(t *testing.T) {
	const (
		hour = 3_600_000
		day  = 24 * hour
		now  = 1_800_000_000_000
	)
	daily := &config.Topic{Delete: true, RetentionMs: day}
	for name, c := range map[string]struct {
		topic     *config.Topic
		timestamp int64
		want      bool
	}{
		"now":                     {daily, now, false},
		"an hour past":            {daily, now - day - hour, false},
		"over an hour past":       {daily, now - day - hour - 1, true},
		"in seconds":              {daily, now / 1000, true},
		"zero":                    {daily, 0, true},
		"no timestamp":            {daily, -1, false},
		"the least timestamp":     {daily, math.MinInt64, false},
		"the largest timestamp":   {daily, math.MaxInt64, false},
		"no retention at all":     {&config.Topic{Delete: true}, now - hour - 1, true},
		"unlimited retention":     {&config.Topic{Delete: true, RetentionMs: -1}, 1, false},
		"the longest retention":   {&config.Topic{Delete: true, RetentionMs: math.MaxInt64}, 1, false},
		"unreadable retention":    {daily.SuspendCleanup("invalid"), 1, false},
		"only compacted":          {&config.Topic{Compact: true, RetentionMs: day}, 1, false},
		"compacted and deleted":   {&config.Topic{Compact: true, Delete: true, RetentionMs: day}, 1, true},
		"past local retention":    {&config.Topic{Delete: true, RemoteStorage: true, RetentionMs: 9 * day, LocalRetentionMs: day}, now - 2*day, false},
		"past a tier's retention": {&config.Topic{Delete: true, RemoteStorage: true, RetentionMs: day}, now - 2*day, true},
	} {
		if got := c.topic.IsBackdated(c.timestamp, now); got != c.want {
			t.Errorf("%s: expired = %t, want %t", name, got, c.want)
		}
	}
}

func anyTopicExists(string) (wire.UUID, bool) { return wire.UUID{}, true }

func unknownConfig(context.Context, string) *config.Topic { return nil }

func causes(t *testing.T, tracker *Tracker) (all []string) {
	t.Helper()
	problems, err := tracker.Problems(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		all = append(all, p.Cause)
	}
	return all
}

func TestTheWarningNamesTheLastClientAndEndsAnHourAfterItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker(anyTopicExists, unknownConfig)
		tracker.Note(Batch{Topic: "orders", ClientID: "first", Received: time.Now()})
		<-time.After(30 * time.Minute)
		tracker.Note(Batch{Topic: "orders", ClientID: "second\n", Host: "10.0.0.7", Timestamp: 1_500_000_000_000, Received: time.Now()})

		<-time.After(time.Hour - time.Second)
		want := `client "second\n" at 10.0.0.7 wrote records to orders that were already past retention.ms, and could be deleted at once`
		if got := causes(t, tracker); !slices.Equal(got, []string{want}) {
			t.Errorf("causes = %q, want %q", got, want)
		}

		<-time.After(time.Second)
		if got := causes(t, tracker); got != nil {
			t.Errorf("causes after an hour = %q, want none", got)
		}
	})
}

func TestTheWarningEndsOnceTheRetentionWouldHaveKeptTheBatch(t *testing.T) {
	const arrived, age = 1_800_000_000_000, 100_000_000
	short := &config.Topic{Delete: true, RetentionMs: 1000}
	for name, c := range map[string]struct {
		topic *config.Topic
		want  int
	}{
		"unchanged":         {short, 1},
		"unlimited":         {&config.Topic{Delete: true, RetentionMs: -1}, 0},
		"just long enough":  {&config.Topic{Delete: true, RetentionMs: age}, 0},
		"just too short":    {&config.Topic{Delete: true, RetentionMs: age - 1}, 1},
		"only compacted":    {&config.Topic{Compact: true, RetentionMs: 1000}, 0},
		"the broker's time": {&config.Topic{Delete: true, RetentionMs: 1000, LogAppendTime: true}, 1},
		"suspended":         {short.SuspendCleanup("invalid"), 1},
		"unknown":           {nil, 1},
	} {
		present := c.topic
		tracker := NewTracker(anyTopicExists, func(context.Context, string) *config.Topic { return present })
		tracker.Note(Batch{Topic: "orders", Timestamp: arrived - age, Arrived: arrived, Received: time.Now()})
		if got := causes(t, tracker); len(got) != c.want {
			t.Errorf("%s: causes = %q, want %d", name, got, c.want)
		}

		present = short
		if got := causes(t, tracker); len(got) != 1 {
			t.Errorf("%s, and then the first retention again: causes = %q, want 1", name, got)
		}
	}
}

func TestDeletedAndInternalTopicsAreNotReported(t *testing.T) {
	ids := map[string]wire.UUID{"kept": {1}, "created-again": {2}, "without-id": {}, topicname.Offsets: {1}, wire.SchemasTopic: {1}}
	for topic, want := range map[string]int{
		"kept": 1, "without-id": 1, "deleted": 0, "created-again": 0, topicname.Offsets: 0, wire.SchemasTopic: 0,
	} {
		tracker := NewTracker(func(topic string) (wire.UUID, bool) {
			id, exists := ids[topic]
			return id, exists
		}, unknownConfig)
		tracker.Note(Batch{Topic: topic, TopicID: wire.UUID{1}, Received: time.Now()})
		if got := causes(t, tracker); len(got) != want {
			t.Errorf("%s: causes = %q, want %d", topic, got, want)
		}
	}
}

func TestAFullTableMakesRoomOnceItsWarningsHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker(anyTopicExists, unknownConfig)
		for i := range 2 * maxTopics {
			tracker.Note(Batch{Topic: fmt.Sprint("t", i), ClientID: strings.Repeat("x", 30_000), Received: time.Now()})
		}
		got := causes(t, tracker)
		if len(got) != maxTopics || len(got[0]) > 500 {
			t.Fatalf("causes = %d of %d bytes, want %d of at most 500", len(got), len(got[0]), maxTopics)
		}

		<-time.After(time.Hour)
		tracker.Note(Batch{Topic: "later", Received: time.Now()})
		if got := causes(t, tracker); len(got) != 1 || len(tracker.mu.last) != 1 {
			t.Errorf("causes = %q, with %d topics kept, want one of each", got, len(tracker.mu.last))
		}
	})
}

func TestTheWarningLastsUntilTheRetentionWouldHaveKeptTheOldestBatch(t *testing.T) {
	for name, c := range map[string]struct {
		oldest Batch
		want   int
	}{
		"too old":                {Batch{Arrived: 100, Received: time.Now()}, 1},
		"kept too":               {Batch{Arrived: 15, Received: time.Now()}, 0},
		"of an earlier warning":  {Batch{Arrived: 100, Received: time.Now().Add(-reportFor)}, 0},
		"of an earlier topic id": {Batch{Arrived: 100, Received: time.Now(), TopicID: wire.UUID{1}}, 0},
	} {
		raised := &config.Topic{Delete: true, RetentionMs: 15}
		tracker := NewTracker(anyTopicExists, func(context.Context, string) *config.Topic { return raised })
		tracker.Note(c.oldest)
		tracker.Note(Batch{Arrived: 12, Received: time.Now()})
		tracker.Note(Batch{Arrived: 10, Received: time.Now()})

		if got := causes(t, tracker); len(got) != c.want {
			t.Errorf("%s: causes = %q, want %d", name, got, c.want)
		}
	}
}
