//go:build interop

package rejoin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestEnsembleSurvivesAnEmptyControllerAndTheLossOfItsLeaderUnderLoad(t *testing.T) {
	t.Parallel()
	e := real.StartEnsemble(t)
	c := newCluster(t, fixture.ZooKeeperAt(e.Connect()))
	for i, server := range e.Servers {
		c.Add(i+1, fixture.AttachedTo(server))
	}
	createTopic(c, 1, 2, 3)
	l := load.Start(t, topic, 1, c.Seeds())
	l.More(records)

	b := c.Node(controllerOf(c))
	b.Kill()
	emptyDisk(t, b.Dir)
	b.Restart(t)
	untilInSync(c)
	l.More(records)

	// The broker attached to the ensemble's leader loses its session too.
	leader := e.Leader(t)
	e.Servers[leader].Kill()
	e.Leader(t) // an election of Apache ZooKeeper can take its whole initLimit of a minute
	registered := func() bool { return c.Znode(znode.BrokerPath(int32(leader+1))) != nil }
	real.Until(t, time.Minute, "the session expires", func() bool { return !registered() })
	l.More(records)
	e.Servers[leader].Restart(t)
	real.Until(t, time.Minute, "the broker registers again", registered)
	l.More(records)
	verify(c, l)
}

func TestKafkaAsTheNextController(t *testing.T) {
	t.Parallel()
	c := newCluster(t, fixture.Standalone)
	c.Add(1)
	c.AddKafka(2, "3.9.1", fixture.With("inter.broker.protocol.version=2.8", "auto.leader.rebalance.enable=false", "zookeeper.session.timeout.ms=30000"))
	createTopic(c, 1, 2)
	l := startLoad(c)

	b := c.Node(1)
	b.Kill()
	emptyDisk(t, b.Dir)
	b.Restart(t)
	if id := controllerOf(c); id != 2 {
		t.Fatalf("the controller is broker %d, want Kafka", id)
	}
	verify(c, l)

	// Kafka elects the last in-sync replica, which declines to lead its lost log.
	c.Add(3)
	c.Nodes = []*fixture.Node{b, c.Node(3)} // Kafka keeps running, without a replica
	reassign(c, 1, 3)
	stop(c, 3, 1)
	emptyDisk(t, b.Dir)
	c.Node(3).Restart(t)
	for restart := range 2 {
		if restart > 0 {
			b.Kill()
		}
		b.Restart(t)
		b.UntilRunning(time.Minute, "declines", func() bool { return strings.Contains(b.Output(), "declining leadership") })
		untilState(c, "the partition is offline", func(s znode.PartitionState) bool { return s.Leader == znode.NoLeader })
	}
	untilWhy(c, 1, "broker 1 has lost records", "--election-type unclean")
	electUnclean(c, 1)
	verify(c, l)
	untilWhy(c, 1, "may have lost acknowledged records")

	// The rule for a log that may have lost records needs nothing from the controller.
	reassign(c, 1)
	fixture.Contains(t, fixture.UserOf(t, b.Addr).Run("acknowledge-loss --all-topics"), "1 partitions")
	var before int32
	untilState(c, "broker 1 leads", func(s znode.PartitionState) bool {
		before = s.LeaderEpoch
		return s.Leader == 1
	})
	b.Kill()
	reboot(t, b.Dir)
	b.Restart(t)
	untilState(c, "a new epoch", func(s znode.PartitionState) bool { return s.Leader == 1 && s.LeaderEpoch > before })
	untilWhy(c, 1, "may have lost acknowledged records")
}

func reassign(c *fixture.Cluster, replicas ...int32) {
	results, err := load.NewAdmin(c.T(), c.Seeds()).AlterPartitionAssignments(c.T().Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	fixture.Check(c.T(), err)
	fixture.Check(c.T(), results.Error())
	real.Until(c.T(), time.Minute, "the reassignment ends", func() bool {
		node, err := znode.DecodeTopic(c.Znode(znode.TopicPath(topic)))
		return err == nil && slices.Equal(node.Partitions[0].Replicas, replicas)
	})
}
