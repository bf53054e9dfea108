//go:build bench

package bench

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/relay"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

const busyPartitions = 6

// withHistory creates the topic with the records that a move has to copy.
func (b *busyRun) withHistory(c *fixture.Cluster) *steadyWriter {
	b.create(c, busyTopic, busyPartitions)
	w := newSteadyWriter(c, busyTopic, busyPartitions, 0)
	w.fill(func(int) int { return b.scaled(1200e6) / busyPartitions })
	return w
}

// untilMoved waits until each partition satisfies done.
func (b *busyRun) untilMoved(c *fixture.Cluster, done func(kmsg.MetadataResponseTopicPartition) bool) (string, bool) {
	// The controller's own delays do not shrink with a short run.
	took, ok := b.watch(max(b.duration, fullDuration), func(time.Duration) bool { return allPartitions(c, done) })
	if !ok {
		return fmt.Sprintf("unfinished after %.0f s", took.Seconds()), false
	}
	return fmt.Sprintf("done in %.0f s", took.Seconds()), true
}

func inSyncWithoutNode4(p kmsg.MetadataResponseTopicPartition) bool {
	return len(p.ISR) == 3 && !slices.Contains(p.Replicas, 4)
}

func (b *busyRun) decommission() {
	c := b.start(4)
	b.measure(b.withHistory(c), func() (string, bool) {
		real.Start(b.t, "decommission", c.Command("decommission --broker 4 --execute"))
		return b.untilMoved(c, inSyncWithoutNode4)
	})
}

// lose destroys a node and waits for the failover, which has benchmarks of its own.
func (b *busyRun) lose(c *fixture.Cluster, id int32) {
	c.Destroy(c.Node(int(id)))
	real.Until(b.t, 2*time.Minute, "the node has left all ISRs", func() bool {
		return allPartitions(c, func(p kmsg.MetadataResponseTopicPartition) bool { return !slices.Contains(p.ISR, id) })
	})
}

func (b *busyRun) rebuild() {
	c := b.start(4, fixture.With("balance.auto.enable=true", "balance.auto.grace.ms=10000"))
	w := b.withHistory(c)
	b.lose(c, 4)
	w.findLeaders()

	b.measure(w, func() (string, bool) { return b.untilMoved(c, inSyncWithoutNode4) })
}

func (b *busyRun) replacement() {
	c := b.start(3)
	b.warmUp(c, busyPartitions, 0)
	w := b.withHistory(c)
	b.lose(c, 3)
	b.format(c.Node(3))
	w.findLeaders()

	b.measure(w, func() (string, bool) {
		c.Launch(c.Node(3))
		return b.untilMoved(c, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 })
	})
}

func (b *busyRun) compaction() {
	const policy = "cleanup.policy=compact"
	live := b.scaled(1e9)
	keys := max(live/steadyRecordBytes/busyPartitions, 1)

	c := b.start(3, fixture.With(fmt.Sprint("log.cleaner.backoff.ms=", min(15*time.Second, b.duration/8).Milliseconds())))
	b.warmUp(c, busyPartitions, keys, policy)
	b.create(c, busyTopic, busyPartitions, policy)
	w := newSteadyWriter(c, busyTopic, busyPartitions, keys)
	w.fill(func(int) int { return live / busyPartitions })

	b.measure(w, func() (string, bool) {
		return b.backlog("a node's size", busyPartitions*b.segmentBytes(), func() (largest float64) {
			for _, dir := range c.Dirs() {
				largest = max(largest, fileBytes(dir, busyTopic+"-*", "*.log"))
			}
			return largest
		})
	})
}

// noJob shows what the producer sees without any background work.
func (b *busyRun) noJob(partitions int) {
	c := b.start(3)
	b.warmUp(c, partitions, 0)
	b.create(c, busyTopic, partitions)

	b.measure(newSteadyWriter(c, busyTopic, partitions, 0), func() (string, bool) {
		b.watch(b.duration, func(time.Duration) bool { return false })
		return "no job", true
	})
}

func (b *busyRun) backup(partitions int, storeHasCRC bool) {
	store := startSlowStore(b.t)
	store.lacksCRC.Store(!storeHasCRC)
	c := b.start(3, fixture.With(store.properties("backup.")...), fixture.With(
		"backup.encryption.secret=0123456789abcdef",
		"backup.verify.bytes.per.day=0", // the store does not keep the chunks
		fmt.Sprint("backup.max.lag.ms=", min(5*time.Minute, b.duration).Milliseconds()),
	))
	b.create(c, busyTopic, partitions)
	c.Run("backup now") // a round now begins with each third of the run

	w := newSteadyWriter(c, busyTopic, partitions, 0)
	b.measure(w, func() (string, bool) {
		return b.backlog("backlog", b.segmentBytes(), func() float64 { return w.written() - float64(store.backedUp.Load()) })
	})
}

