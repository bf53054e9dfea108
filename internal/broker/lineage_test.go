package broker

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kgo"
)

// leadAlone starts a broker of a stopped cluster as the only in-sync replica of t, and has it
// append n records that no other replica gets.
func (c *cluster) leadAlone(i, n int) {
	c.t.Helper()
	zk, path := c.admin(), znode.StatePath("t", 0)
	data, stat, err := zk.Get(c.t.Context(), path)
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := znode.DecodePartitionState(data)
	if err != nil {
		c.t.Fatal(err)
	}
	s.Leader, s.LeaderEpoch, s.ISR = znode.NoLeader, s.LeaderEpoch+1, []int32{int32(i + 1)}
	if _, err := zk.Set(c.t.Context(), path, s.Encode(), stat.Version); err != nil {
		c.t.Fatal(err)
	}
	c.start(i)
	until(c.t, "the broker leads", func() bool {
		p := c.brokers[i].replicas.Partition(wire.TopicPartition{Topic: "t"})
		return p != nil && p.View().Role == replica.Leader
	})
	client := c.client(kgo.SeedBrokers(c.seeds()[i]), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.ProducerLinger(0),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	defer client.Close()
	for range n {
		if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Figure 8 of the Raft paper: broker 2's records have the latest epoch, but broker 1 led after
// it and committed its own older ones.
func TestShortLivedLeaderDoesNotBeatCommittedRecords(t *testing.T) {
	for name, tc := range map[string]struct {
		epochs    int // in which broker 2 writes
		losesDisk bool
	}{
		"the later leader loses its disk": {1, true},
		"two epochs are superseded":       {2, false},
	} {
		t.Run(name, func(t *testing.T) {
			c, tp := startRestartable(t, 3), wire.TopicPartition{Topic: "t"}
			c.makeTopic("t", 1)
			c.inSync("t", 1, 3)
			c.produceBatches(3)
			for i := range c.brokers {
				c.stop(i)
			}
			c.leadAlone(0, 7)
			c.stop(0)
			for range tc.epochs {
				c.leadAlone(1, 8)
				c.stop(1)
			}
			editFile(t, filepath.Join(c.dirs[0], "replication-offset-checkpoint"), func([]byte) []byte { return []byte("0\n0\n") })
			c.leadAlone(0, 0)
			c.start(2)
			c.inSync("t", 1, 2)
			until(t, "the inherited records are committed", func() bool { return c.brokers[0].replicas.Partition(tp).Log().HighWatermark() == 10 })
			for _, i := range []int{2, 0} {
				c.stop(i)
				c.losePower(i)
			}
			if tc.losesDisk {
				if err := os.RemoveAll(c.dirs[0]); err != nil {
					t.Fatal(err)
				}
			}
			for _, i := range []int{1, 0, 2} {
				c.start(i)
			}
			c.inSync("t", 1, 3)
			c.same("t", 1)
			if slices.ContainsFunc(c.brokers, func(b *Broker) bool { return b.replicas.Partition(tp).HighWatermark() != 10 }) {
				t.Errorf("the high watermark is %d, but 10 records were committed", c.brokers[0].replicas.Partition(tp).HighWatermark())
			}
		})
	}
}
