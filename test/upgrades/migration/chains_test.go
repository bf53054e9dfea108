//go:build interop && release

package migration

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	importPage  = "docs/operate/migration/README.md"
	rollingPage = "docs/operate/migration/rolling.md"
)

func (s *site) launchKafka(version string, m *machine) {
	cmd := real.JavaWith(s.t, real.QuickJVM(version, "384m"), version, "kafka.Kafka", "server.properties")
	if version == "2.8.2" {
		real.OnJava17(s.t, cmd)
	}
	s.launch(m, cmd)
}

func (s *site) startKafka(version string, machines ...*machine) {
	for _, m := range machines {
		s.launchKafka(version, m)
	}
	for _, m := range machines {
		m.UntilRunning(patience, "a response", func() bool { return real.Ready(m.plaintext) })
	}
}

// inline returns the first command in the text of the rolling migration that has these words.
func (s *site) inline(words string) string {
	page, err := os.ReadFile("../../../" + rollingPage)
	fixture.Check(s.t, err)
	command := regexp.MustCompile("`(barnabas [^`]*" + words + "[^`]*)`").FindStringSubmatch(string(page))[1]
	return strings.Replace(command, "--bootstrap-server HOST:PORT", s.profile, 1)
}

func (s *site) awaitReplication() {
	s.Eventually(func() error {
		output, err := s.try(s.machines[0], s.inline("--under-replicated-partitions"))
		if err == nil && output != "" {
			return fmt.Errorf("under-replicated: %s", output)
		}
		return err
	})
}

// replace is the rolling migration of one broker. It returns the output of the check.
func (s *site) replace(m *machine) string {
	output := s.await(m, s.inline("check-config"), "can be replaced now")
	s.stop(m)
	s.start(m)
	s.awaitReplication()
	return output
}

// goBackToKafka follows that page. The first start fails on every broker.
func (s *site) goBackToKafka() {
	first := s.machines[0]
	s.awaitHealthy()
	s.follow(first, backPage, "barnabas features")
	s.run(first, s.lines(backPage, "barnabas consumer-groups reset-offsets billing --export")[0]+" > billing.csv")
	s.use(real.StartZooKeeper(s.t, "dataDir="+s.exportNewest()), "")
	s.await(first, s.lines(backPage, "barnabas zookeeper-shell")[0], "[]")
	s.configure("inter.broker.protocol.version=3.9")
	for _, m := range s.machines {
		for _, words := range []string{"mkdir", "find", "cp data/*-checkpoint"} {
			s.follow(m, backPage, words)
		}
		s.run(m, "mkdir data/foreign")
		s.launchKafka("3.9.1", m)
	}
	for _, m := range s.machines {
		m.Wait(patience)
		fixture.Contains(s.t, m.Output(), "data/foreign")
		s.run(m, "rmdir data/foreign")
		s.follow(m, backPage, "cp kept/*-checkpoint")
	}
	s.startKafka("3.9.1", s.machines...)
	s.awaitReplication()
	s.User = s.In(s.t)
	s.Committed("billing", "orders", 0) // waits for its coordinator
	s.follow(first, backPage, "barnabas consumer-groups reset-offsets billing --from-file")
}

// oldGroup is a consumer group of Kafka 0.8 on the topic "legacy".
type oldGroup struct {
	*site
	written, read int
}

func newOldGroup(s *site, configs ...string) *oldGroup {
	s.CreateTopic("legacy", 1, configs...)
	s.Run("acls --add --operation Read --topic legacy --allow-principal User:ANONYMOUS")
	return &oldGroup{site: s}
}

func oldValue(offset int) string { return fmt.Sprintf("<record %d>", offset) }

func (g *oldGroup) produce() {
	producer := g.Client(kgo.DisableIdempotentWrite())
	defer producer.Close()
	g.Send(producer, "legacy", 0, "k="+oldValue(g.written))
	g.written++
}

