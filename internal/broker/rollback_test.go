package broker

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// startOrdered returns three brokers with topic t, which broker 1 leads.
func startOrdered(t *testing.T, checkpointInterval string) *cluster {
	return startOrderedWith(t, map[string]string{"replica.high.watermark.checkpoint.interval.ms": checkpointInterval})
}

func startOrderedWith(t *testing.T, properties map[string]string) *cluster {
	properties["controlled.shutdown.retry.backoff.ms"], properties["auto.leader.rebalance.enable"] = "10", "false"
	c := startCluster(t, 3, properties)
	for _, b := range c.brokers {
		until(t, "all brokers are live", func() bool { return len(b.metadata.Cluster().Brokers) == 3 })
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}}}}
	if _, err := create.RequestWith(t.Context(), c.client()); err != nil {
		t.Fatal(err)
	}
	c.inSync("t", 1, 3)
	return c
}

// backUp copies a broker's log directory. The returned function restores it in place.
func (c *cluster) backUp(i int) (restore func()) {
	var backup string
	until(c.t, "no file disappears during the copy", func() bool {
		backup = c.t.TempDir()
		return os.CopyFS(backup, os.DirFS(c.dirs[i])) == nil
	})
	return func() {
		entries, err := os.ReadDir(c.dirs[i])
		for _, e := range entries {
			if err == nil {
				err = os.RemoveAll(filepath.Join(c.dirs[i], e.Name()))
			}
		}
		if err == nil {
			err = os.CopyFS(c.dirs[i], os.DirFS(backup))
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// stopInTurn leaves broker 1 as the last in-sync replica.
func (c *cluster) stopInTurn() {
	for _, i := range []int{2, 1, 0} {
		c.stop(i)
	}
}

func (c *cluster) untilCommitted(end int64) {
	c.t.Helper()
	until(c.t, "the records are committed on broker 1", func() bool {
		p := c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "t"})
		return p != nil && p.View().LeaderID > 0 && p.HighWatermark() == end
	})
}

func TestRestoredDirectoryDoesNotLead(t *testing.T) {
	for name, running := range map[string]bool{"backup of a stopped broker": false, "snapshot of a running broker": true} {
		t.Run(name, func(t *testing.T) {
			c := startOrdered(t, "3600000")
			c.produceBatches(3)
			if !running {
				c.stop(0)
			}
			restore := c.backUp(0)
			if !running {
				c.start(0)
				c.inSync("t", 1, 3)
			}
			c.produceBatches(7)
			c.stopInTurn()
			restore()
			c.start(0)
			if s := c.partitionState(0); s.Leader != znode.NoLeader || len(s.Unverified) == 0 {
				t.Fatalf("the restored replica is trusted: %+v", s)
			}
			c.start(1)
			c.start(2)
			c.untilCommitted(10)

			// The directory is trusted again.
			c.inSync("t", 1, 3)
			c.stopInTurn()
			c.start(0)
			c.untilCommitted(10)
		})
	}
}

func TestRunningBrokerOutdatesItsSnapshots(t *testing.T) {
	c := startOrdered(t, "1000")
	generation := func() int64 {
		data, _, _ := c.brokers[0].zk.Get(t.Context(), znode.GenerationsPath(1)) // missing at first
		dirs, _ := znode.DecodeGenerations(data)
		return dirs[c.dirs[0]]
	}
	for range 2 {
		before := generation()
		c.produceBatches(1)
		until(t, "the next generation begins", func() bool { return generation() > before })
	}
}
