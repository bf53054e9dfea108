//go:build bench

package bench

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// manyPartitionRows come last, because their topics stay.
var manyPartitionRows = []fsyncRow{
	{name: "new-partitions", prepare: (*contender).newPartitions},
	{name: "light-traffic", slow: true, prepare: (*contender).lightTraffic},
	{name: "restart", slow: true, prepare: (*contender).restart},
}

func (c *contender) newPartitions() func() []figure {
	const partitions = 1000
	cluster := c.cluster()
	created := 0
	return func() []figure {
		created++
		topic := fmt.Sprint("new-", created)
		spread(cluster, topic, partitions)
		untilAllLead(c.t, cluster.Node(1).Addr, topic, partitions)

		u := c.measure(func() { sendFirstRecords(cluster.User, topic, partitions) })
		c.awaitRecords(c.offsets, topic, partitions)
		return u.rate(partitions, "records")
	}
}

func (c *contender) lightTraffic() func() []figure {
	const partitions = 3000
	length := time.Duration(positiveSetting(c.t, "BARNABAS_BENCH_SECONDS", 9)) * time.Second
	topic := c.topic(partitions)
	await := c.expectRecords(topic)

	return func() []figure {
		var records int
		u := c.measure(func() { records = int(c.nodes.sendToEach(topic, partitions, length)) })
		await(records)

		seconds := u.took.Seconds()
		return append(u.rate(records, "records"),
			figure{unit: "% of a core", value: 100 * u.cpuSeconds / seconds, isCost: true},
			figure{unit: "writes/s", value: u.during.writes / seconds, isCost: true},
			figure{unit: "  with later", value: (u.during.writes + u.later.writes) / seconds, isCost: true},
			figure{unit: "MB/s", value: u.during.bytes / 1e6 / seconds, isCost: true},
			figure{unit: "  with later", value: (u.during.bytes + u.later.bytes) / 1e6 / seconds, isCost: true})
	}
}

// startAlone starts a node that is no part of the cluster. The process changes at each launch.
func (c *contender) startAlone() (addr string, process func() *real.Process, launch func(testing.TB)) {
	if c.isKafka() {
		node := real.KRaftFullSize(c.t, c.properties...)
		return node.Addr, func() *real.Process { return node.Process }, node.Launch
	}
	node := real.BarnabasFrom(c.t, c.binary, 1, c.properties...)
	return node.Addr, func() *real.Process { return node.Process }, node.Launch
}

// restart starts a single node after a clean shutdown, and then leaves it idle.
func (c *contender) restart() func() []figure {
	const (
		topics  = 4 // Kafka limits the partitions that one request creates
		calming = time.Second
		idle    = 3 * time.Second
	)
	partitions := max(positiveSetting(c.t, "BARNABAS_BENCH_PARTITIONS", 20_000)/topics, 1)
	names := topicNames("stored", topics)

	addr, process, launch := c.startAlone()
	for _, topic := range names {
		createTopic(c.t, addr, topic, int32(partitions))
		untilAllLead(c.t, addr, topic, partitions)
		sendFirstRecords(fixture.UserOf(c.t, addr), topic, partitions)
	}
	process().Stop()

	return func() []figure {
		c.disk.sync()
		began := time.Now()
		launch(c.t)
		defer process().Stop()
		process().UntilRunning(5*time.Minute, "a response", func() bool { return real.Ready(addr) })
		for _, topic := range names {
			untilEnds(c.t, addr, topic, partitions, 1)
		}
		took := time.Since(began)

		pid := process().PID()
		pause(calming)
		before := cpuTime(c.t, pid)
		pause(idle)
		return []figure{
			{unit: "s to start", value: took.Seconds(), isCost: true},
			{unit: "idle MiB", value: residentMB(pid), isCost: true},
			{unit: "idle % of core", value: 100 * (cpuTime(c.t, pid) - before).Seconds() / idle.Seconds(), isCost: true},
		}
	}
}

// sendToEach sends every partition a record of 100 bytes every 3 s, in 30 bursts, and returns how many
// were acknowledged.
func (d *deployment) sendToEach(topic string, partitions int, length time.Duration) int64 {
	const bursts, gap = 30, 100 * time.Millisecond
	client, err := kgo.NewClient(kgo.SeedBrokers(d.Seeds()...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(10*time.Millisecond))
	if err != nil {
		d.T().Fatal(err)
	}
	defer client.Close()
	var acknowledged atomic.Int64
	count := func(_ *kgo.Record, err error) {
		if err != nil {
			d.T().Error(err)
			return
		}
		acknowledged.Add(1)
	}
	value := make([]byte, 100)
	began := time.Now()
	for at := time.Duration(0); at < length; at += gap {
		pause(time.Until(began.Add(at)))
		burst := int(at/gap) % bursts
		for p := burst * partitions / bursts; p < (burst+1)*partitions/bursts; p++ {
			client.Produce(context.Background(), &kgo.Record{Partition: int32(p), Value: value}, count)
		}
	}
	if err := client.Flush(context.Background()); err != nil {
		d.T().Fatal(err)
	}
	return acknowledged.Load()
}
