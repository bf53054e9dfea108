//go:build interop && release

package streams

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// protected is a cluster with a backup and a consistent standby.
type protected struct {
	*fixture.Cluster
	standby *fixture.Cluster
	store   string // a file for --from
}

func startProtected(t *testing.T) protected {
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
	primary := fixture.Start(t, 1, fixture.With(store...), fixture.With("mirror.cut.interval.ms=500"))
	standby := fixture.Start(t, 1)
	standby.Run("mirror create --consistent --name primary --topics .* --source " + primary.Bootstrap)
	return protected{primary, standby, fixture.PropertiesFile(t, store...)}
}

// failOver makes the standby writable with all that the primary has now, and returns the report.
func (p protected) failOver() string {
	p.Produce("clock", "a=1")
	p.Commit("clock", "clock", 0, 1)
	p.standby.AwaitCommitted("clock", "clock", 1)
	return p.standby.Run("mirror failover --name primary")
}

// restore returns a new cluster with all that the primary has now, and the report.
func (p protected) restore() (*fixture.Cluster, string) {
	p.Run("backup now")
	restored := fixture.Start(p.T(), 1)
	return restored, restored.Run("restore --from " + p.store)
}

func TestFlinkResumesWithoutTheStateOfItsSink(t *testing.T) {
	primary := startProtected(t)
	createNumbers(primary.Cluster)
	dir := t.TempDir()
	job := startFlink(t, primary.Cluster, "execution.checkpointing.dir=file://"+dir, "execution.checkpointing.num-retained=10")
	for range 2 {
		job.write(2)
		job.beginCheckpoint()
		job.awaitCommit()
	}
	job.write(2)
	fixture.Contains(t, primary.failOver(), "the last checkpoint but one", "aborted (1): numbers-0")
	restored, report := primary.restore()
	fixture.Contains(t, report, "the last checkpoint but one", "aborted (1): numbers-0")
	another, _ := primary.restore()
	job.beginCheckpoint()
	job.awaitCommit()
	job.Kill()
	checkpoints, err := filepath.Glob(filepath.Join(dir, "*", "chk-*"))
	if len(checkpoints) != 3 {
		t.Fatalf("checkpoints = %v, %v; want 3", checkpoints, err)
	}
	const from = "execution.state-recovery.path=file://"

	// The commit of a transaction that the failover aborted must not succeed.
	job = startFlink(t, primary.standby, from+checkpoints[2])
	job.UntilRunning(patience, "the rejected commit", func() bool { return job.logged("InvalidPidMappingException") > 0 })
	job.Kill()

	resume := func(c *fixture.Cluster, checkpoint, want string) {
		job := startFlink(t, c, from+checkpoint, "execution.state-recovery.ignore-unclaimed-state=true", "sink=recovered")
		defer job.Kill()
		job.command("8")
		job.await("the last record", func() bool { return job.sent.reaches("7") })
		job.beginCheckpoint()
		var values []string
		for _, record := range c.Read(numbersTopic, 0) {
			_, value, _ := strings.Cut(record, "=")
			values = append(values, value)
		}
		fixture.Equal(t, values, strings.Fields(want)...)
	}
	resume(primary.standby, checkpoints[0], "0 1 2 3 2 3 4 5 6 7")
	resume(restored, checkpoints[0], "0 1 2 3 2 3 4 5 6 7")
	resume(another, checkpoints[2], "0 1 2 3 6 7")
}

// reaches is poll for values in any order. It reports whether one has just arrived.
func (n *numbers) reaches(value string) bool {
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
	defer cancel()
	return slices.ContainsFunc(n.client.PollFetches(ctx).Records(), func(r *kgo.Record) bool { return string(r.Value) == value })
}

// One instance moves from cluster to cluster, and loses its state only where a report names it.
func TestStreamsStayExactByThePrintedSteps(t *testing.T) {
	classPath, class := real.Compiled(t, real.Streams(t), "testdata/WordCount.java")
	state := t.TempDir()
	count := func(c *fixture.Cluster, report string) {
		t.Helper()
		if strings.Contains(report, "These applications have changelogs: words.") {
			fixture.Check(t, os.RemoveAll(state))
		}
		c.Produce("lines", "=word", "=word")
		lines := len(c.Read("lines", 0))
		instance := real.Start(t, "streams", real.QuickJava("256m", real.Log4j(t),
			"-cp", classPath, class, c.Bootstrap, "lines", "counts", state, "1"))
		client := c.Client(kgo.ConsumeTopics("counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		counts := &counted{client: client, counts: map[string]int{}}
		instance.UntilRunning(patience, "all words to be counted", func() bool {
			counts.more(t)
			return counts.total() >= lines
		})
		instance.Stop() // only a clean stop leaves state that the next run trusts
		results := c.Read("counts", 0)
		if !strings.HasSuffix(results[len(results)-1], fmt.Sprint("word=", lines)) {
			t.Fatalf("%d words were counted as %q after:\n%s", lines, results, report)
		}
	}
	primary := startProtected(t)
	primary.CreateTopic("counts", 1)
	count(primary.Cluster, "")
	restored, restoreReport := primary.restore()
	count(primary.standby, primary.failOver())
	primary.standby.Succeeds("mirror follow --name primary --truncate", "changelogs: words.")
	count(primary.standby, primary.standby.Run("mirror promote --name primary"))
	count(restored, restoreReport)
}
