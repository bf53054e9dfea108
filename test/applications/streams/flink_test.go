//go:build interop

package streams

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	numbersTopic  = "numbers"
	diskMegabytes = 512
)

// outage stops some nodes, and returns them.
type outage func(*fixture.Cluster) []*fixture.Node

func rebootAll(c *fixture.Cluster) []*fixture.Node {
	c.Reboot(c.Nodes...)
	return c.Nodes
}

func TestFlinkStaysExactThroughARebootOfTheOnlyNode(t *testing.T) {
	flinkSurvives(t, fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync), rebootAll)
}

func flinkSurvives(t *testing.T, c *fixture.Cluster, outages ...outage) {
	createNumbers(c)
	job := startFlink(t, c)
	for _, strike := range outages {
		// The checkpoint relies on acknowledgements from before the outage.
		job.write(100)
		stopped := strike(c)
		job.beginCheckpoint()
		c.Start(stopped...)
		job.awaitCommit()

		// The restore repeats a commit from before the outage.
		c.Start(strike(c)...)
		job.restore()
		job.write(100)
		job.beginCheckpoint()
		job.awaitCommit()
	}
}

// flinkJob is a running testdata/FlinkNumbers.java.
type flinkJob struct {
	*real.Process
	t        *testing.T
	commands io.Writer

	sent      *numbers // with read_uncommitted
	committed *numbers
	written   int
	restores  int // on command
}

func startFlink(t *testing.T, c *fixture.Cluster, options ...string) *flinkJob {
	t.Helper()
	classPath, class := real.Compiled(t, real.Flink(t), "testdata/FlinkNumbers.java")
	cmd := real.QuickJava("512m", real.Log4j(t), "-Djava.io.tmpdir="+t.TempDir(), "-cp", classPath, class, c.Bootstrap, numbersTopic)
	cmd.Args = append(cmd.Args, options...)
	commands, err := cmd.StdinPipe()
	fixture.Check(t, err)
	return &flinkJob{
		Process:   real.Start(t, "flink", cmd),
		t:         t,
		commands:  commands,
		sent:      readNumbers(t, c, kgo.ReadUncommitted()),
		committed: readNumbers(t, c, kgo.ReadCommitted()),
	}
}

func (j *flinkJob) command(line string) {
	j.t.Helper()
	_, err := fmt.Fprintln(j.commands, line)
	fixture.Check(j.t, err)
}

func (j *flinkJob) logged(text string) int { return strings.Count(j.Output(), text) }

func (j *flinkJob) restarts() int { return j.logged("from state RUNNING to RESTARTING") }

// await fails as soon as the job restarts by itself.
func (j *flinkJob) await(what string, ok func() bool) {
	j.t.Helper()
	j.UntilRunning(patience, what, func() bool {
		if j.restarts() > j.restores {
			j.t.Fatalf("the job has restarted, with %d of %d records committed", j.committed.count, j.written)
		}
		return ok()
	})
}

// write returns once the open transaction has n more records.
func (j *flinkJob) write(n int) {
	j.t.Helper()
	j.written += n
	j.command(strconv.Itoa(j.written))
	j.await("the records of the open transaction", func() bool { return j.sent.poll() == j.written })
}

func (j *flinkJob) beginCheckpoint() {
	j.t.Helper()
	const begun = "Triggering checkpoint"
	// Flink rejects a checkpoint until its job manager knows that the task runs.
	j.await("a running task", func() bool {
		return j.logged("INITIALIZING to RUNNING. (org.apache.flink.runtime.executiongraph") > j.restores
	})
	before := j.logged(begun)
	j.command("checkpoint")
	j.await("the start of a checkpoint", func() bool { return j.logged(begun) > before })
}

func (j *flinkJob) awaitCommit() {
	j.t.Helper()
	j.await("the committed records", func() bool { return j.committed.poll() == j.written })
}

func (j *flinkJob) restore() {
	j.t.Helper()
	j.restores++
	j.command("fail")
	j.await("the restart", func() bool { return j.restarts() == j.restores })
}

func createNumbers(c *fixture.Cluster) {
	c.Run(fmt.Sprintf("topics create --topic %s --partitions 1 --replication-factor %d", numbersTopic, len(c.Nodes)))
}

// numbers reads numbersTopic, whose values must be 0, 1, 2 and so on.
type numbers struct {
	t         *testing.T
	client    *kgo.Client
	count     int
	mayRepeat bool
}

func readNumbers(t *testing.T, c *fixture.Cluster, level kgo.IsolationLevel) *numbers {
	return &numbers{t: t, client: c.Client(kgo.ConsumeTopics(numbersTopic), kgo.FetchIsolationLevel(level))}
}

// poll returns how many have arrived so far.
func (n *numbers) poll() int {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
	defer cancel()
	for _, r := range n.client.PollFetches(ctx).Records() {
		value, err := strconv.Atoi(string(r.Value))
		fixture.Check(n.t, err)
		if n.mayRepeat && value < n.count {
			continue
		}
		if value != n.count {
			n.t.Fatalf("offset %d holds %s instead of %d", r.Offset, r.Value, n.count)
		}
		n.count++
	}
	return n.count
}
