//go:build interop

package safeguards

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestThreeNodesWithoutSettingsSurviveALostDisk(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With("balance.disk.limit.percent=100", "zookeeper.session.timeout.ms=6000"))
	c.Run("topics create orders --partitions 3")
	c.Await("topics describe orders", "ReplicationFactor: 3")
	for partition := range int32(3) {
		c.Send(c.Client(), "orders", partition, "k=v")
	}
	c.Succeeds("configs describe --topic orders --all", "min.insync.replicas=2 sensitive=false synonyms={DEFAULT_CONFIG:min.insync.replicas=2}")
	fixture.Lacks(t, c.Run("export"), "min.insync.replicas")
	fixture.Lacks(t, c.Await("status", "healthy"), "min.insync.replicas", "one replica")

	c.Destroy(c.Node(3))
	survivors := c.Via(c.Node(1), c.Node(2))
	for partition := range int32(3) {
		fixture.Equal(t, survivors.Read("orders", partition), "0:k=v")
	}
}

// Brokers 4 and 5 are no voters, so the quorum outlasts them.
func TestTheDefaultMinISRFollowsAPartitionsReplicas(t *testing.T) {
	t.Parallel()
	c := fixture.New(t, 5, fixture.With("balance.disk.limit.percent=100", "zookeeper.session.timeout.ms=6000", "balance.auto.enable=false"))
	real.ListEachOther(c.Node(1).QuorumNode, c.Node(2).QuorumNode, c.Node(3).QuorumNode)
	for _, n := range c.Nodes[3:] {
		n.Roles, n.Voters = "broker", c.Node(1).Voters
	}
	c.Start(c.Nodes[:3]...) // so that a voter is the controller
	c.Start(c.Nodes[3:]...)
	c.AwaitLiveBrokers(5)
	u := c.Via(c.Node(1))
	u.CreateTopicOn("three", []int32{1, 4, 5})
	u.CreateTopicOn("chosen", []int32{1, 4, 5}, "min.insync.replicas=1")
	u.CreateTopicOn("two", []int32{1, 4})
	u.CreateTopicOn("moving", []int32{1})

	// The move cannot finish, since its targets only seem to be alive. A client might ask one of them.
	c.Node(4).Freeze()
	c.Node(5).Freeze()
	move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	move.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "moving", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1, 4, 5}}}},
	}
	if r := raw.Ask[*kmsg.AlterPartitionAssignmentsResponse](t, u.Seeds()[0], move); r.ErrorCode != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("the response to the move = %+v, want no error", r)
	}
	c.Kill(c.Node(4), c.Node(5))
	u.Await("topics describe moving", "Adding Replicas: 4,5")
	u.Await("why three", "acks=all is rejected: 1 in sync [1], and min.insync.replicas requires 2")
	for _, topic := range []string{"chosen", "two", "moving"} {
		u.Produce(topic, "k=v")
	}

	listed := u.Await("topics describe --under-min-isr-partitions", "three")
	if n := strings.Count(listed, "Topic:"); n != 1 {
		t.Errorf("%d partitions are below their minimum, want only that of topic three:\n%s", n, listed)
	}
	u.Run("configs alter --broker-defaults --add-config min.insync.replicas=1")
	u.AwaitGone("why three", "acks=all is rejected")
	u.Produce("three", "k=v")
}