// continues writes a record, and checks that the group reads exactly what it has not read yet.
func (g *oldGroup) continues() {
	g.produce()
	file := fixture.PropertiesFile(g.t, "group.id=museum", "auto.commit.interval.ms=200", "zookeeper.session.timeout.ms=40000")
	args := []string{"--zookeeper", g.connect, "--topic", "legacy", "--consumer.config", file}
	if g.read == 0 {
		args = append(args, "--from-beginning")
	}
	p := real.Start(g.t, "0.8 consumer", real.Java(g.t, "0.8.2.2", "kafka.tools.ConsoleConsumer", args...))
	p.UntilRunning(patience, "the last record", func() bool { return strings.Contains(p.Output(), oldValue(g.written-1)) })
	p.Stop()
	var want []string
	for ; g.read < g.written; g.read++ {
		want = append(want, oldValue(g.read))
	}
	fixture.Equal(g.t, regexp.MustCompile(`<record \d+>`).FindAllString(p.Output(), -1), want...)
}

// elect starts a new term of the controller on a machine. The others are frozen, so they cannot win.
func (s *site) elect(winner *machine) {
	for _, m := range s.machines {
		if m != winner {
			m.Signal(syscall.SIGSTOP)
			defer m.Signal(syscall.SIGCONT)
		}
	}
	s.follow(winner, topicIDPage, "barnabas zookeeper-shell")
	s.await(winner, "barnabas zookeeper-shell zookeeper1:2181/kafka get /controller", fmt.Sprint(`"brokerid":`, winner.id))
}

// addPartitionWithOldTool drops the id of the topic "orders". The first machine is then the controller.
func (s *site) addPartitionWithOldTool() {
	// Kafka 2.8 stores a topic's id only at a log's second LeaderAndIsr request.
	s.elect(s.machines[0])
	for _, m := range s.machines {
		s.await(m, s.lines(topicIDPage, "grep")[0], "orders-1")
	}
	real.Run(s.t, patience, real.Java(s.t, "0.8.2.2", "kafka.admin.TopicCommand",
		"--zookeeper", s.connect, "--alter", "--topic", "orders", "--partitions", "3"))
	s.Eventually(func() error {
		_, _, err := s.Bounds("orders", 2)
		return err
	})
}

func TestFromKafkaOnZooKeeperToAQuorumAndBackToKafka(t *testing.T) {
	s := newSite(t, 3)
	s.useApache()
	s.startKafka("2.8.2", s.machines...)
	h := newHistory(s)
	group := newOldGroup(s)
	group.continues()
	s.addPartitionWithOldTool()

	h.legInTransactions("to Barnabas", func() {
		s.restoreTopicID(s.machines[2], "has no topic_id")
		for _, m := range slices.Backward(s.machines) {
			s.replace(m)
		}
	})
	group.continues()
	h.legInTransactions("to a quorum", func() {
		fixture.Contains(t, s.checkBeforehand(), "keeper.listen: museum")
		s.moveToQuorum()
		s.verifyQuorum()
	})
	group.continues()
	h.leg("back to Kafka", s.goBackToKafka)
	group.continues()
	h.checkRecords()
}

func TestFromKRaftToBarnabasAndBackToKafka(t *testing.T) {
	s := newSite(t, 3)
	for _, m := range s.machines {
		s.write(m, "server.properties", s.quorumSettings(m).with(
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"controlled.shutdown.enable=false", // the last node would wait minutes for a quorum
			// For a busy machine.
			"initial.broker.registration.timeout.ms=600000", "controller.quorum.fetch.timeout.ms=10000",
			"controller.quorum.request.timeout.ms=10000", "broker.session.timeout.ms=30000",
		))
		format := real.Java(t, "4.4.0", "kafka.tools.StorageTool", "format", "--cluster-id", "barnabasTestClusterIdA", "--config", "server.properties")
		format.Dir = m.home
		real.Run(t, patience, format)
	}
	s.startKafka("4.4.0", s.machines...)
	h := newHistory(s)
	commands := s.lines(importPage, "barnabas import-kraft")
	dryRun, execute, undoDryRun := commands[0], commands[1], commands[2]

	h.legInTransactions("to Barnabas", func() {
		for _, m := range s.machines {
			fixture.Contains(t, s.run(m, dryRun), "log.message.timestamp.after.max.ms=3600000")
		}
		s.stop(s.machines...)
		for _, m := range s.machines {
			s.run(m, execute)
		}
		s.start(s.machines...)
	})
	s.connect = s.machines[0].keeper
	group := newOldGroup(s)
	group.continues()
	s.stop(s.machines[0])
	s.fails(s.machines[0], undoDryRun, backPage)
	s.start(s.machines[0])

	h.leg("back to Kafka", s.goBackToKafka)
	group.continues()
	h.checkRecords()
}

