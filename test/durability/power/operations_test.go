//go:build interop && release

package power

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kadm"
)

// survivesOutage leaves a transaction of each protocol open, and commits both after the outage.
func survivesOutage(t *testing.T, c *fixture.Cluster, outage func(scripts []*script)) {
	t.Helper()
	scripts := []*script{newScript(t, c, 1, commit, abort, leaveOpen), newScript(t, c, 2, commit, abort, leaveOpen)}
	for _, s := range scripts {
		s.run()
	}
	outage(scripts)
	for _, s := range scripts {
		s.resume()
	}
}

func TestTransactionsSurviveAPowerLossWithOneNodeDown(t *testing.T) {
	start := func(t *testing.T, property string) *fixture.Cluster {
		return fixture.Start(t, 3, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, shortSessions, fixture.With("min.insync.replicas=2", property))
	}
	t.Run("it was stopped before", func(t *testing.T) {
		c := start(t, "majority.leader.election.wait.ms=1000")
		survivesOutage(t, c, func(scripts []*script) {
			c.Node(3).Stop()
			for _, s := range scripts {
				s.write("without the third")
			}
			c.LosePower(c.Nodes[:2]...)
			c.Launch(c.Nodes[:2]...)
			c.Via(c.Nodes[:2]...).AwaitLiveBrokers(2)
		})
	})
	for _, property := range []string{"majority.leader.election.wait.ms=1000", "unclean.leader.election.enable=true"} {
		t.Run("it does not return, with "+property, func(t *testing.T) {
			c := start(t, property)
			survivesOutage(t, c, func([]*script) {
				c.LosePower(c.Nodes...)
				c.Launch(c.Nodes[:2]...)
				c.Via(c.Nodes[:2]...).AwaitLiveBrokers(2)
			})
		})
	}
	t.Run("the power fails again before it returns", func(t *testing.T) {
		c := start(t, "unclean.leader.election.enable=false")
		survivesOutage(t, c, func([]*script) {
			c.LosePower(c.Nodes...)
			c.Launch(c.Nodes[:2]...)
			c.Via(c.Nodes[:2]...).AwaitLiveBrokers(2)
			c.LosePower(c.Nodes[:2]...)
			c.Start(c.Nodes...)
		})
	})
}

func TestTransactionsSurviveAPowerLossDuringAReassignment(t *testing.T) {
	c := fixture.Start(t, 3, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, shortSessions, fixture.With("min.insync.replicas=1"))
	survivesOutage(t, c, func(scripts []*script) {
		admin := c.Admin()
		reassign := func(replicas ...int32) {
			var moves kadm.AlterPartitionAssignmentsReq
			for _, s := range scripts {
				for partition := range int32(scriptPartitions) {
					moves.Assign(s.name, partition, replicas)
				}
			}
			begun, err := admin.AlterPartitionAssignments(c.Context(), moves)
			fixture.Check(t, err)
			fixture.Check(t, begun.Error())
		}
		reassign(1)
		c.Await("reassign-partitions --list", "No partition reassignments found")
		for _, s := range scripts {
			s.write("on one replica")
		}
		reassign(2, 3)
		c.LosePower(c.Nodes...)
		c.Start(c.Nodes...)
	})
}

func TestTransactionsSurviveAPowerLossAfterCompactionAndAMove(t *testing.T) {
	c := fixture.New(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, fixture.With("log.cleaner.backoff.ms=50",
		"log.cleaner.min.cleanable.ratio=0.01", "offsets.topic.segment.bytes=1000", "transaction.state.log.segment.bytes=1000"))
	node := c.Node(1)
	second := filepath.Join(node.Disk.Path, "second")
	node.Properties = append(node.Properties, fmt.Sprintf("log.dirs=%s,%s", node.Dir, second))
	c.Start(node)
	survivesOutage(t, c, func(scripts []*script) {
		admin := c.Admin()
		topics, err := admin.ListTopicsWithInternal(c.Context())
		fixture.Check(t, err)
		for _, dir := range []string{second, node.Dir, second} {
			moved, err := admin.AlterAllReplicaLogDirs(c.Context(), kadm.AlterReplicaLogDirsReq{dir: topics.TopicsSet()})
			fixture.Check(t, err)
			moved.Each(func(r kadm.AlterReplicaLogDirsResponse) { fixture.Check(t, r.Err) })
			for _, s := range scripts {
				s.end(commit)
				s.run()
			}
			c.LosePower(node)
			c.Start(node)
		}
	})
}

func TestATieredTransactionReachesItsMirrorAndBackupThroughAPowerLoss(t *testing.T) {
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=" + strings.Repeat("0123456789abcdef", 4)}
	tiering := func() fixture.Option {
		return fixture.With("remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
			"remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
	}
	c := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, tiering(), fixture.With(store...))
	standby := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync)
	s := newScript(t, c, 1, commit, abort, leaveOpen)
	c.Run("configs alter --add-config remote.storage.enable=true,local.retention.ms=1,segment.ms=1 --topic " + s.name)
	standby.Run(fmt.Sprintf("mirror create --name primary --source %s --topics %s", c.Bootstrap, s.name))
	awaitCopy := func() {
		for partition := range int32(scriptPartitions) {
			_, end, err := c.Bounds(s.name, partition)
			fixture.Check(t, err)
			standby.Await("get-offsets --topic "+s.name, fmt.Sprintf(":%d:%d", partition, end))
		}
	}
	s.run()
	c.AwaitGone("get-offsets --time earliest-local --topic "+s.name, ":0:0")
	awaitCopy()
	for _, site := range []*fixture.Cluster{c, standby} {
		site.LosePower(site.Nodes...)
		site.Start(site.Nodes...)
	}
	s.resume()
	awaitCopy()
	fixture.Equal(t, committedKeys(standby, s.name, 0), s.wantKeys...)

	c.Run("backup now")
	restored := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, tiering())
	restored.Run("restore --from " + fixture.PropertiesFile(t, store...))
	restored.LosePower(restored.Nodes...)
	restored.Start(restored.Nodes...)
	fixture.Equal(t, committedKeys(restored, s.name, 0), s.wantKeys...)
	restored.AwaitCommitted(s.name, s.name, s.wantOffset)
}
