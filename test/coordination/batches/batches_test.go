//go:build interop

package batches

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const partitionsPerTopic = 20

//tier:release counts the requests for many partitions
func TestRequestsForEachPartitionOfASingleNode(t *testing.T) {
	c := fixture.Single(t)
	checkRequests(t, c)
}

//tier:release needs three more brokers and a JVM for the same paths
func TestRequestsForEachPartitionOnApacheZooKeeper(t *testing.T) {
	zk := real.StartZooKeeper(t, "-Xmx512m")
	checkRequests(t, fixture.StartOn(t, fixture.ZooKeeperAt(zk.Addr), 4, fixture.With(real.PatientPeers)))
}

func checkRequests(t *testing.T, c *fixture.Cluster) {
	const partitions = 20_000
	defer c.Kill(c.Nodes...) // a shutdown would only take time
	createTopics(c, "t", partitions/partitionsPerTopic, 1)

	wantAtMost := func(step string, limit float64, before int64) {
		after, _ := real.ZooKeeperWork(t, c.ZooKeeper)
		got := float64(after-before) / partitions
		t.Logf("%s: %.3f requests for each partition", step, got)
		if got > limit {
			t.Errorf("requests for each partition in %s = %.3f, want at most %.2f", step, got, limit)
		}
	}

	before, _ := real.ZooKeeperWork(t, c.ZooKeeper)
	epoch := c.Znode(znode.ControllerEpochPath)
	fixture.Check(t, c.Session().Delete(t.Context(), znode.ControllerPath, zookeeper.AnyVersion))
	real.Until(t, time.Minute, "a new controller epoch", func() bool { return !slices.Equal(c.Znode(znode.ControllerEpochPath), epoch) })
	createTopics(c, "after-failover", 1, 1)
	wantAtMost("a failover", 0.15, before)

	victim := c.Nodes[len(c.Nodes)-1]
	before, _ = real.ZooKeeperWork(t, c.ZooKeeper)
	if victim.Keeper != "" { // the counter restarts with the node
		before = 0
	}
	crash(c, victim)
	wantAtMost("a crash", 0.35, before)
}

//tier:release starts each kind of ZooKeeper and controller
func TestCrashesWithEachZooKeeperAndController(t *testing.T) {
	securedOn := func(start func(testing.TB, ...string) *real.ZooKeeperServer) func(*testing.T) *fixture.Cluster {
		return func(t *testing.T) *fixture.Cluster {
			const module = "org.apache.zookeeper.server.auth.DigestLoginModule required"
			t.Setenv("JAVA_TOOL_OPTIONS", "-Djava.security.auth.login.config="+fixture.PropertiesFile(t,
				"Server { "+module+` user_kafka="p"; };`, "Client { "+module+` username="kafka" password="p"; };`))
			zk := start(t, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
			return fixture.StartOn(t, fixture.ZooKeeperAt(zk.Addr+"/a/chroot"), 3, fixture.With("zookeeper.set.acl=true"))
		}
	}

	for name, start := range map[string]func(*testing.T) *fixture.Cluster{
		"3.4": securedOn(real.StartZooKeeper34),
		"3.5": securedOn(real.StartZooKeeper35),
		"3.8": securedOn(real.StartZooKeeper),
		"quorum with the previous release": func(t *testing.T) *fixture.Cluster {
			c := fixture.Start(t, 3, fixture.OfRelease(real.PreviousRelease))
			c.Node(3).Stop()
			c.Node(3).RestartAs(t, "")
			return c
		},
		"Kafka controller": func(t *testing.T) *fixture.Cluster {
			c := fixture.NewOn(t, fixture.Apache, 0, fixture.With("inter.broker.protocol.version=2.8"))
			c.AddKafka(1, "3.9.1")
			c.Add(2)
			c.Add(3)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t)
			c.AwaitLiveBrokers(3)
			createTopics(c, "sole", 36, 1) // each broker has more than a batch
			createTopics(c, "pair", 2, 2)
			c.Produce("sole-0", "k=v")

			for _, n := range slices.Backward(c.Nodes) {
				if n.Kafka == "" {
					crash(c, n)
				}
				if c.ZooKeeper != "" {
					fixture.Lacks(t, n.Output(), "batched ZooKeeper read failed")
				}
			}
			fixture.Equal(t, c.Read("sole-0", 0), "0:k=v")
		})
	}
}

// createTopics returns when every broker knows all leaders.
func createTopics(c *fixture.Cluster, prefix string, topics int, replicas int16) {
	names := make([]string, topics)
	for i := range names {
		names[i] = fmt.Sprint(prefix, "-", i)
	}

	admin := c.Admin()
	admin.SetTimeoutMillis(60_000)
	for some := range slices.Chunk(names, 50) {
		created, err := admin.CreateTopics(c.Context(), partitionsPerTopic, replicas, nil, some...)
		fixture.Check(c.T(), err)
		fixture.Check(c.T(), created.Error())
	}

	for _, n := range c.Nodes {
		awaitPartitions(c, n, func(all map[kadm.Partition]state) error {
			if _, known := all[kadm.Partition{Topic: names[topics-1]}]; !known {
				return fmt.Errorf("broker %d does not know %s", n.ID, names[topics-1])
			}
			return nil
		})
	}
}

// crash kills and starts a node, and waits until each partition that it holds alone is in a new leader epoch.
func crash(c *fixture.Cluster, n *fixture.Node) {
	before := awaitPartitions(c, n, func(map[kadm.Partition]state) error { return nil })
	n.Kill()
	n.Restart(c.T())

	awaitPartitions(c, n, func(all map[kadm.Partition]state) error {
		for p, old := range before {
			if slices.Equal(old.Replicas, []int32{int32(n.ID)}) && all[p].LeaderEpoch <= old.LeaderEpoch {
				return fmt.Errorf("leader epoch of %v = %d, want more than %d", p, all[p].LeaderEpoch, old.LeaderEpoch)
			}
		}
		return nil
	})
}

type state = kmsg.MetadataResponseTopicPartition

// awaitPartitions waits until a node reports a leader and a full ISR for each partition, and check agrees.
func awaitPartitions(c *fixture.Cluster, n *fixture.Node, check func(map[kadm.Partition]state) error) (all map[kadm.Partition]state) {
	broker := c.Via(n).Client().SeedBrokers()[0]
	c.Eventually(func() error {
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), broker)
		if err != nil {
			return err
		}

		all = map[kadm.Partition]state{}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
					return fmt.Errorf("%s-%d has leader %d and ISR %v, want all of %v", *topic.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
				}
				all[kadm.Partition{Topic: *topic.Topic, Partition: p.Partition}] = p
			}
		}
		return check(all)
	})
	return all
}