// restore brings back one partition with three replicas, with no producer beside it.
func (b *busyRun) restore() {
	const restored, rateGoal = "restored", 100e6
	store := startSlowStore(b.t)
	store.keepsChunks.Store(true)
	c := b.start(3, fixture.With(store.properties("backup.")...), fixture.With(
		"backup.encryption.secret=0123456789abcdef", "backup.verify.bytes.per.day=0",
		"backup.exclude.topics="+restored,
	))
	b.create(c, busyTopic, 1)
	w := newSteadyWriter(c, busyTopic, 1, 0)
	w.fill(func(int) int { return b.scaled(1500e6) })
	c.Run("backup now")
	original := fileBytes(c.Dirs()[0], busyTopic+"-0", "*.log")

	smallestReplica := func() float64 {
		smallest := math.Inf(1)
		for _, dir := range c.Dirs() {
			smallest = min(smallest, fileBytes(dir, restored+"-0", "*.log"))
		}
		return smallest
	}

	// The delay before the first record does not grow with the topic, so the rate leaves it out.
	real.Start(b.t, "restore", c.Command("restore --topic "+busyTopic+" --as "+restored))
	delay, _ := b.watch(fullDuration, func(time.Duration) bool { return smallestReplica() > 0 })
	b.profile(10 * time.Second)
	before := smallestReplica()
	began := time.Now()
	_, done := b.watch(fullDuration, func(time.Duration) bool { return smallestReplica() >= original })
	rate := (smallestReplica() - before) / time.Since(began).Seconds()

	b.printf("%.0f MB at %.0f MB/s, beginning after %.1f s", smallestReplica()/1e6, rate/1e6, delay.Seconds())
	b.goal(done && rate >= rateGoal, "restore = %.0f MB/s, want at least %.0f", rate/1e6, rateGoal/1e6)
}

func (b *busyRun) tiering(partitions int) {
	store := startSlowStore(b.t)
	c := b.start(3, fixture.With(store.properties("rsm.config.")...), fixture.With(
		"remote.log.storage.system.enable=true",
		fmt.Sprint("remote.log.manager.task.interval.ms=", min(30*time.Second, b.duration/4).Milliseconds()),
	))
	b.create(c, busyTopic, partitions, "remote.storage.enable=true", "local.retention.bytes=1")

	// Partitions that all rolled at one moment would hide the trend.
	w := newSteadyWriter(c, busyTopic, partitions, 0)
	w.fill(func(partition int) int { return partition * b.segmentBytes() / partitions })

	b.measure(w, func() (string, bool) {
		return b.backlog("backlog", 2*b.segmentBytes(), func() float64 { return w.written() - float64(store.verified.Load()) })
	})
}

func (b *busyRun) link() {
	listener := "127.0.0.1:" + real.FreePort(b.t)
	distant := relay.Start(b.t, listener, relay.Options{Delay: 35 * time.Millisecond}).Addr
	source := b.start(1, func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties,
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,LINK://%s", n.Addr, n.Controller, listener),
			fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,LINK://%s", n.Addr, distant),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LINK:PLAINTEXT")
	})
	b.create(source, busyTopic, 1)

	standby := b.start(1)
	standby.Run("mirror create --name far --topics " + busyTopic + " --source " + distant)
	settle(standby, busyTopic, 1)

	size := func(c *fixture.Cluster) float64 { return fileBytes(c.Node(1).Dir, busyTopic+"-0", "*.log") }
	b.measure(newSteadyWriter(source, busyTopic, 1, 0), func() (string, bool) {
		return b.backlog("backlog", 0, func() float64 { return size(source) - size(standby) })
	})
}

// replay reads partitions that are not in the page cache, with no producer beside it.
func (b *busyRun) replay() {
	const partitions, readGoal = 200, 600e6
	c := b.start(1)
	b.create(c, busyTopic, partitions)
	w := newSteadyWriter(c, busyTopic, partitions, 0)
	w.fill(func(int) int { return b.scaled(4000e6) / partitions })

	// Kafka gets a warm JVM. Barnabas forgets which records it has verified.
	node := c.Node(1)
	if node.Kafka != "" {
		for range 3 {
			b.consume(c, w.written())
		}
	} else {
		node.Stop()
		node.Restart(b.t)
		settle(c, busyTopic, partitions)
	}
	evict(b.t, node.Dir, busyTopic)

	b.profile(10 * time.Second)
	marks := b.consume(c, w.written()/20, w.written())
	b.printf("the first %s; all %s", marks[0], marks[1])
	b.goal(marks[0].read < readGoal, "read for the first twentieth = %.0f MB, want under %.0f", marks[0].read/1e6, readGoal/1e6)
}

// replayMark is how far a consumer had come after some time, and what the broker had read from its disk.
type replayMark struct {
	consumed, read float64
	took           time.Duration
}

func (m replayMark) String() string {
	return fmt.Sprintf("%.0f MB in %.1f s, with %.0f MB read", m.consumed/1e6, m.took.Seconds(), m.read/1e6)
}

// consume reads the topic from its start, and returns a mark for each of the rising amounts of bytes.
func (b *busyRun) consume(c *fixture.Cluster, amounts ...float64) (marks []replayMark) {
	ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Minute)
	defer cancel()

	read := func() float64 { return counterIn(b.t, fmt.Sprintf("/proc/%d/io", c.Node(1).PID()), "read_bytes:") }
	readBefore := read()
	began := time.Now()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.ConsumeTopics(busyTopic))
	fixture.Check(b.t, err)
	defer consumer.Close()

	consumed := 0.0
	for _, amount := range amounts {
		for consumed < amount {
			fetches := consumer.PollFetches(ctx)
			fixture.Check(b.t, fetches.Err())
			consumed += float64(fetches.NumRecords() * steadyRecordBytes)
		}
		marks = append(marks, replayMark{consumed, read() - readBefore, time.Since(began)})
	}
	return marks
}

// evict drops a topic's segments below a directory from the page cache.
func evict(t testing.TB, dir, topic string) {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasPrefix(filepath.Base(filepath.Dir(path)), topic+"-") || filepath.Ext(path) != ".log" {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := file.Sync(); err != nil { // dirty pages would stay
			return err
		}
		return unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
	})
	if err != nil {
		t.Fatal(err)
	}
}
