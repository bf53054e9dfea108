//go:build interop

package rejoin

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

type damage func(t testing.TB, dir string)

func TestControllerAndLeaderRestartsAtOnceWithFewerRecords(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]damage{"empty disk": emptyDisk, "missing partition": removePartition, "power loss": losePower, "shorter log": halveSegment} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t)
			l := startLoad(c)
			b := c.Node(1)
			b.Kill()
			damage(t, b.Dir)
			b.Restart(t)
			verify(c, l)
		})
	}
}

func TestLastInSyncReplicaReturnsWithFewerRecords(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		damage damage
		ibp    string
	}{"empty disk": {emptyDisk, "3.9"}, "missing partition": {removePartition, "2.4"}, "shorter log": {halveSegment, "2.8"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, "inter.broker.protocol.version="+tc.ibp)
			l := startLoad(c)
			stopInTurn(c, 3, 2, 1)
			last := c.Node(1)
			tc.damage(t, last.Dir)
			last.Restart(t)
			untilWhy(c, 1, "Replicas [2 3] have not reported", "--election-type unclean")

			// Neither a crash, a clean restart nor a new controller forgets the loss.
			last.Kill()
			last.Restart(t)
			c.Node(2).Restart(t)
			last.Stop()
			last.Restart(t)
			untilWhy(c, 2, "Replicas [3] have not reported", "replica 2 ends at offset 1000")

			c.Node(3).Restart(t)
			verify(c, l)
		})
	}
}

func TestPowerLossOnAllBrokersElectsTheLongestLog(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	l := startLoad(c)
	load.UntilEqual(t, c.Dirs(), topic, 1)
	for _, b := range c.Nodes {
		b.Signal(syscall.SIGSTOP)
	}
	for id, damage := range map[int]damage{1: losePower, 2: reboot, 3: losePower} {
		c.Node(id).Kill()
		damage(t, c.Node(id).Dir)
	}
	for _, b := range c.Nodes {
		b.Launch(t)
	}
	untilState(c, "broker 2 leads", func(s znode.PartitionState) bool { return s.Leader == 2 })
	verify(c, l)
}

func TestUncleanElectionEndsTheWaitWithTheLongestLiveLog(t *testing.T) {
	t.Parallel()
	for name, override := range map[string]func(*fixture.Cluster){
		"requested": func(c *fixture.Cluster) { electUnclean(c, 1) },
		"configured": func(c *fixture.Cluster) {
			c.Via(c.Node(1)).Run("configs --alter --topic " + topic + " --add-config unclean.leader.election.enable=true")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t)
			l := startLoad(c)
			stopInTurn(c, 3, 2, 1)
			emptyDisk(t, c.Node(1).Dir)
			c.Node(1).Restart(t)
			c.Node(2).Restart(t)
			untilWhy(c, 1, "Replicas [3] have not reported")
			override(c)
			untilState(c, "broker 2 leads", func(s znode.PartitionState) bool { return s.Leader == 2 })
			c.Node(3).Restart(t)
			verify(c, l)
		})
	}
}

func TestPartitionWithoutAnyCopyLeftStartsEmpty(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	load.CreateTopic(t, c.SharedAdmin(), "alone", 1, []int32{1}, nil)
	startLoad(c).Finish()
	stop(c, 3, 2, 1)
	for id := 1; id <= 3; id++ {
		emptyDisk(t, c.Node(id).Dir)
		c.Node(id).Restart(t)
		load.UntilInSync(t, load.NewAdmin(t, c.Seeds()[:1]), "alone", 1, 1) // an only replica waits for nobody
	}
	untilInSync(c)
	verify(c, startLoad(c))
	c.Node(1).UntilRunning(time.Minute, "the loss is logged", func() bool {
		return strings.Contains(c.Node(1).Output(), `partitions=1 example=alone-0 reason="the log is missing"`)
	})
}

func TestOnlyReplicaReportsAMissingLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, fixture.Standalone)
	c.Add(1)
	createTopic(c, 1)
	startLoad(c).Finish()
	b := c.Node(1)
	b.Stop()
	removePartition(t, b.Dir)
	b.Restart(t)
	b.UntilRunning(time.Minute, "the loss is logged", func() bool { return strings.Contains(b.Output(), "the only replica of a partition has lost records") })
}

func TestCopyOfALiveBrokersDirectoryIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, fixture.Standalone)
	c.Add(1, fixture.With("zookeeper.session.timeout.ms=30000"))
	registration := string(c.Znode(znode.BrokerPath(1)))
	dir := t.TempDir()
	for _, name := range []string{"meta.properties", ".barnabas_session", ".barnabas_boot_id"} {
		data, err := os.ReadFile(c.Node(1).Dir + "/" + name)
		fixture.Check(t, err)
		fixture.Check(t, os.WriteFile(dir+"/"+name, data, 0o600))
	}
	_, stderr, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), "start", "--override", "log.dirs="+dir,
		"--override", "listeners=PLAINTEXT://127.0.0.1:"+real.FreePort(t), "--override", "zookeeper.connect="+c.ZooKeeper, "--override", common[0]))
	if err == nil || !strings.Contains(stderr, "broker.id is taken") || !strings.Contains(stderr, c.Node(1).Addr) {
		t.Errorf("the copy exited with %v:\n%s", err, stderr)
	}
	if now := string(c.Znode(znode.BrokerPath(1))); now != registration {
		t.Errorf("the registration changed from %s to %s", registration, now)
	}
}

// The interrupted startup stores the new boot id and even shuts down cleanly.
func TestPowerLossIsRememberedAcrossAnInterruptedStartup(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	l := startLoad(c)
	stop(c, 3, 2, 1)
	b := c.Node(1)
	fixture.Check(t, os.Remove(b.Dir+"/.kafka_cleanshutdown"))
	losePower(t, b.Dir)

	_, err := c.Session().Do(t.Context(), zookeeper.CreateOp(znode.BrokerPath(1), nil, zookeeper.Ephemeral))
	fixture.Check(t, err)
	b.Launch(t)
	b.UntilRunning(time.Minute, "waits for its id", func() bool { return strings.Contains(b.Output(), "waiting for another registration") })
	b.Stop()
	fixture.Check(t, c.Session().Delete(t.Context(), znode.BrokerPath(1), -1))

	for id := 1; id <= 3; id++ {
		c.Node(id).Restart(t)
	}
	verify(c, l)
}
