//go:build interop

package tools

import (
	"context"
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

var (
	clusterCommands = examplesTested(
		"status", "why", "events", "clients", "debug-bundle", "broker-api-versions", "cluster", "features", "log-dirs", "transactions",
		"zookeeper-shell", "ui", "replica-verification", "reassign-partitions", "leader-election", "preferred-replica-election",
		"protect", "rebalance", "decommission", "accept-loss", "acknowledge-loss", "dump-log", "restore-records", "check-log",
		"metadata-quorum", "rest-proxy")
	recoveryCommands     = examplesTested("backup", "restore", "mirror")
	installationCommands = examplesTested("init", "storage", "server-start", "server-stop", "zookeeper-server-start", "zookeeper-server-stop")
)

// prints runs all examples of an action. Each must succeed and print the parts.
func (s *exampleShell) prints(path string, parts ...string) {
	s.t.Helper()
	for _, example := range s.examplesOf(path) {
		s.succeeds(example, parts...)
	}
}

// serves runs all examples of an action that does not end by itself, each until it prints a text.
func (s *exampleShell) serves(path, text string) {
	s.t.Helper()
	for _, example := range s.examplesOf(path) {
		p := real.Start(s.t, example, s.command(s.t.Context(), example))
		p.UntilRunning(time.Minute, text, func() bool { return strings.Contains(p.Output(), text) })
		p.Stop()
	}
}

// provide writes a file that examples read.
func (s *exampleShell) provide(name string, lines ...string) {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	fixture.Check(s.t, os.MkdirAll(filepath.Dir(path), 0o755))
	fixture.Check(s.t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
}

func (s *exampleShell) provideCopy(name, source string) {
	s.t.Helper()
	data, err := os.ReadFile(source)
	fixture.Check(s.t, err)
	s.provide(name, string(data))
}

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfOperatingACluster(t *testing.T) {
	t.Parallel()
	// Node 4 is no voter, so that it is safe to turn off once it is drained.
	c := fixture.New(t, 4, fixture.With("default.replication.factor=3", "min.insync.replicas=2"))
	c.Node(4).Roles = "broker"
	real.ListEachOther(c.Node(1).QuorumNode, c.Node(2).QuorumNode, c.Node(3).QuorumNode)
	c.Node(4).Voters = c.Node(1).Voters
	c.Start(c.Nodes...)
	c.CreateTopicOn("orders", []int32{1, 2, 3})
	c.Produce("orders", "a=first", "b=second")
	c.Commit("billing", "orders", 0, 2)
	c.Commit("billing", "orders", 0, 1) // a step back is an event

	first := c.Node(1)
	s := newExampleShell(t, c.Bootstrap, clusterCommands)
	s.replacements = append(s.replacements,
		"localhost:9093", first.Controller, "localhost:2181", first.Keeper,
		"/var/lib/barnabas/logs", first.Dir, "barnabas-data/logs", first.Dir,
		"barnabas ui --listen 127.0.0.1:8090", "barnabas ui --listen 127.0.0.1:0", "barnabas ui", "barnabas ui --listen 127.0.0.1:0",
		"barnabas debug-bundle -f", "barnabas debug-bundle -f", "barnabas debug-bundle", "barnabas debug-bundle --profile-seconds 0",
	)

	runExamplesThatDescribe(s, c)
	runExamplesOfTransactions(s, c)
	runExamplesOfDamage(s, c)
	runExamplesThatMove(s, c)
	runExamplesOfTheQuorum(s, c)
}

func runExamplesThatDescribe(s *exampleShell, c *fixture.Cluster) {
	c.Run("status --wait=2m")
	for _, example := range s.examplesOf("status") {
		// The machine of the test decides whether there are warnings, such as that of a full disk.
		const hasWarnings = 4
		output, status := s.try(example)
		if status != 0 && (status != hasWarnings || !strings.Contains(example, "--strict")) || !strings.Contains(output, "healthy") {
			s.t.Fatalf("%s exits with %d, want a healthy cluster:\n%s", example, status, output)
		}
	}

	s.prints("why", "orders")
	s.prints("events", "orders")
	s.runExamples("clients")
	s.succeeds("barnabas clients -n 1", "PRINCIPAL", "--limit 0 lists")
	s.prints("debug-bundle", "Wrote ")
	s.prints("broker-api-versions", "Produce(0)")
	s.prints("log-dirs describe", `"orders-0"`)

	s.prints("cluster cluster-id", "Cluster ID: ")
	s.prints("cluster list-endpoints", "unfenced")
	s.prints("cluster api-versions", "Produce(0)")
	s.prints("cluster unregister", "Broker 7 is no longer registered")
	s.exits(1, "barnabas cluster info", `"barnabas status"`)

	s.runExamples("zookeeper-shell")
	s.succeeds("barnabas zookeeper-shell localhost:2181 ls /brokers/ids", "[1, 2, 3, 4]")
	s.exits(127, "barnabas zookeeper-shell localhost:2181 help", "get [-s] [-w] PATH")
	s.serves("ui", "The web UI is at")
	s.serves("rest-proxy", "The REST proxy is at")
	s.serves("replica-verification", "verification process is started")
}

func runExamplesOfTransactions(s *exampleShell, c *fixture.Cluster) {
	s.prints("features describe", "transaction.version")
	s.prints("features upgrade", "was upgraded to 2")
	s.prints("features downgrade", "can be downgraded to 0")
	s.prints("features disable", "was disabled")

	producer := c.Client(kgo.TransactionalID("billing"))
	fixture.Check(s.t, producer.BeginTransaction())
	c.Send(producer, "orders", 0, "c=third")
	fixture.Check(s.t, producer.EndTransaction(c.Context(), kgo.TryCommit))
	c.Await("transactions list", "billing")

	s.prints("transactions list", "TransactionalId")
	s.prints("transactions describe", "billing")
	s.prints("transactions describe-producers", "ProducerId")
	s.prints("transactions find-hanging", "StartOffset")
	for _, example := range s.examplesOf("transactions abort") {
		s.exits(1, example, "orders-0 has no open transaction that begins at offset 1234")
	}
	s.runExamples("transactions terminate")
}

func runExamplesOfDamage(s *exampleShell, c *fixture.Cluster) {
	for _, example := range s.examplesOf("accept-loss") {
		s.exits(1, example, "no replica of orders-0 has known damage in offsets 300-399")
	}
	s.prints("acknowledge-loss", "nothing to acknowledge")
	s.prints("dump-log", "payload: second")

	c.CreateTopicOn("truncated", []int32{1, 2, 3})
	c.Produce("truncated", "d=lost")
	s.provideCopy("logs/set-aside.orders-0.1700000000000.0-0.records", filepath.Join(c.Node(1).Dir, "truncated-0", "00000000000000000000.log"))
	s.prints("restore-records", " 1 records")
	fixture.Contains(s.t, strings.Join(c.Read("orders", 0), " "), "d=lost")
}

func runExamplesThatMove(s *exampleShell, c *fixture.Cluster) {
	s.provide("topics.json", `{"topics": [{"topic": "orders"}]}`)
	s.provide("plan.json", `{"partitions": [{"topic": "orders", "partition": 0, "replicas": [4, 1, 2]}]}`)
	s.prints("reassign-partitions generate", "Proposed partition reassignment")
	s.prints("reassign-partitions execute", "orders-0")
	c.Await("topics describe orders", "Replicas: 4,1,2")
	s.prints("reassign-partitions verify", "orders-0 is completed")
	s.prints("reassign-partitions cancel", "None of the specified")
	s.prints("reassign-partitions list", "No partition reassignments")

	s.runExamples("leader-election", "preferred-replica-election")
	c.AwaitISR("orders", 4, 3)

	c.CreateTopicOn("single", []int32{1}, "min.insync.replicas=1")
	s.runExamples("protect", "protect execute")
	c.Await("topics describe single", "ReplicationFactor: 3")

	s.runExamples("rebalance", "rebalance execute", "rebalance cancel")
	s.runExamples("decommission")
	s.prints("decommission execute", "safe to turn off")
	s.runExamples("decommission cancel")
}

// runExamplesOfTheQuorum stops the cluster.
func runExamplesOfTheQuorum(s *exampleShell, c *fixture.Cluster) {
	s.prints("metadata-quorum describe", "Leader")
	s.prints("metadata-quorum remove-controller", "Removed", "controller 3")
	c.Eventually(func() error {
		return c.Command("metadata-quorum add-controller --controller-id 3 --dry-run").Run()
	})
	s.prints("metadata-quorum add-controller", "Added controller 3")

	c.Node(1).Stop()
	c.Kill(c.Nodes[1:]...)
	s.runExamples("check-log")
	s.succeeds("ls repaired", "orders-0")
	s.prints("metadata-quorum inspect", "NodeId:   1")
	recovery := s.examplesOf("metadata-quorum recover")
	fixture.Lacks(s.t, s.succeeds(recovery[0], "NodeId:   1"), "Recovered")
	s.succeeds(recovery[1], "Node 1 is now the sole voter")
}

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfBackupsAndMirrors(t *testing.T) {
	t.Parallel()
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=a secret of the tests"}
	original := fixture.Start(t, 1, fixture.With(store...))
	original.CreateTopic("orders", 1)
	original.Produce("orders", "a=first")

	s := newExampleShell(t, original.Bootstrap, recoveryCommands)
	s.provide("backup.properties", store...)
	s.prints("backup now", "complete up to")
	s.prints("backup status", "holds 1 topic")
	s.prints("backup list", "orders")
	s.runExamples("backup verify")

	// The whole backup goes into an empty cluster, and the single topic back into the original.
	other := fixture.Start(t, 1)
	s.replacements = append(s.replacements,
		"backup.properties --profile prod", "backup.properties -b "+other.Bootstrap, "--time 2h", "--time 1ms", "old:9092", other.Bootstrap)
	s.runExamples("restore", "restore resume-retention")
	fixture.Equal(t, other.Read("orders", 0), "0:a=first")
	fixture.Equal(t, original.Read("orders-before", 0), "0:a=first")

	other.CreateTopic("payments", 1)
	other.Produce("payments", "b=second")
	s.replacements = append(s.replacements, "mirror promote old", "mirror promote old --quiet-period 1ms")
	s.runExamples("mirror create")
	fixture.Equal(t, original.Read("payments", 0), "0:b=second")
	s.prints("mirror status", "payments")
	s.runExamples("mirror update")
	s.prints("mirror pause", "paused")
	s.runExamples("mirror resume", "mirror promote")

	original.Produce("payments", "c=drill")
	follow := s.examplesOf("mirror follow")
	s.exits(1, follow[0], "records that the source lacks")
	s.succeeds(follow[1], "set aside")
	s.runExamples("mirror failover", "mirror delete")
	fixture.Lacks(t, s.succeeds("barnabas mirror ls"), "payments")
}

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfInstallingAndStarting(t *testing.T) {
	t.Parallel()
	node := real.NewQuorum(t, 1)[0]
	s := newExampleShell(t, node.Addr, installationCommands)
	s.env = append(s.env, "LOG_DIR="+filepath.Join(s.dir, "logs"))

	// The examples' nodes do not exist, so nothing may connect to them.
	s.replacements = append(s.replacements, "--rotate-ca trust", "--rotate-ca trust --skip-check")
	s.runExamples("init")
	s.succeeds("cat cluster/cluster.json trial/cluster.json", "kafka3", "127.0.0.3")

	s.runExamples("storage random-uuid")
	s.provideCopy("server.properties", node.File(t))
	s.prints("storage format", "Formatting")

	zookeeper := real.FreePort(t)
	s.provide("zookeeper.properties", "dataDir=zk", "clientPortAddress=127.0.0.1", "clientPort="+zookeeper, "4lw.commands.whitelist=ruok")

	// A stop script signals only the servers of its own installation, which is this test's directory.
	isStopped := func(script string) bool {
		cmd := s.command(context.WithoutCancel(t.Context()), "barnabas "+script+" -o json")
		cmd.Env = append(slices.Clone(cmd.Env), "SIGNAL=KILL")
		return cmd.Run() != nil
	}
	t.Cleanup(func() {
		real.Until(t, time.Minute, "the daemons to exit", func() bool { return isStopped("server-stop") && isStopped("zookeeper-server-stop") })
	})

	s.runExamples("server-start", "zookeeper-server-start")
	fixture.UserOf(t, node.Addr).Await("cluster id", "q1Sh9_ISTiaMeg0nS5LrVA")
	real.Until(t, time.Minute, "ZooKeeper to respond", func() bool { return real.FourLetterWord("127.0.0.1:"+zookeeper, "ruok") == "imok" })

	s.runExamples("server-stop", "zookeeper-server-stop")
	real.Until(t, time.Minute, "the servers to remove their PID files", func() bool {
		_, broker := s.try("SIGNAL=0 barnabas server-stop")
		_, keeper := s.try("SIGNAL=0 barnabas zookeeper-server-stop")
		return broker == 1 && keeper == 1
	})
}
