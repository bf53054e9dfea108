//go:build bench

package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	mirrorPartitions = 4
	mirrorRecordSize = 1000
	mirrorBatchSize  = 16 << 10 // the Java producer's default
	mirrorBacklog    = 200_000  // records in each round
	mirrorWarmUps    = 5        // rounds that are not counted
)

// mirrorMakerProperties has a task per core, the link's fetch size, larger batches and socket buffers
// than the defaults, and fewer offset syncs. The session must outlast a suspension of the process.
const mirrorMakerProperties = `clusters=a,b
a.bootstrap.servers=%s
b.bootstrap.servers=%s
tasks.max=%d
a->b.enabled=true
a->b.topics=copied
b->a.emit.heartbeats.enabled=false
sync.topic.acls.enabled=false
offset.lag.max=10000
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
a.consumer.max.partition.fetch.bytes=4194304
a.consumer.max.poll.records=2000
a.consumer.receive.buffer.bytes=-1
b.producer.batch.size=524288
b.producer.send.buffer.bytes=-1
b.session.timeout.ms=120000
b.rebalance.timeout.ms=120000
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
`

const mirrorMakerLogging = `log4j.rootLogger=INFO,out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.SimpleLayout
`

// copier is a link or MirrorMaker, with a destination of its own.
type copier struct {
	name          string
	destination   string
	admin         *load.Admin
	pids          []int // include the destination's
	pause, resume func()
	rates         series  // MB/s
	warmUpCPU     float64 // seconds
}

