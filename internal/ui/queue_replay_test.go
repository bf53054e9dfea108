package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/weblogin"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// onProduce is a hook that runs before a client sends a record.
type onProduce func()

func (f onProduce) OnProduceRecordBuffered(*kgo.Record) { f() }

// expiring is a context that reports its end as a timeout.
type expiring struct{ context.Context }

func (c expiring) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

// Value hides the inner context, whose own error a derived context would take.
func (expiring) Value(any) any { return nil }

func TestAReplayThatIsStoppedSendsNoLetterTwice(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("jobs", 1), barnabastest.WithTopicConfig("jobs", "cleanup.policy", "compact"),
		barnabastest.WithTopic("brief", 1),
		barnabastest.WithProperty("offsets.topic.num.partitions", "1"), barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"))
	s, k := serveCluster(t, c, kgo.ProducerBatchCompression(kgo.NoCompression()))
	post(t, s, "create-queue", `{"name":"q","topic":"jobs","attempts":"1"}`, http.StatusBadRequest, "Attempts must be from 2 to 25")
	post(t, s, "create-queue", `{"name":"q","topic":"brief","delay":"30d"}`, http.StatusBadRequest, "the delay of 30 d,")
	post(t, s, "create-queue", `{"name":"q","topic":"jobs"}`, http.StatusOK, "is compacted")

	// Each letter takes a fetch of its own.
	const letters = 12
	for i := range letters {
		letter := &kgo.Record{Topic: "dlq.q", Key: fmt.Append(nil, i), Value: make([]byte, 400<<10)}
		for _, header := range [][2]string{{"topic", "jobs"}, {"partition", "0"}, {"group", "q"}} {
			letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + header[0], Value: []byte(header[1])})
		}
		must(t, k.ProduceSync(t.Context(), letter).FirstErr())
	}
	post(t, s, "replay", `{"name":"q"}`, http.StatusBadRequest, "to confirm")

	const confirmed = `{"name":"q","confirm":"q"}`
	type replayStops map[string]func()

	// replay runs one in a session of its own, and calls interrupt as it sends its first letter.
	replay := func(interrupt func(replayStops)) (done replayView) {
		outer, timeOut := context.WithCancel(t.Context())
		defer timeOut()
		ctx, closeTab := context.WithCancel(expiring{outer})
		defer closeTab()
		id, err := newIdentity(s.options)
		must(t, err)
		person := &session{identity: id, login: weblogin.NewLogin(id.connector, nil)}
		stops := replayStops{"a closed tab": closeTab, "a timeout": timeOut, "a sign-out": func() { s.sessions.end(person) }}
		id.connector.Options = append(id.connector.Options, kgo.WithHooks(onProduce(sync.OnceFunc(func() { interrupt(stops) }))))

		request := httptest.NewRequestWithContext(ctx, http.MethodPost, "/api/replay", strings.NewReader(confirmed))
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+s.sessions.add(person))
		response := httptest.NewRecorder()
		s.routes().ServeHTTP(response, request)
		if err := json.Unmarshal(response.Body.Bytes(), &done); err != nil || response.Code != http.StatusOK {
			t.Fatalf("the replay = %d %s, want 200 with its outcome", response.Code, response.Body)
		}
		return done
	}

	remaining := int64(letters)
	for _, name := range []string{"a closed tab", "a timeout", "a sign-out"} {
		done := replay(func(stops replayStops) { stops[name]() })
		remaining -= done.Sent["jobs"]
		if done.Sent["jobs"] == 0 || remaining == 0 || done.Remaining != remaining || !strings.Contains(done.Stopped, "stops after") {
			t.Fatalf("the replay after %s = %+v, want it stopped with some letters sent and %d remaining", name, done, remaining)
		}
	}

	last := replay(func(replayStops) {
		post(t, s, "replay", confirmed, http.StatusConflict, "another replay is running")
	})
	ends, err := kadm.NewClient(k).ListEndOffsets(t.Context(), "jobs")
	must(t, err)
	if end := ends["jobs"][0].Offset; end != letters || !last.isComplete() {
		t.Errorf("jobs has %d records after the last replay %+v, want %d and a complete replay", end, last, letters)
	}

	checkProgressNeverExpires(t, c)
}

func checkProgressNeverExpires(t *testing.T, c *barnabastest.Cluster) {
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics("__consumer_offsets"))
	must(t, err)
	defer k.Close()

	for {
		fetches := k.PollFetches(t.Context())
		must(t, fetches.Err())
		for _, r := range fetches.Records() {
			var key kmsg.OffsetCommitKey
			if key.ReadFrom(r.Key) != nil || key.Version > 1 || key.Group != "q.replay" {
				continue
			}

			var commit kmsg.OffsetCommitValue
			must(t, commit.ReadFrom(r.Value))
			if kept := time.Duration(commit.ExpireTimestamp-commit.CommitTimestamp) * time.Millisecond; commit.Version != 1 || kept < 50*365*24*time.Hour {
				t.Errorf("the replay's commit = %+v, want one that is kept for decades", commit)
			}
			return
		}
	}
}
