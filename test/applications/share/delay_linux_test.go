//go:build interop

package share

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// procNumber returns a field of a file in /proc/PID.
func procNumber(b *testing.B, pid int, file, field string) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	fixture.Check(b, err)
	n, err := strconv.ParseFloat(string(regexp.MustCompile(field + `:\s*(\d+)`).FindSubmatch(text)[1]), 64)
	fixture.Check(b, err)
	return n
}

// The bytes that the broker reads include the worker's requests.
func BenchmarkAMillionJobsWait(b *testing.B) {
	c := fixture.Start(b, 1, fixture.With(quickLocks...))
	c.Run("share-groups create workers --topic jobs --delay 1h")
	c.Run("producer-perf-test --topic jobs --num-records 1000000 --record-size 100 --throughput -1")

	// A restart frees the producer's buffers, which would hide what the queue adds.
	node := c.Node(1)
	node.Stop()
	c.Start(node)
	c.Await("share-groups describe workers", "Waiting: 1000000.")
	pid := node.PID()
	residentBefore := procNumber(b, pid, "status", "RssAnon")

	worker := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(500*time.Millisecond))
	pollFor := func(d time.Duration) {
		ctx, cancel := context.WithTimeout(b.Context(), d)
		defer cancel()
		if n := worker.PollFetches(ctx).NumRecords(); n > 0 {
			b.Fatalf("jobs delivered = %d, want 0", n)
		}
	}
	pollFor(5 * time.Second)

	readBefore := procNumber(b, pid, "io", "rchar")
	for b.Loop() {
		pollFor(30 * time.Second)
	}
	b.ReportMetric((procNumber(b, pid, "status", "RssAnon")-residentBefore)/1000, "MB-added")
	b.ReportMetric((procNumber(b, pid, "io", "rchar")-readBefore)/float64(b.N), "bytes-read/op")
}

func BenchmarkLatenessOfDelayedJobs(b *testing.B) {
	const delay, jobs = 2 * time.Second, 1000
	c := fixture.Start(b, 3, fixture.With(quickLocks...))
	c.Run(fmt.Sprint("share-groups create workers --topic jobs --delay ", delay))
	worker := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	producer := c.Client()

	var late []time.Duration
	for b.Loop() {
		go func() {
			ticker := time.NewTicker(10 * time.Millisecond)
			defer ticker.Stop()
			for range jobs {
				<-ticker.C
				producer.Produce(b.Context(), &kgo.Record{Topic: "jobs"}, nil)
			}
		}()

		for want, ctx := len(late)+jobs, c.Context(); len(late) < want; {
			fixture.Check(b, ctx.Err())
			for _, r := range worker.PollFetches(ctx).Records() {
				late = append(late, time.Since(r.Timestamp)-delay)
				r.Ack(kgo.AckAccept)
			}
		}
	}

	slices.Sort(late)
	b.ReportMetric(late[0].Seconds()*1000, "least-ms")
	b.ReportMetric(late[len(late)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(late[len(late)*99/100].Seconds()*1000, "p99-ms")
}
