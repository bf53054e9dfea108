//go:build interop

package connect

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/operation/connectors"
	"barnabas/internal/operation/records"
	"barnabas/test/support/connect"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// traffic counts a client's fetches, and the bytes of all responses.
type traffic struct{ fetches, bytes atomic.Int64 }

// OnBrokerRead implements kgo.HookBrokerRead.
func (c *traffic) OnBrokerRead(_ kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	c.bytes.Add(int64(n))
	if key == kmsg.Fetch.Int16() {
		c.fetches.Add(1)
	}
}

// poller returns a function that lists as an open page does.
func poller(u fixture.User, seen *traffic) func() connectors.Listing {
	k := u.Client(append(records.ClientOptions(), kgo.WithHooks(seen))...)
	tracker := connectors.NewTracker(nil, time.Minute)
	return func() connectors.Listing {
		l, err := tracker.List(u.Context(), k, records.Reader{Client: k, PastStable: true}.Fetch)
		fixture.Check(u.T(), err)
		return l
	}
}

//tier:release runs a cluster for a rarer case of a command
func TestAnOpenPageReadsOnlyNewRecords(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	replay := connect.Play(c.User, "failed")
	c.CreateTopic("order-status", 1)
	var orders []connect.Record
	for i := range 2000 {
		orders = append(orders, connect.Record{Key: fmt.Sprint(i), Value: new(strings.Repeat("x", 1000))})
	}
	replay.Write("order-status", orders...)

	var seen traffic
	poll := poller(c.User, &seen)
	check := func(when string, wantConnectors int, mostFetches int64) {
		t.Helper()
		l := poll()
		if fetches := seen.fetches.Swap(0); len(l.Connectors) != wantConnectors || fetches > mostFetches {
			t.Errorf("%s: %d connectors after %d fetches, want %d after at most %d", when, len(l.Connectors), fetches, wantConnectors, mostFetches)
		}
	}
	check("at first", 4, 5+2) // each partition, and the start of the other topic
	replay.Write("order-status", orders[0])
	check("without a new state", 4, 0)
	replay.Write(connect.StatusTopic, connect.Record{Key: "status-connector-new", Value: new(`{"state":"UNASSIGNED","worker_id":"a:1"}`)})
	check("after a new state", 5, 1)

	c.Run("topics delete " + connect.StatusTopic)
	c.Await("topics create "+connect.StatusTopic+" --partitions 5", "Created")
	check("after the topic was created again", 0, 0)
}

//tier:release runs a cluster for a rarer case of a command
func TestLittleIsReadOfAnApplicationsStatusTopic(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	producer := c.Client(kgo.ProducerBatchMaxBytes(32<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var all []*kgo.Record
	for topic, size := range map[string]int{"order-status": 1000, "scan-status": 30_000} {
		c.CreateTopic(topic, 1)
		for range (1 << 20) / size {
			all = append(all, &kgo.Record{Topic: topic, Value: make([]byte, size)})
		}
	}
	c.SendRecords(producer, all...)

	var seen traffic
	poller(c.User, &seen)()
	if got, most := seen.bytes.Load(), int64(256<<10); got > most {
		t.Errorf("bytes read on a cluster without Connect = %d, want at most %d", got, most)
	}
}

// playSinks adds a worker with running sinks that have two tasks, committed offsets and a history of failures.
func playSinks(c *fixture.Cluster, sinks int) {
	const url = "http://127.0.0.1:1/"
	metadata := kbin.AppendInt64(kbin.AppendString(kbin.AppendInt16(nil, 0), url), 1)
	assignment := kbin.AppendInt64(kbin.AppendString(kbin.AppendString(make([]byte, 4), "leader"), url), 1)
	assignment = kbin.AppendArrayLen(assignment, sinks)

	c.CreateTopic("orders", 1)
	c.CreateTopic(connect.StatusTopic, 5)
	var all []*kgo.Record
	for i := range sinks {
		name := fmt.Sprint("sink-", i)
		c.Commit("connect-"+name, "orders", 0, 0)
		assignment = kbin.AppendArrayLen(kbin.AppendString(assignment, name), 3)
		for task, key := range []string{"status-connector-" + name, "status-task-" + name + "-0", "status-task-" + name + "-1"} {
			assignment = kbin.AppendInt32(assignment, int32(task-1))
			for _, state := range []string{`"FAILED","trace":"` + strings.Repeat("at x ", 800) + `"`, `"UNASSIGNED"`, `"RUNNING"`} {
				value := `{"state":` + state + `,"worker_id":"127.0.0.1:1","generation":1}`
				all = append(all, &kgo.Record{Topic: connect.StatusTopic, Partition: int32(i % 5), Key: []byte(key), Value: []byte(value)})
			}
		}
	}
	c.SendRecords(c.Client(), all...)
	connect.Join(c.User, connect.Group, connect.Member{Metadata: metadata, Assignment: assignment})
}

func BenchmarkThreeHundredConnectors(b *testing.B) {
	c := fixture.Single(b)
	playSinks(c, 300)

	b.Run("list", func(b *testing.B) {
		for b.Loop() {
			if n := strings.Count(c.In(b).Run("connectors list"), "RUNNING 2/2     0"); n != 300 {
				b.Fatalf("running sinks with a lag = %d, want 300", n)
			}
		}
	})
	b.Run("poll", func(b *testing.B) {
		var seen traffic
		poll := poller(c.In(b), &seen)
		poll()
		first := seen.bytes.Swap(0)
		for b.Loop() {
			poll()
		}
		b.ReportMetric(float64(first), "first-bytes")
		b.ReportMetric(float64(seen.bytes.Load())/float64(b.N), "bytes/op")
	})
}
