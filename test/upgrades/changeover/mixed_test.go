//go:build interop

package changeover

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mixedReleases are the releases that docs/operate/migration/rolling.md lists as tested.
var mixedReleases = []string{"2.6.3", "2.8.2", "3.1.2", "3.5.2", "3.9.1"}

// forEachRelease runs a test on all mixedReleases, or in CI on some.
func forEachRelease(t *testing.T, inCI []string, test func(t *testing.T, version string)) {
	t.Parallel()
	versions := inCI
	if load.EveryVariant() {
		versions = mixedReleases
	}
	for _, version := range versions {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			test(t, version)
		})
	}
}

func TestABrokerOfAMixedClusterStopsInTheMiddleOfEachOperation(t *testing.T) {
	forEachRelease(t, []string{"2.8.2"}, func(t *testing.T, version string) {
		c := startMixed(t, version, defaultProtocol(version))

		c.interruptRejoin(c.first, c.kafka)
		c.interruptRejoin(c.kafka, c.first)

		c.interruptOperations(c.kafka, c.second, c.second)
		c.interruptOperations(c.first, c.kafka, c.kafka)
		if load.EveryVariant() {
			c.interruptOperations(c.first, c.second, c.second)
			c.interruptOperations(c.first, c.kafka, c.first)
			c.interruptOperations(c.kafka, c.second, c.kafka)
		}

		c.finish()
	})
}

// interruptRejoin kills broker 2 while a leader proposes it for the ISRs of several partitions.
func (c *mixedCluster) interruptRejoin(controller, leader *fixture.Node) {
	c.t.Logf("a rejoin under controller %d", controller.ID)
	c.makeController(controller)
	follower := c.second
	const partitions = 6 // a leader sends its first proposal alone, and the others once it has the response
	topic := c.newTopic("rejoined", partitions, leader, follower)
	probe := c.newTopic("probe", 1, follower)
	c.stop(follower)
	c.write(topic)

	// Once connected, this client needs neither the controller nor the follower.
	unreplicated := c.producer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	defer unreplicated.Close()
	missed := c.writeWith(unreplicated, topic)

	// The follower gets its roles from the controller, but catches up only when that is frozen.
	leader.Freeze()
	follower.Restart(c.t)
	c.awaitLeadership(follower, probe)
	controller.Freeze()
	leader.Thaw()
	c.awaitCopy(follower, topic, missed)
	c.awaitCopy(follower, topic, c.writeWith(unreplicated, topic)) // so it has fetched from the end of the log

	c.kill(follower)
	controller.Thaw()

	// An old Kafka controller admits the dead follower, which then leaves only the ISRs that get a
	// write. It would wait over a minute for the others before it registers.
	for _, replicated := range slices.Sorted(maps.Keys(c.ledger)) {
		if len(c.assignments(replicated)[0].Replicas) > 1 {
			c.write(replicated)
		}
	}
	c.revive()
}

