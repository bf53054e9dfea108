// Package backdated reports the clients whose records count as older than they are.
// Unless retention goes by their arrival, it deletes them as Kafka's does, without a word to the producer.
//
// The Produce handler tests each appended batch with config.Topic.IsBackdated, and passes those that are to a
// [Tracker]. Replication, links and restores append without that handler, so they raise nothing.
// Batches without timestamps go to [MixedSegments], whose findings only barnabas why shows.
//
// The package has no goroutine, and reads no file.
// Tracker.mu and MixedSegments.mu are leaves, and an ordinary batch takes neither.
//
// Invariants:
//  1. Memory is bounded: one client for each of at most maxTopics topics and maxPartitions partitions,
//     with a clipped client id.
//  2. A Tracker reports a topic for an hour after its last such batch, even if it has stopped leading,
//     because the next leader knows nothing of that batch. It ends sooner only if the topic is deleted,
//     or gets a retention that would have kept every batch since the warning began.
package backdated

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

const (
	// reportFor is how long the warning outlasts the last batch.
	reportFor = time.Hour
	// secondsBelow is a time in 1973. Any date before the year 5000 is less if it is given in seconds.
	secondsBelow = 100_000_000_000

	maxTopics        = 1000
	maxClientIDBytes = 200
	// sweepInterval keeps the batches of further topics from each walking a full table.
	sweepInterval = time.Minute
	// lookupTimeout bounds all lookups of one report, so that an outage of ZooKeeper does not make it late.
	lookupTimeout = 500 * time.Millisecond
)

// ExpiredOnArrival is the problem of a Tracker. Its cause names a client.
var ExpiredOnArrival = problem.Define(problem.Definition{
	Code: "expired-on-arrival", Severity: problem.Warning,
	Meaning: "A client has written records whose [timestamps](../operate/daily/cleanup.md#timestamps-in-the-past) were over an hour " +
		"past `retention.ms`. They are kept for `retention.ms` from their arrival, or without `log.retention.by.arrival.enable` only until " +
		"the next retention check. The warning ends an hour after the last such batch, or once the topic's retention covers their timestamps.",
	Remedy: "Correct the producer's timestamps, or set `message.timestamp.type=LogAppendTime`. " +
		"If the old timestamps are intended, raise `retention.ms`.",
	Runbook: "docs/operate/daily/cleanup.md#timestamps-in-the-past",
})

func deletesByTime(c *config.Topic) bool { return c.Delete && c.RetentionMs >= 0 }

// wouldKeep reports whether a batch of an age is within a topic's present retention. It has no
// tolerance, because retention has none. A config that is nil or in doubt proves nothing.
func wouldKeep(c *config.Topic, ageMs int64) bool {
	if c == nil || c.CleanupSuspended != "" {
		return false
	}
	return !deletesByTime(c) || ageMs <= c.RetentionMs
}

// Batch is an appended batch that is backdated, or which has no timestamps.
type Batch struct {
	Topic     string
	TopicID   wire.UUID // zero if the topic has none
	ClientID  string
	Host      string
	Timestamp int64     // ms
	Arrived   int64     // ms, by the cluster's clock
	Received  time.Time // with a monotonic reading
	ByArrival bool      // as in config.Topic
}

// warning is a topic's last expired batch.
type warning struct {
	Batch
	greatestAgeMs int64 // on arrival, of any batch since the warning began
}

// ConfigLookup returns a topic's present config, or nil if that is unknown. It may block.
type ConfigLookup func(ctx context.Context, topic string) *config.Topic

// Tracker keeps the last such batch of each topic. It is safe for concurrent use.
type Tracker struct {
	topicID func(topic string) (id wire.UUID, exists bool)
	config  ConfigLookup

	mu struct {
		sync.Mutex
		last  map[string]warning // by topic
		swept time.Time
	}
}

// NewTracker returns an empty Tracker. topicID looks in the broker's metadata, and must not block.
func NewTracker(topicID func(topic string) (id wire.UUID, exists bool), lookup ConfigLookup) *Tracker {
	t := &Tracker{topicID: topicID, config: lookup}
	t.mu.last = map[string]warning{}
	return t
}