// TestMirrorBesideMirrorMaker copies backlogs and then a steady load from Kafka to Barnabas. The two
// copiers take turns at the same records, and each is paused while the other works.
func TestMirrorBesideMirrorMaker(t *testing.T) {
	source := real.KRaft(t)
	load.CreateTopic(t, load.NewAdmin(t, []string{source.Addr}), "copied", mirrorPartitions, []int32{1}, nil)
	producer := mirrorClient(t, source.Addr, kgo.DefaultProduceTopic("copied"), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(mirrorBatchSize), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	copiers := []*copier{startLink(t, source.Addr), startMirrorMaker(t, source.Addr)}
	produceBacklog(t, producer, mirrorPartitions)
	total := int64(mirrorPartitions)
	for _, c := range copiers {
		c.admin = load.NewAdmin(t, []string{c.destination})
		c.await(t, total)
		c.pause()
	}
	for round := range mirrorWarmUps + rounds {
		produceBacklog(t, producer, mirrorBacklog)
		total += mirrorBacklog
		for _, c := range copiers {
			before := c.cpu()
			if round == mirrorWarmUps {
				c.rates, c.warmUpCPU = nil, before
			}
			rate := c.catchUp(t, total)
			c.rates = append(c.rates, rate)
			t.Logf("round %d, %s: %.0f MB/s, %.2f CPU seconds", round+1, c.name, rate, c.cpu()-before)
		}
	}
	const gigabytes = rounds * mirrorBacklog * mirrorRecordSize / 1e9
	link, maker := copiers[0], copiers[1]
	linkCPU, makerCPU := (link.cpu()-link.warmUpCPU)/gigabytes, (maker.cpu()-maker.warmUpCPU)/gigabytes
	t.Logf("MB/s: link %s, MirrorMaker %s, ratio %.2f, goal at least 2",
		link.rates, maker.rates, link.rates.median()/maker.rates.median())
	t.Logf("CPU seconds per GB, with the destination: link %.2f, MirrorMaker %.2f, ratio %.2f, goal at most 0.25",
		linkCPU, makerCPU, linkCPU/makerCPU)
	for _, c := range copiers {
		c.resume()
		c.await(t, countRecords(t, load.NewAdmin(t, []string{source.Addr})))
		lags, acks := measureMirrorLag(t, producer, c.destination)
		t.Logf("lag at 5 MB/s, %s: %s; the source's acknowledgement alone: %s", c.name, tailOf(lags), tailOf(acks))
		c.pause()
	}
}

func startLink(t *testing.T, source string) *copier {
	to := real.Barnabas(t, 1)
	mirror := func(args ...string) {
		args = slices.Concat([]string{"mirror"}, args, []string{"--bootstrap-server", to.Addr, "--name", "a"})
		real.Run(t, time.Minute, exec.Command(real.Binary(t), args...))
	}
	mirror("create", "--source", source, "--topics", "copied")
	return &copier{name: "link", destination: to.Addr, pids: []int{to.PID()},
		pause: func() { mirror("pause") }, resume: func() { mirror("resume") }}
}

func startMirrorMaker(t *testing.T, source string) *copier {
	to, dir := real.Barnabas(t, 1, "group.initial.rebalance.delay.ms=0"), t.TempDir()
	file, logging := filepath.Join(dir, "mm2.properties"), filepath.Join(dir, "log4j.properties")
	properties := fmt.Appendf(nil, mirrorMakerProperties, source, to.Addr, runtime.NumCPU())
	err := errors.Join(os.WriteFile(file, properties, 0o600), os.WriteFile(logging, []byte(mirrorMakerLogging), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	maker := real.Start(t, "MirrorMaker", exec.Command("java", "-Xms1g", "-Xmx1g", "-XX:+UseParallelGC",
		"-Dlog4j.configuration=file:"+logging, "-cp", filepath.Join(real.Cache(), "mirror-maker", "*"),
		"org.apache.kafka.connect.mirror.MirrorMaker", file))
	for _, setting := range []string{"batch.size = 524288", "max.poll.records = 2000"} { // a wrong prefix is ignored
		maker.UntilRunning(time.Minute, setting, func() bool { return strings.Contains(maker.Output(), setting) })
	}
	return &copier{name: "MirrorMaker", destination: to.Addr, pids: []int{to.PID(), maker.PID()},
		pause: func() { maker.Signal(syscall.SIGSTOP) }, resume: func() { maker.Signal(syscall.SIGCONT) }}
}

func mirrorClient(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func produceBacklog(t *testing.T, producer *kgo.Client, records int) {
	value, produced := make([]byte, mirrorRecordSize), kgo.AbortingFirstErrPromise(producer)
	_, _ = rand.Read(value) // never fails
	for range records {
		producer.Produce(t.Context(), &kgo.Record{Value: value}, produced.Promise())
	}
	if err := produced.Err(); err != nil {
		t.Fatal(err)
	}
}

func countRecords(t *testing.T, admin *load.Admin) (total int64) {
	ends, _ := admin.ListEndOffsets(t.Context(), "copied") // the topic may not exist yet
	for _, end := range ends["copied"] {
		total += end.Offset
	}
	return total
}

// await returns the destination's number of records once it has at least so many.
func (c *copier) await(t *testing.T, records int64) (total int64) {
	real.Until(t, time.Minute, "the records of "+c.name, func() bool {
		total = countRecords(t, c.admin)
		return total >= records
	})
	return total
}

// catchUp copies one backlog, and returns the MB/s after its first twentieth.
func (c *copier) catchUp(t *testing.T, total int64) float64 {
	c.resume()
	defer c.pause()
	first := c.await(t, total-mirrorBacklog*19/20)
	began := time.Now()
	if copied := c.await(t, total); copied != total || first == total {
		t.Fatalf("%s went from %d to %d of %d records", c.name, first, copied, total)
	}
	return float64(total-first) * mirrorRecordSize / 1e6 / time.Since(began).Seconds()
}

func (c *copier) cpu() (seconds float64) {
	for _, pid := range c.pids {
		seconds += cpuSeconds(pid)
	}
	return seconds
}

// measureMirrorLag returns the times from a send to the source until a consumer of the
// destination has the record, and until the source has acknowledged it.
func measureMirrorLag(t *testing.T, producer *kgo.Client, destination string) (lags, acks []time.Duration) {
	const perTick, tick, warmUp, samples = 25, 5 * time.Millisecond, 10_000, 100_000
	consumer := mirrorClient(t, destination, kgo.ConsumeTopics("copied"), kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer consumer.Close()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer cancel()
	acked := func(r *kgo.Record, _ error) { acks = append(acks, time.Since(r.Timestamp)) } // called serially
	sending.Go(func() {
		for ticks, value := time.Tick(tick), make([]byte, mirrorRecordSize); ctx.Err() == nil; <-ticks {
			for range perTick {
				producer.Produce(context.Background(), &kgo.Record{Value: value}, acked)
			}
		}
	})
	for len(lags) < warmUp+samples {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) { lags = append(lags, time.Since(r.Timestamp)) })
	}
	cancel()
	sending.Wait()
	if err := producer.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	return lags[warmUp:], acks[warmUp:]
}

func tailOf(times []time.Duration) string {
	times = slices.Sorted(slices.Values(times))
	at := func(percent int) time.Duration { return times[(len(times)-1)*percent/100].Round(time.Millisecond) }
	return fmt.Sprintf("p50 %v, p99 %v, max %v", at(50), at(99), at(100))
}
