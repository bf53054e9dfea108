//go:build bench

package bench

import (
	"fmt"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// roundLimit ends the run if a round blocks.
const roundLimit = time.Minute

// contender is a program with or without fsync. Its cluster and topics are made when a row first needs them.
type contender struct {
	*fsyncRun
	program
	iops int // the writes a second that each node may make during a round; 0 is any number

	nodes   *deployment
	offsets *kadm.Client // keeps its metadata, so that a poll costs the brokers little
	limits  []writeLimit
	topics  map[string]bool
}

func newContender(run *fsyncRun, name string) *contender {
	c := &contender{fsyncRun: run, program: parseProgram(run.t, name), topics: map[string]bool{}}
	if !c.isKafka() {
		c.properties = append(c.properties, real.PatientPeers)
	}
	return c
}

func (c *contender) withBinary(_ testing.TB, n *fixture.Node) { n.Binary = c.binary }

// cluster returns the three nodes.
func (c *contender) cluster() *fixture.Cluster {
	if c.nodes != nil {
		return c.nodes.Cluster
	}

	// Cleanups run in reverse order, and a cgroup can be removed only after its process has ended.
	for i := 0; c.iops > 0 && i < 3; i++ {
		c.limits = append(c.limits, c.disk.newWriteLimit())
	}

	kind := systemNamed("barnabas-quorum")
	if c.isKafka() {
		kind = systemNamed("kafka-4.4")
	}
	c.nodes = deploy(c.t, kind, false, fixture.With(c.properties...), c.withBinary)
	c.offsets = kadm.NewClient(c.nodes.Client(kgo.MetadataMinAge(time.Minute)))
	for i, limit := range c.limits {
		limit.add(c.nodes.Nodes[i].PID())
	}

	if c.isKafka() {
		c.client("java").warmUp(c, time.Duration(positiveSetting(c.t, "BARNABAS_BENCH_WARM_UP", 20))*time.Second)
	}
	return c.nodes.Cluster
}

// topic returns a topic of three replicas, each of whose partitions has had its first record.
func (c *contender) topic(partitions int) string {
	cluster := c.cluster()
	name := fmt.Sprint("partitions-", partitions)
	if !c.topics[name] {
		c.topics[name] = true
		spread(cluster, name, partitions)
		sendFirstRecords(cluster.User, name, partitions)
		c.awaitRecords(c.offsets, name, partitions)
	}
	return name
}

// producer returns a client that is closed with the row.
func (c *contender) producer(u fixture.User, options ...kgo.Opt) *kgo.Client {
	client := u.Client(options...)
	c.afterRow = append(c.afterRow, client.Close)
	return client
}

// sendInTurn sends each record to the next partition, and waits for all acknowledgements.
func sendInTurn(u fixture.User, client *kgo.Client, topic string, partitions, records, size int) {
	ctx := u.Context()
	value := make([]byte, size)
	failures := kgo.AbortingFirstErrPromise(client)
	for i := range records {
		client.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: value}, failures.Promise())
	}
	fixture.Check(u.T(), client.Flush(ctx))
	fixture.Check(u.T(), failures.Err())
}

func sendFirstRecords(u fixture.User, topic string, partitions int) {
	client := u.Client()
	defer client.Close()
	sendInTurn(u, client, topic, partitions, partitions, 100)
}

// visibleRecords returns the sum of a topic's high watermarks, and whether every partition has told its own.
func visibleRecords(t testing.TB, admin *kadm.Client, topic string) (records int, complete bool) {
	ends, err := admin.ListEndOffsets(t.Context(), topic)
	ends.Each(func(end kadm.ListedOffset) { records += int(end.Offset) })
	return records, err == nil && ends.Error() == nil
}

// awaitRecords waits until consumers can see exactly so many records. It polls more often than real.Until,
// whose pauses would be a large part of a round.
func (c *contender) awaitRecords(admin *kadm.Client, topic string, want int) {
	for deadline := time.Now().Add(roundLimit); ; {
		asked := time.Now()
		records, complete := visibleRecords(c.t, admin, topic)
		if complete && records == want {
			return
		}
		if records > want || asked.After(deadline) {
			c.t.Fatalf("visible records of %s = %d, want %d", topic, records, want)
		}
		pause(min(max(time.Since(asked), 3*time.Millisecond), 10*time.Millisecond))
	}
}

// expectRecords returns a function that waits until a topic has grown by so many more records.
func (c *contender) expectRecords(topic string) (await func(more int)) {
	total := endOffsets(c.t, c.offsets, topic)
	return func(more int) {
		total += more
		c.awaitRecords(c.offsets, topic, total)
	}
}

// usage is what some work has cost.
type usage struct {
	took       time.Duration
	cpuSeconds float64    // of the three nodes
	during     diskWrites // until the work was done
	later      diskWrites // what it left in the page cache
}

// rate returns the figure of work that consisted of count units.
func (u usage) rate(count int, unit string) []figure {
	n := float64(count)
	each := &usage{cpuSeconds: u.cpuSeconds / n, during: diskWrites{writes: u.during.writes / n}, later: diskWrites{writes: u.later.writes / n}}
	return []figure{{unit: unit + "/s", value: n / u.took.Seconds(), each: each}}
}

// measure times work. What follows it, if anything, counts towards the CPU time and the writes only.
func (c *contender) measure(work func(), follows ...func()) (u usage) {
	c.disk.sync()
	c.limitWrites(c.iops)
	cpuBefore := c.nodes.cpuSeconds()
	diskBefore := c.disk.written()

	began := time.Now()
	work()
	u.took = time.Since(began)
	for _, f := range follows {
		f()
	}

	u.cpuSeconds = c.nodes.cpuSeconds() - cpuBefore
	diskAfter := c.disk.written()
	u.during = diskAfter.minus(diskBefore)

	// Otherwise the next system's round would pay for this one's dirty pages.
	c.limitWrites(0)
	c.disk.sync()
	u.later = c.disk.written().minus(diskAfter)
	return u
}

func (c *contender) limitWrites(iops int) {
	for _, limit := range c.limits {
		limit.set(diskLimits{writes: iops})
	}
}

// sized returns a round that measures n steps of work, each of which is so many units. It chooses n from the
// previous attempt, because a round that sent until a deadline would then have to drain buffers of any depth.
func (c *contender) sized(unit string, unitsPerStep int, attempt func(n int) usage) (round func() []figure) {
	const fewest, growth = 8, 12
	n := fewest
	resize := func(took time.Duration) {
		n = max(fewest, int(float64(n)*min(c.round.Seconds()/took.Seconds(), growth)))
	}

	attempt(n) // connects
	resize(attempt(n).took)
	return func() []figure {
		for {
			steps := n
			u := attempt(steps)
			resize(u.took)
			if u.took >= c.round*6/10 {
				return u.rate(steps*unitsPerStep, unit)
			}
		}
	}
}