// Note replaces the batch of a topic. A nil Tracker ignores it.
func (t *Tracker) Note(b Batch) {
	// These topics must not expire at all. Their own warning has the right remedy.
	if t == nil || topicname.IsInternal(b.Topic) || b.Topic == wire.SchemasTopic {
		return
	}
	b.ClientID = clipClientID(b.ClientID)

	t.mu.Lock()
	defer t.mu.Unlock()
	previous, known := t.mu.last[b.Topic]
	if !known && !t.makeRoomLocked(b.Received) {
		return
	}

	// A backfill ends with its newest batch, and a retention that keeps only that one still deletes the others.
	ageMs := b.Arrived - b.Timestamp
	if known && previous.TopicID == b.TopicID && b.Received.Sub(previous.Received) < reportFor {
		ageMs = max(ageMs, previous.greatestAgeMs)
	}
	t.mu.last[b.Topic] = warning{Batch: b, greatestAgeMs: ageMs}
}

func clipClientID(id string) string {
	if len(id) > maxClientIDBytes {
		return strings.Clone(id[:maxClientIDBytes])
	}
	return id
}

// makeRoomLocked reports whether another topic fits (invariant 1).
func (t *Tracker) makeRoomLocked(now time.Time) bool {
	if len(t.mu.last) >= maxTopics && now.Sub(t.mu.swept) >= sweepInterval {
		t.mu.swept = now
		maps.DeleteFunc(t.mu.last, func(_ string, w warning) bool { return !t.isReported(w.Batch, now) })
	}
	return len(t.mu.last) < maxTopics
}

// isReported is false after an hour, and once the topic is deleted, even if another has its name.
func (t *Tracker) isReported(b Batch, now time.Time) bool {
	if now.Sub(b.Received) >= reportFor {
		return false
	}

	id, exists := t.topicID(b.Topic)
	bothHaveIDs := id != wire.UUID{} && b.TopicID != wire.UUID{}
	return exists && (id == b.TopicID || !bothHaveIDs)
}

// Problems is a problem.Source.
func (t *Tracker) Problems(ctx context.Context) ([]problem.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	t.mu.Lock()
	last := maps.Clone(t.mu.last)
	t.mu.Unlock()

	var problems []problem.Problem
	now := time.Now()
	for _, w := range last {
		if t.isReported(w.Batch, now) && !wouldKeep(t.config(ctx, w.Topic), w.greatestAgeMs) {
			problems = append(problems, problemOf(w.Batch))
		}
	}
	return problems, nil
}

// namedClient matches how the problem and MixedSegments.Why introduce a client.
var namedClient = regexp.MustCompile(`client "(?:[^"\\]|\\.)*" at \S*`)

// HideClient removes the client's id and address from a text of this package. A batch does not say who
// had logged in, so no team can be told that the client is its own.
func HideClient(text string) string { return namedClient.ReplaceAllLiteralString(text, "a client") }

// problemOf names no partition and no time, so that the leaders of one client's batches report the same.
// It names no principal either, because Describe on the topic is enough to read it.
func problemOf(b Batch) problem.Problem {
	fate := "could be deleted at once"
	if b.ByArrival {
		fate = "are kept for retention.ms from their arrival"
	}
	cause := fmt.Sprintf("client %q at %s wrote records to %s that were already past retention.ms, and %s", b.ClientID, b.Host, b.Topic, fate)
	if b.Timestamp < secondsBelow {
		cause += "; their timestamps may be in seconds instead of milliseconds"
	}

	keep := fmt.Sprintf("barnabas configs alter --topic %s --add-config retention.ms=-1 --bootstrap-server HOST:PORT", problem.Quote(b.Topic))
	return ExpiredOnArrival.New(problem.Topic(b.Topic), cause, problem.Remedy{
		Text: "If the old timestamps are intended, " + keep + " keeps the records for good, and ends this warning and the topic's deletion by time. " +
			"Otherwise correct the producer, or give new records the broker's time with this command. " +
			"The warning then ends an hour after the last such batch.",
		Command: []string{"configs", "alter", "--topic", b.Topic, "--add-config", "message.timestamp.type=LogAppendTime"},
	})
}
