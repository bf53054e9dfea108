//go:build interop

package mirror

import (
	"fmt"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestTheRecoveryPointGoesOnThroughOrdinaryWork(t *testing.T) {
	t.Parallel()
	primary, primaryNode := single(t, "mirror.cut.interval.ms=200")
	standby, standbyNode := single(t)
	primary.CreateTopic("t-clock", 1)
	primary.CreateTopic("t-table", 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	writeBatches(primary, "t-table", "k=1", "k=2")
	fillers := 0
	primary.Eventually(func() error {
		fillers++
		writeBatches(primary, "t-table", fmt.Sprintf("filler%d=1", fillers))
		return contains("^"+valuesOf(primary, "t-table"), "^k=2")
	})
	// A consistent link copies an offset only with a new recovery point.
	ticks := int64(0)
	advances := func(after string) {
		t.Log("waiting for a recovery point after", after)
		ticks++
		writeBatches(primary, "t-clock", "tick")
		commit(primary, "g", "t-clock", ticks)
		standby.AwaitCommitted("g", "t-clock", ticks)
	}
	commit(primary, "g", "t-clock", 0)
	openLongTransaction(primary, "t-table", "g")
	createLink(standby, "t", primary, "--without-cuts")
	standby.Succeeds("mirror update --name t --consistent")
	advances("the first copy of a compacted topic")

	primary.Succeeds("configs alter --entity-type topics --entity-name __consumer_offsets --add-config segment.ms=1")
	standbyNode.Kill()
	standbyNode.Restart(t)
	advances("a restart of the standby")
	primaryNode.Kill()
	primaryNode.Restart(t)
	primary.CreateTopic("t-new", 1)
	writeBatches(primary, "t-new", "old")
	primary.Succeeds("topics alter --topic t-table --partitions 2")
	advances("a restart of the primary, and new partitions")

	primary.Succeeds("topics delete --topic t-new")
	awaitSuccess(primary, "topics create --topic t-new")
	standby.Await("status", "mirror-recovery-point", "of all topics has stopped until you act on t-new-0", "--truncate --topics t-new")
	standby.Succeeds("mirror resume --name t --truncate --topics t-new", "Remove the local state")
	advances("the remedy")

	standby.Commit("local", "t-clock", 0, 1)
	primaryNode.Kill()
	standby.Succeeds("mirror failover --name t", "Point reached: the cut of", "aborted (1): t-table-0: within offsets",
		"offsets (1): local: its consumers have committed")
}

// The sessions outlast the test, so the crashed nodes stay registered.
//
//tier:release runs a cluster for a rarer case
func TestRecoveryPointsGoOnWithoutACrashedNode(t *testing.T) {
	t.Parallel()
	const longSession = "zookeeper.session.timeout.ms=600000"
	primary, primaryNodes := three(t, longSession, "mirror.cut.interval.ms=500",
		"backup.storage.root="+t.TempDir(), "backup.encryption.secret=0123456789abcdef")
	standby, standbyNodes := three(t, longSession)
	primary.CreateTopic("t", 3)
	writeBatches(primary, "t", "a")
	commit(primary, "g", "t", 1)
	createLink(standby, "t", primary, "--consistent")
	standby.AwaitCommitted("g", "t", 1)

	primaryNodes.Node(1).Kill()
	standbyNodes.Node(1).Kill()
	killed := time.Now()
	for _, c := range []*fixture.Cluster{primaryNodes, standbyNodes} {
		for _, survivor := range c.Nodes[1:] {
			load.UntilEach(t, connect(t, survivor.Addr).SharedAdmin(), 0, "__consumer_offsets", 2, "new coordinators",
				func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 1 })
		}
	}
	// The earlier clients would keep to a crashed coordinator.
	primary = connect(t, primaryNodes.Node(2).Addr)
	standby = connect(t, standbyNodes.Node(2).Addr)
	writeBatches(primary, "t", "b")
	commit(primary, "g", "t", 2)
	standby.AwaitCommitted("g", "t", 2)
	t.Log("a new recovery point took", time.Since(killed))
	awaitSuccess(primary, "backup now")
	awaitSuccess(standby, "mirror status")
	standby.Succeeds("mirror failover --name t", "resume exactly.", "That does not cover queues")
	primary.AwaitLiveBrokers(3)
	standby.AwaitLiveBrokers(3)
}

//tier:release runs a cluster for a rarer case
func TestCommandsLeaveAHungController(t *testing.T) {
	t.Parallel()
	cluster, nodes := three(t, "backup.storage.root="+t.TempDir(), "backup.encryption.secret=0123456789abcdef")
	for _, line := range []string{"mirror status", "backup status", "restore resume-retention"} {
		awaitSuccess(cluster, "backup now")
		metadata, err := cluster.Admin().BrokerMetadata(cluster.Context())
		fixture.Check(t, err)
		controller := nodes.Node(int(metadata.Controller))
		others := cluster.Via(nodes.Node(int(metadata.Controller)%3 + 1))

		controller.Freeze()
		began := time.Now()
		output, status := others.Try(line)
		// A new controller may report problems, with the status 2. The shortest request timeout is 23 s.
		if took := time.Since(began); status == 1 || took > 20*time.Second {
			t.Errorf("%s took %v and exited with %d:\n%s", line, took, status, output)
		}
		controller.Thaw()
		cluster.AwaitLiveBrokers(3)
	}
}

// openLongTransaction leaves a transaction open in a topic and in a group's offsets.
func openLongTransaction(c fixture.User, topic, group string) {
	const name = "long"
	t := c.T()
	k := c.Client(kgo.MaxVersions(kversion.V3_9_0()), kgo.TransactionalID(name), kgo.TransactionTimeout(15*time.Minute))
	fixture.Check(t, k.BeginTransaction())
	c.Send(k, topic, 0, "k=open")
	id, epoch, err := k.ProducerID(c.Context())
	fixture.Check(t, err)
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: group}
	_, err = add.RequestWith(c.Context(), k)
	fixture.Check(t, err)
	offsets := kmsg.TxnOffsetCommitRequest{
		TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}},
	}
	response, err := offsets.RequestWith(c.Context(), k)
	fixture.Check(t, err)
	fixture.Check(t, expect("the commit's error", response.Topics[0].Partitions[0].ErrorCode, int16(0)))
}
