//go:build interop

package rejoin

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func smallDisk(t *testing.T) string {
	disk := t.TempDir()
	if _, errOut, err := real.Try(t, time.Minute, exec.Command("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk)); err != nil {
		t.Skip("cannot mount a tmpfs: ", errOut)
	}
	t.Cleanup(func() { fixture.Check(t, exec.Command("umount", disk).Run()) })
	return disk
}

func smallFollowers(t *testing.T) fixture.Option {
	return func(_ testing.TB, n *fixture.Node) {
		if n.ID > 1 {
			fixture.InDir(smallDisk(t))(t, n)
		}
	}
}

// fillFollowers writes to clicks until the disks of smallFollowers are full.
func fillFollowers(c *fixture.Cluster) {
	producer := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer producer.Close()
	for range 128 { // the client retries those that do not fit until it is closed
		producer.Produce(c.T().Context(), &kgo.Record{Topic: "clicks", Value: make([]byte, 512<<10)}, nil)
	}
	c.Await("why clicks", "Broker 2: the disk", "Broker 3: the disk")
}

func TestFollowersThatFillWithinTheFirstSegmentAreFreed(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, smallFollowers(t), fixture.With("min.insync.replicas=2", real.PatientPeers))
	c.Run("topics create --topic orders --replica-assignment 1:2:3")
	c.Run("topics create --topic clicks --replica-assignment 1:2:3")
	for _, cure := range []string{"topics empty clicks", "configs alter clicks --add-config retention.ms=1000"} {
		fillFollowers(c)
		c.Run(cure)
		c.AwaitGone("why clicks", "is almost full")
		c.AwaitISR("clicks", 1, 3)
		c.Produce("orders", "order=")
	}
	fixture.Equal(t, c.Read("orders", 0), "0:order=", "1:order=")
}

// The new leader has inherited records that it cannot commit, so it does not report its end offset.
func TestATopicWithFullFollowersIsEmptiedAfterARestart(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 3, smallFollowers(t),
		fixture.With("min.insync.replicas=2", "log.initial.task.delay.ms=0", "zookeeper.session.timeout.ms=30000", real.PatientPeers))
	c.AwaitLiveBrokers(3)
	c.Run("topics create --topic clicks --replica-assignment 1:2:3")
	fillFollowers(c)
	for _, follower := range []*fixture.Node{c.Node(3), c.Node(2)} {
		follower.Stop()

		// The stop frees a little space, with which the follower could catch up.
		fixture.Check(t, os.WriteFile(filepath.Join(follower.Dir, "ballast"), make([]byte, 4<<20), 0o644))
	}

	// A follower may have had room for the last record, which is then committed. This one cannot be.
	c.Send(c.Via(c.Node(1)).Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), "clicks", 0, "last=")
	c.Node(1).Stop()
	c.Start(c.Node(1))
	c.Via(c.Node(1)).Await("topics describe clicks", "Leader: 1")
	c.Start(c.Node(2), c.Node(3))

	c.Succeeds("topics empty clicks", "The newest records of clicks-0 remain")
	c.AwaitGone("why clicks", "is almost full")
	c.AwaitISR("clicks", 1, 3)
}

func TestDeleteRecordsReachesAFullReplica(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	c := newCluster(t, fixture.Standalone)
	c.Add(1, fixture.InDir(disk), fixture.With("zookeeper.session.timeout.ms=30000"))
	c.Add(2, fixture.With("zookeeper.session.timeout.ms=30000"))
	c.Add(3, fixture.With("zookeeper.session.timeout.ms=30000"))
	createTopic(c, 1, 2, 3)
	l := load.Start(t, topic, 1, c.Seeds())
	l.More(100)
	fixture.Check(t, os.WriteFile(filepath.Join(disk, "ballast"), make([]byte, 50<<20), 0o644))
	untilState(c, "another replica leads", func(s znode.PartitionState) bool { return s.Leader > 1 })
	l.More(100)
	l.Finish()

	admin := load.NewAdmin(t, c.Seeds())
	real.Until(t, time.Minute, "every replica has deleted the records", func() bool {
		deleted, err := admin.DeleteRecords(t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: 50}}})
		return err == nil && deleted.Error() == nil && deleted[topic][0].LowWatermark == 50
	})
}

func TestFullLeaderHandsOverUnderAKafkaController(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	c := newCluster(t, fixture.Standalone)
	c.AddKafka(2, "3.9.1", fixture.With("inter.broker.protocol.version=2.8", "auto.leader.rebalance.enable=false", "zookeeper.session.timeout.ms=30000"))
	controllerOf(c)
	c.Add(1, fixture.InDir(disk), fixture.With("zookeeper.session.timeout.ms=30000"))
	c.Add(3, fixture.With("zookeeper.session.timeout.ms=30000"))
	c.BootstrapFrom(c.Node(1), c.Node(3))
	createTopic(c, 1, 2, 3)
	l := load.Start(t, topic, 1, c.Seeds())
	l.More(100)

	ballast := filepath.Join(disk, "ballast")
	fixture.Check(t, os.WriteFile(ballast, make([]byte, 50<<20), 0o644))
	untilState(c, "another replica leads", func(s znode.PartitionState) bool { return s.Leader > 1 && !slices.Contains(s.ISR, 1) })
	l.More(100)
	fixture.Check(t, os.Remove(ballast))
	verify(c, l)
}