// awaitLeadership asks no other broker, since one may be frozen.
func (c *mixedCluster) awaitLeadership(n *fixture.Node, topic string) {
	client := c.Via(n).Client()
	defer client.Close()
	request := kmsg.NewPtrListOffsetsRequest()
	latest := kmsg.NewListOffsetsRequestTopicPartition()
	latest.Timestamp = -1
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{latest}}}

	real.Until(c.t, stallLimit, fmt.Sprint("broker ", n.ID, " leads ", topic), func() bool {
		response, err := request.RequestWith(c.Context(), client.SeedBrokers()[0])
		return err == nil && response.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// awaitCopy waits until a broker's log of each partition has a value.
func (c *mixedCluster) awaitCopy(n *fixture.Node, topic, value string) {
	for partition := range c.ledger[topic] {
		segment := filepath.Join(n.Dir, fmt.Sprint(topic, "-", partition), "00000000000000000000.log")
		real.Until(c.t, stallLimit, value+" in "+segment, func() bool {
			data, err := os.ReadFile(segment)
			return err == nil && bytes.Contains(data, []byte(value))
		})
	}
}

// interruptOperations freezes a broker, and begins operations that need it: a deletion, moves to it
// and from it, its election, and a transaction. Then it kills the victim, which is that broker or
// the controller.
func (c *mixedCluster) interruptOperations(controller, frozen, victim *fixture.Node) {
	c.t.Logf("operations under controller %d that need broker %d", controller.ID, frozen.ID)
	c.makeController(controller)
	bystander := c.others(controller, frozen)[0]
	deleted := c.newTopic("deleted", 1, frozen, bystander, controller)
	arriving := c.newTopic("arriving", 1, bystander)
	leaving := c.newTopic("leaving", 1, frozen, bystander)
	elected := c.newTopic("elected", 1, bystander, frozen)
	transacted := c.newTopic("transacted", 1, frozen, bystander, controller)

	transaction := c.producer(kgo.TransactionalID(transacted), kgo.TransactionTimeout(10*time.Minute))
	defer transaction.Close()
	fixture.Check(c.t, transaction.BeginTransaction())
	c.writeWith(transaction, transacted)
	c.awaitWhole()

	// The requests are znodes, because a client might ask the frozen broker.
	frozen.Freeze()
	c.createZnode(znode.DeleteTopicPath(deleted), nil)
	c.createZnode(znode.ReassignPartitions, znode.EncodeReassignments([]znode.Reassignment{
		{Topic: arriving, Replicas: idsOf(frozen)},
		{Topic: leaving, Replicas: idsOf(bystander, controller)},
		{Topic: elected, Replicas: idsOf(frozen, bystander)},
	}))
	real.Until(c.t, stallLimit, "the new order of "+elected, func() bool {
		return slices.Equal(c.assignments(elected)[0].Replicas, idsOf(frozen, bystander))
	})
	c.createZnode(znode.PreferredElection, znode.EncodePreferredElection([]wire.TopicPartition{{Topic: elected}}))
	// On a busy machine, the frozen broker may have left the ISR first. The request ends either way.
	real.Until(c.t, stallLimit, "the election", func() bool { return c.Znode(znode.PreferredElection) == nil })

	c.kill(victim)
	if victim != frozen {
		frozen.Thaw()
	}
	c.write(arriving, leaving, elected)
	fixture.Check(c.t, transaction.EndTransaction(c.Context(), kgo.TryCommit))
	c.revive()

	// The new topic's leader is the broker that may still have the deleted record.
	c.create(deleted, 1, frozen, bystander, controller)
	c.write(arriving, leaving, elected, transacted)
	c.verify(deleted)
}

// finish checks the records, and that nothing is left to complain of.
func (c *mixedCluster) finish() {
	c.awaitWhole()
	c.verify(slices.Sorted(maps.Keys(c.ledger))...)
	c.awaitQuietKafka()

	status := c.Via(c.first).Await("status", "mixed-releases")
	fixture.Lacks(c.t, status, "protocol-too-new", "deletion-missed", "deletion-blocked", "topic-id-mismatch")
}

// Each release is raised to its default. From 2.6 that crosses AlterPartition and topic ids.
//
//tier:release restarts Kafka many times, and the test above interrupts a mixed cluster too
func TestTheProtocolOfAMixedClusterIsRaisedWhileBrokersStop(t *testing.T) {
	forEachRelease(t, []string{"3.9.1"}, func(t *testing.T, version string) {
		from, to := "2.6", defaultProtocol(version)
		if to == from {
			from = "2.4"
		}
		c := startMixed(t, version, from, protocolProperty+from)
		everywhere := c.newTopic("everywhere", 1, c.first, c.second, c.kafka)
		rejoined := c.newTopic("rejoined", 1, c.kafka, c.second)

		t.Log("only the controller is raised")
		c.restartWith(c.first, to)
		c.makeController(c.first)
		c.write(everywhere)

		// Kafka writes the ISR itself, and dies in the five seconds before it would tell the controller.
		c.stop(c.second)
		c.write(rejoined)
		c.revive()
		c.kill(c.kafka)
		c.write(rejoined, everywhere)

		t.Log("only the controller is not raised")
		c.kafka.Properties = slices.DeleteFunc(c.kafka.Properties, isProtocol)
		c.revive()
		withID := c.newTopic("with-id", 1, c.kafka, c.first)
		c.makeController(c.second)
		c.stop(c.first)
		c.write(withID, everywhere)
		c.revive()

		t.Log("all are raised")
		c.restartWith(c.second, to)
		c.write(withID, rejoined, everywhere)
		c.finish()
	})
}

func isProtocol(property string) bool { return strings.HasPrefix(property, protocolProperty) }

// restartWith restarts a Barnabas broker with a protocol.
func (c *mixedCluster) restartWith(n *fixture.Node, protocol string) {
	c.stop(n)
	n.Properties = append(n.Properties, protocolProperty+protocol)
	c.revive()
}

//tier:release starts a JVM for a report, which internal/broker tests with a mock
func TestAFileWithoutAProtocolIsReportedBesideAnOlderKafka(t *testing.T) {
	t.Parallel()
	version := "2.8.2"
	if load.EveryVariant() {
		version = "3.5.2"
	}
	c := startMixed(t, version, defaultProtocol(version))
	topic := c.newTopic("orders", 1, c.kafka, c.second)

	c.stop(c.second)
	c.second.Properties = slices.DeleteFunc(c.second.Properties, isProtocol)
	c.second.Restart(t)
	why := c.Via(c.first).Await("why "+topic, "protocol-too-new", "broker 2 has inter.broker.protocol.version=3.9-IV0 (the default)")
	fixture.Lacks(t, why, "catches up by itself")

	c.restartWith(c.second, defaultProtocol(version))
	c.write(topic)
	c.finish()
}