func TestOldConsumersSurviveARollbackFromAnOldMessageFormat(t *testing.T) {
	s := newSite(t, 1)
	m := s.machines[0]
	s.use(real.StartKeeper(t), "/kafka")
	s.configure("log.message.format.version=0.9.0")
	s.startKafka("2.8.2", m)
	group := newOldGroup(s, "message.format.version=0.9.0")
	group.produce()
	fixture.Contains(t, s.replace(m), "with log.message.format.version=0.9.0", "#old-message-formats): legacy")
	group.produce()

	s.configure("log.message.format.version")
	s.run(m, strings.Replace(s.inline("--delete-config"), "TOPIC", "legacy", 1))
	fixture.Lacks(t, s.run(m, s.inline("check-config")), "#old-message-formats")
	s.stop(m)
	s.startKafka("2.8.2", m)
	group.continues()
}

func TestATopicIDThatAKafkaLeaderRejectsIsAProblem(t *testing.T) {
	s := newSite(t, 2)
	kafka, ours := s.machines[0], s.machines[1]
	s.use(real.StartKeeper(t), "/kafka")
	s.startKafka("2.8.2", kafka)
	s.start(ours)
	// A broker reports only a log that it should lead, and keeps only one that has records.
	s.Run("topics create orders --replica-assignment 2:1,1:2")
	s.Produce("orders", "a=1")
	s.addPartitionWithOldTool()

	s.elect(ours)
	s.At(ours.client).Await("status --output json", "topic-id-mismatch", "its logs on brokers [1] have another", "on broker 2 has")

	// The empty logs have been replaced, so there is no one id to restore.
	fixture.Lacks(t, s.fails(ours, s.inline("check-config"), "but this broker's logs have"), "restore it with")
	s.stop(kafka)
	s.follow(kafka, topicIDPage, "rm")
	s.startKafka("2.8.2", kafka)
	s.stop(ours)
	s.follow(ours, topicIDPage, "rm")
	s.start(ours)
	s.User = s.In(t) // its shared client knows the previous id
	s.awaitHealthy()
	fixture.Equal(t, s.Read("orders", 0), "0:a=1")
}

func TestAnUncommittedTailIsNoProblemBesideKafka(t *testing.T) {
	s := newSite(t, 2)
	kafka, ours := s.machines[0], s.machines[1]
	s.use(real.StartKeeper(t), "/kafka")
	s.configure("controlled.shutdown.enable=false", "replica.lag.time.max.ms=600000", "zookeeper.session.timeout.ms=40000")
	s.start(ours)
	s.startKafka("2.8.2", kafka)
	s.CreateTopicOn("orders", []int32{2, 1})
	s.Produce("orders", "committed=")
	producer := s.At(ours.client).Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	s.Send(producer, "orders", 0, "connected=")
	kafka.Signal(syscall.SIGSTOP)
	for range 32 { // more than the follower has fetches in flight
		s.Send(producer, "orders", 0, "uncommitted=")
	}
	s.stop(ours)
	kafka.Signal(syscall.SIGCONT)
	s.AwaitISR("orders", 1, 1)

	s.start(ours)
	s.AwaitISR("orders", 1, 2)
	s.run(ours, "ls data/set-aside.orders-0.*")
	fixture.Lacks(t, s.awaitHealthy(), "set-aside-files")
}
