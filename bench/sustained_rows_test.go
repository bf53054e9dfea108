//go:build bench

package bench

import (
	"cmp"
	"math"
	"testing"
	"time"
)

const sustainedPartitions = 12

// slice runs a row's load on one system for some time.
type slice func(time.Duration) sample

// sustainedRow is one workload of TestSustained.
type sustainedRow struct {
	name   string
	limits diskLimits
	// prepare starts the clients, which end with the test, and returns a slice for each cluster.
	prepare func(testing.TB, []*secureCluster) []slice
}

var sustainedRows = []sustainedRow{
	{name: "one-producer", prepare: fullSpeed{}.prepare},
	{name: "three-producers", prepare: fullSpeed{producers: 3}.prepare},
	{name: "large-batches", prepare: fullSpeed{properties: []string{"batch.size=131072", "linger.ms=10"}}.prepare},
	{name: "small-records", prepare: fullSpeed{recordBytes: 100}.prepare},
	{name: "zstd", prepare: fullSpeed{properties: []string{"compression.type=zstd"}}.prepare},
	{name: "96-partitions", prepare: fullSpeed{partitions: 96, properties: []string{inTurn}}.prepare},
	{name: "disk-125mb", limits: diskLimits{bytes: 125e6}, prepare: fullSpeed{}.prepare},
	{name: "disk-3000-writes", limits: diskLimits{writes: 3000}, prepare: fullSpeed{}.prepare},
	{name: "half-rate", prepare: atHalfRate},
	{name: "one-at-a-time", prepare: oneAtATime},
}

const inTurn = "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"

// fullSpeed is producers without a limit. Its zero value is one producer with its defaults.
type fullSpeed struct {
	producers, partitions, recordBytes int
	properties                         []string
}

func (f fullSpeed) prepare(t testing.TB, clusters []*secureCluster) (turns []slice) {
	for _, c := range clusters {
		topic := c.newTopic(t, cmp.Or(f.partitions, sustainedPartitions))
		producers := topic.startProducers(cmp.Or(f.producers, 1), cmp.Or(f.recordBytes, sustainedRecordBytes), f.properties...)
		turns = append(turns, func(d time.Duration) sample {
			return topic.measureWrites(func() { producers.run(t, d) })
		})
	}
	return turns
}

// paced returns the slices of a producer that measures its latency, at a rate that Paced.java understands.
func paced(t testing.TB, c *secureCluster, properties ...string) func(d time.Duration, rate any) sample {
	topic := c.newTopic(t, sustainedPartitions)
	client := topic.startJava("Paced.java", properties, payloads(t, sustainedRecordBytes))
	client.ask(0, 100, "one") // connects

	return func(d time.Duration, rate any) sample {
		var latencies []float64
		s := topic.measureWrites(func() { latencies = client.ask(d, d.Milliseconds(), rate) })
		s[p50Figure], s[p99Figure] = latencies[0], latencies[1]
		return s
	}
}

// atHalfRate gives each system the same load: half of what the slower one takes at full speed.
func atHalfRate(t testing.TB, clusters []*secureCluster) (turns []slice) {
	rate := float64(positiveSetting(t, "BARNABAS_BENCH_RATE", 0))
	highest := math.Inf(1)
	for _, c := range clusters {
		send := paced(t, c)
		if rate == 0 {
			send(briefSlice(t), "max") // the client's JVM is cold
			highest = min(highest, send(briefSlice(t), "max")[rateFigure])
		}
		turns = append(turns, func(d time.Duration) sample { return send(d, cmp.Or(rate, highest/2)) })
	}
	return turns
}

func oneAtATime(t testing.TB, clusters []*secureCluster) (turns []slice) {
	for _, c := range clusters {
		send := paced(t, c, "linger.ms=0")
		turns = append(turns, func(d time.Duration) sample { return send(d, "one") })
	}
	return turns
}
