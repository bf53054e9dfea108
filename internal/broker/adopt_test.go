package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// backUpUnnoticed is backUp within the directory's latest generation.
func (c *cluster) backUpUnnoticed(i int) (restore func()) {
	restoreAll, path := c.backUp(i), filepath.Join(c.dirs[i], ".barnabas_generation")
	return func() {
		generation, err := os.ReadFile(path)
		if restoreAll(); err == nil {
			err = os.WriteFile(path, generation, 0o644)
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *cluster) untilLeadsAt(i int, end int64) {
	c.t.Helper()
	until(c.t, "the broker leads with the expected log", func() bool {
		p := c.brokers[i].replicas.Partition(wire.TopicPartition{Topic: "t"})
		return p != nil && p.View().Role == replica.Leader && p.Log().EndOffset() == end
	})
}

func (c *cluster) wantEnd(end int64) {
	c.t.Helper()
	c.inSync("t", 1, 3)
	c.same("t", 1)
	if got := c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "t"}).HighWatermark(); got != end {
		c.t.Errorf("the high watermark is %d, want %d", got, end)
	}
}

func TestRolledBackLeaderAdoptsItsFollowersRecords(t *testing.T) {
	for _, test := range []struct {
		name, ibp string
		kept      int
	}{{"Fetch", "3.9", 3}, {"OffsetForLeaderEpoch", "2.6", 3}, {"empty log", "3.9", 0}} {
		t.Run(test.name, func(t *testing.T) {
			c := startOrderedWith(t, map[string]string{"inter.broker.protocol.version": test.ibp, "replica.high.watermark.checkpoint.interval.ms": "3600000"})
			c.produceBatches(test.kept)
			restore := c.backUpUnnoticed(0)
			c.produceBatches(10 - test.kept)
			c.stopInTurn()
			restore()
			for _, dir := range c.dirs[1:] { // nothing shows that the records were committed
				editFile(t, filepath.Join(dir, "replication-offset-checkpoint"), func([]byte) []byte { return []byte("0\n0\n") })
			}
			c.start(0)
			c.untilLeadsAt(0, int64(test.kept))
			c.start(1)
			c.produceBatches(1)
			c.start(2)
			c.wantEnd(11)
		})
	}
}

// Broker 3 has only a part of the lost records, and broker 2 returns after it.
func TestLeaderAdoptsRecordsFromEachReturningFollower(t *testing.T) {
	c := startOrdered(t, "3600000")
	c.produceBatches(3)
	restore := c.backUpUnnoticed(0)
	c.produceBatches(2)
	c.stop(2)
	c.produceBatches(5)
	c.stopInTurn()
	restore()
	c.start(0)
	c.untilLeadsAt(0, 3)
	c.start(2)
	c.untilLeadsAt(0, 5)
	c.start(1)
	c.wantEnd(10)
}

func TestLeaderKeepsTheRecordsThatItHasAcknowledged(t *testing.T) {
	c := startOrdered(t, "3600000")
	c.produceBatches(3)
	restore := c.backUpUnnoticed(0)
	c.produceBatches(7)
	c.stopInTurn()
	restore()
	c.leadAlone(0, 2)
	c.start(1)
	c.start(2)
	c.wantEnd(5)
}

// Broker 2's log is longer, but does not continue broker 1's.
func TestLeaderAdoptsNothingFromADivergedFollower(t *testing.T) {
	c := startOrdered(t, "3600000")
	c.produceBatches(3)
	c.stopInTurn()
	c.leadAlone(0, 2)
	c.stop(0)
	c.leadAlone(1, 7)
	c.stop(1)
	c.leadAlone(0, 0)
	c.start(1)
	c.start(2)
	c.wantEnd(5)
}

// askCoordinator repeats a request with a new client until it succeeds.
func (c *cluster) askCoordinator(do func(context.Context, *kadm.Client) error) {
	until(c.t, "the coordinator responds", func() bool {
		live := slices.IndexFunc(c.brokers, func(b *Broker) bool { return b != nil })
		client := c.client(kgo.SeedBrokers(c.seeds()[live]), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
		defer client.Close()
		return do(c.t.Context(), kadm.NewClient(client)) == nil
	})
}

func (c *cluster) commitOffset(group string, offset int64) {
	c.askCoordinator(func(ctx context.Context, admin *kadm.Client) error {
		return admin.CommitAllOffsets(ctx, group, kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1}}})
	})
}

