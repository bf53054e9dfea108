//go:build interop && release

package streams

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFlinkStaysExactThroughEveryOutage(t *testing.T) { throughEveryOutage(t, flinkSurvives) }

func TestAConnectSourceStaysExactThroughEveryOutage(t *testing.T) {
	throughEveryOutage(t, connectSurvives)
}

func throughEveryOutage(t *testing.T, survives func(*testing.T, *fixture.Cluster, ...outage)) {
	t.Run("one node", func(t *testing.T) {
		survives(t, fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync), killAll, rebootAll, cutPower)
	})
	t.Run("container", func(t *testing.T) {
		survives(t, fixture.Start(t, 1, fixture.InContainersOnBtrfs(diskMegabytes), fixture.WithoutFsync), killAll)
	})
	t.Run("three nodes", func(t *testing.T) {
		c := fixture.Start(t, 3, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, fixture.With("min.insync.replicas=2"))
		rebootLeader := func(c *fixture.Cluster) []*fixture.Node {
			admin := c.Admin()
			defer admin.Close()
			topics, err := admin.ListTopics(c.Context(), numbersTopic)
			fixture.Check(t, err)
			leader := c.Node(int(topics[numbersTopic].Partitions[0].Leader))
			c.Reboot(leader)
			return []*fixture.Node{leader}
		}
		survives(t, c, killAll, rebootLeader, rebootAll, cutPower)
	})
}

func killAll(c *fixture.Cluster) []*fixture.Node {
	for _, n := range c.Nodes {
		n.Kill()
	}
	return c.Nodes
}

func cutPower(c *fixture.Cluster) []*fixture.Node {
	c.LosePower(c.Nodes...)
	return c.Nodes
}

// connectSurvives copies a file. Nobody restarts a task that has failed, so its lines would stop coming.
func connectSurvives(t *testing.T, c *fixture.Cluster, outages ...outage) {
	createNumbers(c)
	file, err := os.Create(filepath.Join(t.TempDir(), "numbers"))
	fixture.Check(t, err)
	defer file.Close()
	w := startExactSource(t, c, file.Name())

	written := 0
	write := func(n int) {
		for range n {
			_, err := fmt.Fprintln(file, written)
			fixture.Check(t, err)
			written++
		}
	}
	sent := readNumbers(t, c, kgo.ReadUncommitted())
	sent.mayRepeat = true // a worker that loses its group for a session restarts the task, which aborts and writes again
	committed := readNumbers(t, c, kgo.ReadCommitted())
	await := func(reader *numbers) {
		w.UntilRunning(patience, fmt.Sprint(written, " lines"), func() bool {
			fixture.Lacks(t, w.Output(), "Task is being killed")
			return reader.poll() == written
		})
	}
	for _, strike := range outages {
		write(100)
		await(sent)
		c.Start(strike(c)...) // nearly always before the interval ends the transaction
		await(committed)

		c.Start(strike(c)...) // while it is idle
		write(10)
		await(committed)
	}

	// A new task resumes from the stored offset, so a wrong one would now repeat or skip lines.
	real.Until(t, patience, "the task's restart", func() bool { return w.ask("POST", "/connectors/lines/tasks/0/restart", "", nil) })
	write(10)
	await(committed)
}

func startExactSource(t *testing.T, c *fixture.Cluster, file string) *worker {
	t.Helper()
	properties := []string{"exactly.once.source.support=enabled"}
	for _, topic := range []string{"config", "offset", "status"} {
		properties = append(properties, fmt.Sprintf("%s.storage.replication.factor=%d", topic, len(c.Nodes)))
	}
	w := startWorker(t, real.Streams(t), c.Bootstrap, properties...)
	config, err := json.Marshal(map[string]string{
		"connector.class":                          "org.apache.kafka.connect.file.FileStreamSourceConnector",
		"exactly.once.support":                     "required",
		"transaction.boundary":                     "interval",
		"transaction.boundary.interval.ms":         "5000",
		"producer.override.transaction.timeout.ms": "900000",
		"file":  file,
		"topic": numbersTopic,
	})
	fixture.Check(t, err)
	w.UntilRunning(patience, "the connector", func() bool { return w.ask("PUT", "/connectors/lines/config", string(config), nil) })
	return w
}
