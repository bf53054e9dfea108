//go:build interop

package rejoin

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	topic   = "t"
	records = 1000
)

var common = []string{"zookeeper.session.timeout.ms=4000", "auto.leader.rebalance.enable=false", "controlled.shutdown.max.retries=1"}

// newCluster returns a cluster without brokers.
func newCluster(t *testing.T, server fixture.ZooKeeper) *fixture.Cluster {
	return fixture.NewOn(t, server, 0, fixture.With(common...))
}

// startCluster returns three brokers with one partition. Broker 1 is the controller and the leader.
func startCluster(t *testing.T, properties ...string) *fixture.Cluster {
	c := fixture.StartOn(t, fixture.Standalone, 3, fixture.With(common...), fixture.With(properties...))
	createTopic(c, 1, 2, 3)
	return c
}

func createTopic(c *fixture.Cluster, replicas ...int32) {
	load.CreateTopic(c.T(), c.SharedAdmin(), topic, 1, replicas, map[string]*string{"min.insync.replicas": new("2")})
	untilInSync(c)
}

// startLoad returns once all records are acknowledged.
func startLoad(c *fixture.Cluster) *load.Load {
	l := load.StartSome(c.T(), topic, 1, c.Seeds(), records)
	real.Until(c.T(), time.Minute, "all records are acknowledged", func() bool { return l.Acked() == records })
	return l
}

// untilState waits for a condition on the partition's state znode.
func untilState(c *fixture.Cluster, what string, ok func(znode.PartitionState) bool) {
	c.T().Helper()
	real.Until(c.T(), 2*time.Minute, what, func() bool {
		s, err := znode.DecodePartitionState(c.Znode(znode.StatePath(topic, 0)))
		return err == nil && ok(s)
	})
}

func untilInSync(c *fixture.Cluster) {
	c.T().Helper()
	untilState(c, "all replicas are in sync", func(s znode.PartitionState) bool { return s.Leader >= 0 && len(s.ISR) == len(c.Nodes) })
}

func controllerOf(c *fixture.Cluster) (id int) {
	real.Until(c.T(), time.Minute, "a controller is elected", func() bool {
		node, err := znode.DecodeController(c.Znode(znode.ControllerPath))
		id = int(node.BrokerID)
		return err == nil
	})
	return id
}

// stopInTurn shuts brokers down so that the last one remains alone in the ISR, and no other
// replica is eligible to lead.
func stopInTurn(c *fixture.Cluster, ids ...int) {
	setMinISR(c, ids[len(ids)-1], "1")
	for _, id := range ids {
		untilState(c, "no replica is eligible", func(s znode.PartitionState) bool { return len(s.Eligible) == 0 })
		stop(c, id)
	}
}

func stop(c *fixture.Cluster, ids ...int) {
	for _, id := range ids {
		c.Node(id).Stop()
		untilState(c, "the stopped broker leaves the ISR", func(s znode.PartitionState) bool {
			return len(s.ISR) == 1 || !slices.Contains(s.ISR, int32(id))
		})
	}
}

func setMinISR(c *fixture.Cluster, via int, value string) {
	c.Via(c.Node(via)).Run("configs --alter --topic " + topic + " --add-config min.insync.replicas=" + value)
}

// verify checks that every replica has every acknowledged record.
func verify(c *fixture.Cluster, l *load.Load) {
	c.T().Helper()
	untilInSync(c)
	l.Finish()
	load.UntilEqual(c.T(), c.Dirs(), topic, 1)
}

// untilWhy waits until barnabas why, asked at a broker, prints all phrases.
func untilWhy(c *fixture.Cluster, id int, phrases ...string) {
	c.T().Helper()
	var out string
	defer func() { c.T().Log(out) }()
	real.Until(c.T(), time.Minute, "why prints "+strings.Join(phrases, " and "), func() bool {
		out, _, _ = real.Try(c.T(), time.Minute, c.Via(c.Node(id)).Command("why "+topic))
		return !slices.ContainsFunc(phrases, func(p string) bool { return !strings.Contains(out, p) })
	})
}

func electUnclean(c *fixture.Cluster, id int) {
	c.Via(c.Node(id)).Run("leader-election --election-type unclean --topic " + topic + " --partition 0")
}

func emptyDisk(t testing.TB, dir string) { fixture.Check(t, os.RemoveAll(dir)) }

func removePartition(t testing.TB, dir string) {
	fixture.Check(t, os.RemoveAll(filepath.Join(dir, topic+"-0")))
}

func halveSegment(t testing.TB, dir string) {
	path := filepath.Join(dir, topic+"-0", "00000000000000000000.log")
	info, err := os.Stat(path)
	fixture.Check(t, err)
	fixture.Check(t, os.Truncate(path, info.Size()/2))
}

// reboot leaves no sign of loss but the boot id.
func reboot(t testing.TB, dir string) {
	fixture.Check(t, os.WriteFile(filepath.Join(dir, ".barnabas_boot_id"), []byte("an earlier boot\n"), 0o644))
	for _, name := range []string{"replication-offset-checkpoint", "recovery-point-offset-checkpoint"} {
		fixture.Check(t, os.RemoveAll(filepath.Join(dir, name)))
	}
}

func losePower(t testing.TB, dir string) {
	halveSegment(t, dir)
	reboot(t, dir)
}
