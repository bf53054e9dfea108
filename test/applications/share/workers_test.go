//go:build interop

package share

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// exampleWorker returns the command that runs a program of the manual against a broker.
// edits are pairs of a text and its replacement.
func exampleWorker(t *testing.T, name, addr string, edits ...string) func() *exec.Cmd {
	source := must(os.ReadFile("../../../examples/queue-workers/" + name))(t)
	file := filepath.Join(t.TempDir(), name)
	edited := strings.NewReplacer(append(edits, "localhost:9092", addr)...).Replace(string(source))
	fixture.Check(t, os.WriteFile(file, []byte(edited), 0o644))

	switch filepath.Ext(name) {
	case ".py":
		return func() *exec.Cmd { return real.Python(t, file) }
	case ".java":
		classPath, class := real.Compiled(t, real.Jars(t, "4.4.0")+"/*", file)
		return func() *exec.Cmd { return real.QuickJava("192m", "-cp", classPath, class) }
	}
	real.Run(t, 10*time.Minute, exec.Command("go", "build", "-ldflags=-w", "-o", file+".bin", file))
	return func() *exec.Cmd { return exec.Command(file + ".bin") }
}

// One batch has a long job, short ones and one that fails. The first worker is killed during the long job.
//
//tier:release builds examples, and waits for their long jobs
func TestTheWorkersOfTheManualRunEachJobOnce(t *testing.T) {
	t.Parallel()
	long := 17 * time.Second
	if load.Soak() {
		long = 10 * time.Minute
	}

	for name, lock := range map[string]string{"Worker.java": "15s", "worker.go": "15s", "worker.py": "15m"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fixture.Start(t, 1, fixture.With("group.share.max.record.lock.duration.ms=3600000", "offsets.topic.num.partitions=2"))
			command := exampleWorker(t, name, c.Bootstrap)
			c.Run("share-groups create workers --topic jobs --attempts 2 --backoff 10ms --lock-duration " + lock)

			good := []string{fmt.Sprint(long.Seconds()), "1", "0.1", "0.2"}
			var batch []*kgo.Record
			for _, job := range append(good, "broken") {
				batch = append(batch, &kgo.Record{Topic: "jobs", Value: []byte(job)})
			}
			c.SendRecords(c.Client(kgo.ProducerLinger(time.Second)), batch...)

			first := real.Start(t, "first worker", command())
			c.Node(1).AwaitPage(t, "/metrics", "barnabas_share_locked_records 1\n")
			first.Kill()

			second := real.Start(t, "second worker", command())
			second.UntilRunning(long+2*patience, "the jobs have run", func() bool {
				return strings.Count(first.Output()+second.Output(), "done ") >= len(good)
			})
			c.Await("share-groups describe workers", "Waiting: 0. In flight: 0.")
			second.Stop()

			var done []string
			for _, match := range regexp.MustCompile(`(?m)^done (.*)$`).FindAllStringSubmatch(first.Output()+second.Output(), -1) {
				done = append(done, match[1])
			}
			slices.Sort(done)
			fixture.Equal(t, done, slices.Sorted(slices.Values(good))...)
			fixture.Equal(t, c.Read("dlq.workers", 0), "0:=broken")
			c.Node(1).AwaitPage(t, "/metrics", "barnabas_share_expired_locks_total 0\n")

			// The kill has cost the failing job no attempt. A client library logs failures of its own.
			if failures := len(regexp.MustCompile(`failed: .*broken`).FindAllString(second.Output(), -1)); failures != 2 {
				t.Errorf("failed attempts = %d, want 2", failures)
			}
		})
	}
}

// franz-go fetches ahead only after a race. The added option makes it do so every time.
//
//tier:release builds examples, and waits for their long jobs
func TestTheGoWorkerKeepsTheLockOfAJobThatWasFetchedAhead(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("offsets.topic.num.partitions=2"))
	command := exampleWorker(t, "worker.go", c.Bootstrap, "kgo.ShareMaxRecords(1),", "kgo.ShareMaxRecords(1), kgo.MaxConcurrentFetches(1),")
	c.Run("share-groups create workers --topic jobs --backoff 10ms --lock-duration 15s")
	c.Produce("jobs", "long=17", "next=0.1")

	worker := real.Start(t, "worker", command())
	c.Node(1).AwaitPage(t, "/metrics", "barnabas_share_locked_records 2\n")
	worker.UntilRunning(2*patience, "the jobs have run", func() bool { return strings.Contains(worker.Output(), "done 0.1") })
	c.Await("share-groups describe workers", "Waiting: 0. In flight: 0.")
	worker.Stop()

	fixture.Equal(t, regexp.MustCompile(`done .*`).FindAllString(worker.Output(), -1), "done 17", "done 0.1")
	c.Node(1).AwaitPage(t, "/metrics", "barnabas_share_expired_locks_total 0\n")
}
