//go:build interop

package rejoin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// untilEligible waits until a broker describes the partition with these eligible leader replicas.
func untilEligible(c *fixture.Cluster, via int, want ...int32) {
	c.T().Helper()
	request := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}}
	conn := raw.Dial(c.T(), c.Node(via).Addr)
	real.Until(c.T(), time.Minute, fmt.Sprint("the eligible replicas are ", want), func() bool {
		parts := raw.Do[*kmsg.DescribeTopicPartitionsResponse](conn, request).Topics[0].Partitions
		return len(parts) == 1 && slices.Equal(parts[0].EligibleLeaderReplicas, want)
	})
}

// startShort returns a cluster in which broker 1 alone is in sync, and broker 2 is eligible.
func startShort(t *testing.T) (*fixture.Cluster, *load.Load) {
	c := startCluster(t)
	l := startLoad(c)
	for _, n := range c.Nodes { // only the topic sets it, so they have just learned that it is in use
		real.Until(t, time.Minute, "min_isr is registered", func() bool { return strings.Contains(string(c.Znode(znode.BrokerPath(int32(n.ID)))), "min_isr") })
	}
	stop(c, 3, 2)
	untilEligible(c, 1, 2)
	return c, l
}

func TestAnEligibleReplicaLeadsInPlaceOfOneThatLostItsDisk(t *testing.T) {
	t.Parallel()
	c, l := startShort(t)
	stop(c, 1)
	emptyDisk(t, c.Node(1).Dir)
	c.Node(1).Restart(t)
	c.Node(2).Restart(t)
	untilState(c, "brokers 2 and 1 are in sync", func(s znode.PartitionState) bool { return s.Leader == 2 && len(s.ISR) == 2 })
	untilEligible(c, 2)
	c.Node(3).Restart(t)
	verify(c, l)
}

func TestEligibilityEnds(t *testing.T) {
	t.Parallel()
	for name, stopLeader := range map[string]func(c *fixture.Cluster){
		"when the replica returns unverified": func(c *fixture.Cluster) {
			stop(c, 1)
			halveSegment(c.T(), c.Node(2).Dir)
		},
		"when the setting changes": func(c *fixture.Cluster) {
			setMinISR(c, 1, "1")
			untilEligible(c, 1)
			stop(c, 1)
		},
		"when an election may not record its term": func(c *fixture.Cluster) {
			stop(c, 1)
			readOnly := []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}}}
			_, err := c.Session().SetACL(c.T().Context(), znode.EligibilityPath, readOnly, zookeeper.AnyVersion)
			fixture.Check(c.T(), err)
		},
		"when Kafka controls": func(c *fixture.Cluster) {
			stop(c, 1)
			kafka := real.Kafka(c.T(), "3.9.1", 4, c.ZooKeeper)
			real.Until(c.T(), time.Minute, "Kafka is the controller", func() bool { return controllerOf(c) == 4 })
			kafka.Stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, l := startShort(t)
			stopLeader(c)
			c.Node(2).Restart(t)
			c.Node(3).Restart(t)
			untilWhy(c, 2, "has no leader")
			untilEligible(c, 2)
			c.Node(1).Restart(t)
			untilState(c, "broker 1 leads", func(s znode.PartitionState) bool { return s.Leader == 1 })
			verify(c, l)
		})
	}
}

func TestAnEligibleReplicaThatLostItsDiskRejoinsALiveLeader(t *testing.T) {
	t.Parallel()
	c, l := startShort(t)
	emptyDisk(t, c.Node(2).Dir)
	c.Node(2).Restart(t)
	if out := c.Node(2).Output(); !strings.Contains(out, "marked it unverified") {
		t.Error("it registered as an eligible replica")
	}
	c.Node(3).Restart(t)
	verify(c, l)
}
