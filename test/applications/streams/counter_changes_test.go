//go:build interop && release

package streams

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestStandbysTakeOverWhileInstancesAndCoordinatorsAreKilled(t *testing.T) {
	cluster := fixture.Start(t, 3, fixture.With(quickGroups...), fixture.With("default.replication.factor=3", "min.insync.replicas=2"))
	c := newCounter(t, cluster.User, 3)
	c.User.Run("configs alter --group counter --add-config streams.num.standby.replicas=1")
	hosts := []string{"a", "b"}
	apps := []*real.Process{c.start("a", "streams"), c.start("b", "streams")}
	for i := range apps {
		c.check()
		c.awaitHosts(apps[1-i], "a 2+1, b 2+1")
		c.send()
		coordinator := cluster.Node(int(c.Admin().FindGroupCoordinators(c.User.Context(), "counter")["counter"].NodeID))
		coordinator.Kill()
		c.check()
		cluster.Start(coordinator)
		c.send()
		printed := len(apps[1-i].Output())
		apps[i].Kill()
		c.awaitHosts(apps[1-i], hosts[1-i]+" 4+0")
		c.check()
		fixture.Contains(t, apps[1-i].Output()[printed:], "standby PROMOTED") // not closed and restored from the changelog
		if i == 0 {
			apps[i] = c.start(hosts[i], "streams")
		}
	}
}

func TestAnApplicationGoesFromClassicToStreamsAndBack(t *testing.T) {
	cluster := fixture.Start(t, 1, fixture.With(quickGroups...), fixture.With("log.cleaner.backoff.ms=100",
		"offsets.topic.segment.bytes=2000", "log.cleaner.min.cleanable.ratio=0.01"))
	c := newCounter(t, cluster.User, 1)
	for _, protocol := range []string{"classic", "streams", "classic"} {
		c.runAs(protocol)
		cluster.Roll("")
	}
}

// runAs runs the application until it has counted some more words, and waits until its group is empty.
func (c *counter) runAs(protocol string) {
	c.Helper()
	var properties []string
	if protocol == "classic" {
		properties = shortSession
	}
	app := c.start("a", protocol, properties...)
	c.check()
	fixture.Contains(c.T, strings.ToLower(c.User.Run("groups --list")), "counter "+protocol)
	app.Stop()
	real.Until(c.T, patience, "an empty group", func() bool {
		listed, _ := c.Admin().ListGroups(c.User.Context())
		return listed["counter"].State == "Empty"
	})
}

// onKafka starts Kafka 4.4 from the files of a node that Barnabas can import.
func onKafka(t *testing.T) *real.QuorumNode {
	n := real.NewQuorum(t, 1, slices.Concat(quickGroups, []string{
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"controlled.shutdown.enable=false", "group.streams.session.timeout.ms=60000", "broker.session.timeout.ms=60000",
	})...)[0]
	format := []string{"format", "--cluster-id", "barnabasTestClusterIdA", "--config", n.File(t)}
	real.Run(t, patience, real.Java(t, "4.4.0", "kafka.tools.StorageTool", format...))
	n.Process = real.Start(t, "kafka", real.Java(t, "4.4.0", "kafka.Kafka", "-Xmx384m", "--", n.File(t)))
	n.UntilRunning(patience, "a response", func() bool { return real.Ready(n.Addr) })
	return n
}

// views returns what Kafka's tool prints about the group, without the epochs, which an import raises.
func (c *counter) views() (all []string) {
	for _, line := range []string{
		"--list --state", "--describe --group counter", "--describe --all-groups --state --verbose",
		"--describe --all-groups --members --verbose",
	} {
		args := append(strings.Fields(line), "--bootstrap-server", c.Bootstrap)
		view := real.Run(c.T, patience, real.Java(c.T, "4.4.0", "org.apache.kafka.tools.streams.StreamsGroupCommand", args...))
		ours := c.User.Run("streams-groups " + line)
		if !slices.Equal(slices.Sorted(strings.Lines(view)), slices.Sorted(strings.Lines(ours))) {
			c.Errorf("%s: Kafka's tool prints\n%s\nand ours\n%s", line, view, ours)
		}
		if strings.Contains(line, "--verbose") {
			view = regexp.MustCompile(`\b\d+  +`).ReplaceAllString(view, "N ")
		}
		all = append(all, view)
	}
	return all
}

func (c *counter) memberIDs() []string {
	return regexp.MustCompile(`"consumerId":"[^"]+"`).FindAllString(c.User.Run("streams-groups --describe --group counter --output json"), -1)
}

func TestAnApplicationThatRanOnKafkaGoesOnAfterAnImport(t *testing.T) {
	n := onKafka(t)
	c := newCounter(t, fixture.UserOf(t, n.Addr), 1)
	app := c.start("a", "streams")
	c.check()
	c.awaitHosts(app, "a 4+0")
	before, members := c.views(), c.memberIDs()
	n.Stop()
	real.Run(t, patience, exec.Command(real.Binary(t), "import-kraft", n.File(t)))
	real.StartNodes(t, n)
	c.Await("streams-groups --list --state", "counter Stable")
	for i, after := range c.views() {
		if after != before[i] {
			t.Errorf("against Kafka its tool prints\n%s\nand after the import\n%s", before[i], after)
		}
	}
	c.check()
	fixture.Equal(t, c.memberIDs(), members...)
}

// Kafka gives the topic after the join the partition count of the table, although the stream has more.
func TestAJoinOfUnequalTopicsGoesOnAfterAnImport(t *testing.T) {
	n := onKafka(t)
	c := newCounter(t, fixture.UserOf(t, n.Addr), 1)
	c.User.Run("topics create --topic rows --partitions 2")
	c.User.Run("topics alter --topic words --partitions 4")
	app := c.start("a", "streams", "table=rows")
	c.check()
	fixture.Contains(t, c.User.Run("topics describe --topic counter-by-word-repartition"), "PartitionCount: 2")
	app.Stop()
	n.Stop()
	real.Run(t, patience, exec.Command(real.Binary(t), "import-kraft", n.File(t)))
	real.StartNodes(t, n)
	c.start("a", "streams", "table=rows")
	c.check()
}

func TestAGroupThatAnEarlierReleaseImportedSurvivesTheUpgrade(t *testing.T) {
	n := onKafka(t)
	c := newCounter(t, fixture.UserOf(t, n.Addr), 1)
	c.User.Run("configs alter --group counter --add-config streams.num.standby.replicas=1")
	app := c.start("a", "streams")
	c.check()
	app.Kill() // its member stays in Kafka's records
	n.Stop()
	_, released := real.ReleaseAt(t, real.Release0_4)
	real.Run(t, patience, exec.Command(released, "import-kraft", n.File(t)))
	n.Binary = released
	real.StartNodes(t, n)
	app = c.start("a", "classic", shortSession...)
	c.check()

	n.Stop()
	n.Binary = ""
	real.StartNodes(t, n)
	c.check()
	fixture.Contains(t, c.User.Run("groups --list"), "counter Classic consumer")
	app.Stop()
	c.Await("consumer-groups --list --state", "counter Empty")
	c.runAs("streams")
	fixture.Contains(t, c.User.Run("configs describe --group counter"), "streams.num.standby.replicas=1")
}
