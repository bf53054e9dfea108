//go:build bench

package bench

import (
	"cmp"
	"fmt"
	"math"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const sustainedPartitions = 12

// slice runs a row's load on one system for some time.
type slice func(time.Duration) sample

// workload starts the clients of one cluster, which end with the test.
type workload func(testing.TB, *secureCluster) slice

// sustainedRow is one comparison of TestSustained.
type sustainedRow struct {
	name, title string
	optional    bool // it runs only if a pattern selects it
	paced       bool // both systems get the same rate
	limits      diskLimits
	mkfs        []string // the command that makes its file system, if it has one of its own
	load        workload
	// calibrate replaces load in a row whose load depends on both systems.
	calibrate func(testing.TB, []*secureCluster) workload
}

var (
	oneProducer = fullSpeed{}.start
	withZstd    = fullSpeed{properties: []string{"compression.type=zstd"}}.start
	atTheEnd    = fullSpeed{consumers: 1}.start
)

var largeBatches = []string{"batch.size=131072", "linger.ms=10"}

var sustainedRows = []sustainedRow{
	{name: "one-producer", title: "One producer", load: oneProducer},
	{name: "three-producers", title: "Three producers", load: fullSpeed{producers: 3}.start},
	{name: "96-partitions", title: "96 partitions in turn", load: fullSpeed{
		partitions: 96, properties: []string{"partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"},
	}.start},
	{name: "large-batches", title: "Batches of 128 KiB", load: fullSpeed{properties: largeBatches}.start},
	{name: "small-records", title: "Records of 100 bytes", load: fullSpeed{recordBytes: 100}.start},
	{name: "zstd", title: "JSON with zstd", load: withZstd},
	{name: "consumer-at-end", title: "One producer, and a consumer at the end of the log", load: atTheEnd},
	{name: "catch-up", title: "A consumer catches up from disk", load: backlog{consumers: 1, perSecond: 125_000, cold: true}.start},

	{name: "disk-125mb", title: "One producer on a disk of 125 MB/s", limits: diskLimits{bytes: 125e6}, load: oneProducer},
	{name: "disk-3000-writes", title: "One producer on a disk of 3,000 writes a second", limits: diskLimits{writes: 3000}, load: oneProducer},
	{name: "xfs", title: "One producer on XFS", mkfs: []string{"mkfs.xfs", "-q"}, load: oneProducer},
	{name: "ext4-journal", title: "One producer on ext4 with a journal", mkfs: mkfsExt4("has_journal"), load: oneProducer},

	{name: "half-rate", title: "Half of the highest rate", optional: true, paced: true, calibrate: atHalfRate},
	{name: "one-at-a-time", title: "One record at a time", optional: true, load: paced{rate: "one", properties: []string{"linger.ms=0"}}.start},
	{name: "twenty-consumers", title: "Twenty consumers read from the page cache", optional: true, load: backlog{consumers: 20, perSecond: 12_500}.start},
	{name: "twenty-at-end", title: "Twenty consumers follow 5,000 records a second", optional: true, paced: true, load: paced{rate: 5000, consumers: 20}.start},
}

// fullSpeed is producers without a limit. Its zero value is one producer with its defaults.
type fullSpeed struct {
	producers, partitions, recordBytes int
	consumers                          int // at the end of the log
	properties                         []string
}

func (f fullSpeed) start(t testing.TB, c *secureCluster) slice {
	topic := c.newTopic(t, cmp.Or(f.partitions, sustainedPartitions))
	followed := topic.startFollowers(f.consumers)
	producers := topic.startProducers(cmp.Or(f.producers, 1), cmp.Or(f.recordBytes, sustainedRecordBytes), f.properties...)
	return func(d time.Duration) sample {
		return topic.measureWrites(func() {
			followed(func() { producers.run(t, d) })
		})
	}
}

// paced is a producer that measures its latency.
type paced struct {
	rate       any // as Paced.java takes it
	consumers  int // at the end of the log
	properties []string
}

func (p paced) start(t testing.TB, c *secureCluster) slice {
	topic := c.newTopic(t, sustainedPartitions)
	followed := topic.startFollowers(p.consumers)
	producer := topic.startJava("Paced.java", p.properties, payloads(t, sustainedRecordBytes))
	producer.order(100, "one") // connects

	return func(d time.Duration) sample {
		var response string
		s := topic.measureWrites(func() {
			followed(func() { response = producer.order(d.Milliseconds(), p.rate) })
		})

		var p50, p99 float64
		_, err := fmt.Sscan(response, &p50, &p99)
		fixture.Check(t, err)
		s[p50Figure], s[p99Figure] = p50, p99
		return s
	}
}

// atHalfRate gives each system the same load: half of what the slower one takes at full speed.
func atHalfRate(t testing.TB, clusters []*secureCluster) workload {
	if rate := positiveSetting(t, "BARNABAS_BENCH_RATE", 0); rate > 0 {
		return paced{rate: rate}.start
	}

	highest := math.Inf(1)
	for _, c := range clusters {
		send := oneProducer(t, c)
		send(briefSlice(t)) // the client's JVM is cold
		highest = min(highest, send(briefSlice(t))[rateFigure])
	}
	return paced{rate: highest / 2}.start
}

// backlog is consumers that each read all of a topic in a slice, however long that takes.
type backlog struct {
	consumers int
	perSecond int  // the topic's records for each second of a slice
	cold      bool // the records are not in the page cache
}

func (b backlog) start(t testing.TB, c *secureCluster) slice {
	topic := c.newTopic(t, sustainedPartitions, "retention.bytes=-1")
	records := b.perSecond * int(sliceLength(t).Seconds())
	real.Run(t, 10*time.Minute, topic.producerCommand(records, sustainedRecordBytes, largeBatches...))
	if stored := topic.records(); stored != records {
		t.Fatalf("records of the backlog = %d, want %d", stored, records)
	}
	c.disk.sync()

	readers := topic.startReaders(b.consumers)
	return func(time.Duration) sample {
		if b.cold {
			for _, n := range c.Nodes {
				evict(t, n.Dir, topic.name)
			}
		}

		cpuBefore := c.cpuSeconds(t)
		began := time.Now()
		readers.order("rewind")
		readers.order(records)
		read := float64(b.consumers * records)
		return sample{
			rateFigure:   read / time.Since(began).Seconds(),
			cpuFigure:    1e6 * (c.cpuSeconds(t) - cpuBefore) / read,
			memoryFigure: c.peakMB(),
		}
	}
}