func (c *cluster) committedOffset(group string) (offset int64) {
	c.askCoordinator(func(ctx context.Context, admin *kadm.Client) error {
		fetched, err := admin.FetchOffsets(ctx, group)
		offset = fetched["t"][0].At
		return errors.Join(err, fetched.Error())
	})
	return offset
}

func TestCoordinatorLoadsAdoptedOffsets(t *testing.T) {
	c := startOrderedWith(t, map[string]string{"offsets.topic.num.partitions": "1", "replica.high.watermark.checkpoint.interval.ms": "3600000"})
	c.commitOffset("g", 1)
	c.inSync("__consumer_offsets", 1, 3)
	offsets := wire.TopicPartition{Topic: "__consumer_offsets"}
	leader := int(c.brokers[0].replicas.Partition(offsets).View().LeaderID) - 1
	restore := c.backUpUnnoticed(leader)
	c.commitOffset("g", 2)
	order := []int{(leader + 1) % 3, (leader + 2) % 3, leader}
	for _, i := range order {
		c.stop(i)
	}
	restore()
	c.start(leader)
	until(t, "the coordinator has loaded the short log", func() bool {
		led, loading := c.brokers[leader].groups.Led()
		return len(led) == 1 && !loading
	})
	c.start(order[0])
	c.start(order[1])
	c.inSync(offsets.Topic, 1, 3)
	if got := c.committedOffset("g"); got != 2 {
		t.Errorf("the committed offset is %d, want 2", got)
	}
}

// Broker 2 is registered but does not fetch, as after a power loss. Kafka accepts these
// requests, and a producer with acks=0 would not even repeat its own.
func TestFirstAppendWaitsForASilentFollower(t *testing.T) {
	c := startOrdered(t, "3600000")
	c.produceBatches(1)
	c.stopInTurn()
	registration := `{"version":4,"jmx_port":-1,"listener_security_protocol_map":{"PLAINTEXT":"PLAINTEXT"},"endpoints":["PLAINTEXT://127.0.0.1:%d"],"timestamp":"1"}`
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if _, _, err := c.admin().Create(t.Context(), znode.BrokerPath(2), fmt.Appendf(nil, registration, silent.Addr().(*net.TCPAddr).Port), zookeeper.Ephemeral); err != nil {
		t.Fatal(err)
	}
	c.start(0)
	c.untilLeadsAt(0, 1)
	b := record.NewBuilder(record.BatchOptions{})
	b.Append(time.Now().UnixMilli(), nil, []byte("v"))
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "t"}).Log().TopicID(),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: set}}}}
	client := c.client(kgo.SeedBrokers(c.seeds()[0]), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	response, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	if code := wire.Code(response.Topics[0].Partitions[0].ErrorCode); code != wire.None {
		t.Errorf("code of the first produce request = %v, want NONE", code)
	}
}

// The stale broker 3 wins the election with a corrupt epoch, which no checkpoint contradicts.
func TestRaisedLastEpochCostsNoRecords(t *testing.T) {
	c := startOrdered(t, "3600000")
	c.produceBatches(3)
	c.same("t", 1)
	c.stop(2)
	c.inSync("t", 1, 2)
	c.produceBatches(7)
	last := c.partitionState(0).LeaderEpoch
	c.stopInTurn()
	editFile(t, filepath.Join(c.dirs[2], "t-0", "00000000000000000000.log"), func(b []byte) []byte {
		b[len(b)/3*2+15] = byte(last + 1)
		return b
	})
	for i, dir := range c.dirs {
		c.losePower(i)
		if err := os.RemoveAll(filepath.Join(dir, ".barnabas_absent_replicas")); err != nil { // or broker 3 is not awaited
			t.Fatal(err)
		}
		for _, checkpoint := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint"} {
			editFile(t, filepath.Join(dir, checkpoint), func([]byte) []byte { return []byte("0\n0\n") })
		}
	}
	for i := range c.brokers {
		c.start(i)
	}
	c.wantEnd(10)
}
