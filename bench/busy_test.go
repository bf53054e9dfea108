//go:build bench

package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	busyTopic = "busy"
	// The sizes of a run are given for fullRate and fullDuration, and shrink with a smaller one.
	fullRate     = 60e6
	fullDuration = 2 * time.Minute

	busyLatencyGoal = 500 * time.Millisecond
	busyMemoryGoal  = 200 // MB
	busyRateGoal    = 0.97
)

// TestBusy runs each kind of background work beside a steady producer. It fails where Barnabas misses a goal.
func TestBusy(t *testing.T) {
	for _, job := range []struct {
		name    string
		onKafka bool
		run     func(*busyRun)
	}{
		{"decommission", false, (*busyRun).decommission},
		{"rebuild", false, (*busyRun).rebuild},
		{"replacement", true, (*busyRun).replacement},
		{"compaction", true, (*busyRun).compaction},
		{"none-12", true, func(b *busyRun) { b.noJob(12) }},
		{"backup-01", false, func(b *busyRun) { b.backup(1, true) }},
		{"backup-12", false, func(b *busyRun) { b.backup(12, true) }},
		{"backup-md5", false, func(b *busyRun) { b.backup(12, false) }},
		{"restore", false, (*busyRun).restore},
		{"tiering-01", false, func(b *busyRun) { b.tiering(1) }},
		{"tiering-12", false, func(b *busyRun) { b.tiering(12) }},
		{"link", false, (*busyRun).link},
		{"replay", true, (*busyRun).replay},
	} {
		t.Run(job.name, func(t *testing.T) {
			var missed []string
			t.Run("barnabas", func(t *testing.T) {
				b := newBusyRun(t, "barnabas-quorum")
				job.run(b)
				missed = b.missed
			})

			// A failure of the subtest would bury the results under the logs of all nodes.
			for _, goal := range missed {
				t.Errorf("missed goal: %s", goal)
			}

			if job.onKafka {
				t.Run("kafka", func(t *testing.T) { job.run(newBusyRun(t, "kafka-4.4")) })
			}
		})
	}
}

// busyRun is one job on one system. The test's goroutine owns it.
type busyRun struct {
	t         *testing.T
	system    system
	rate      float64 // bytes a second
	duration  time.Duration
	diskLimit float64 // bytes
	nodes     []*fixture.Node
	missed    []string // goals
	profiled  []string // the addresses at which nodes serve profiles
}

func newBusyRun(t *testing.T, system string) *busyRun {
	positive := func(name string, fallback float64) float64 {
		text := os.Getenv(name)
		if text == "" {
			return fallback
		}
		value, err := strconv.ParseFloat(text, 64)
		if err != nil || value <= 0 {
			t.Fatalf("%s = %q, want a positive number", name, text)
		}
		return value
	}

	return &busyRun{
		t: t, system: systemNamed(system),
		rate:      positive("BARNABAS_BENCH_RATE", fullRate/1e6) * 1e6,
		duration:  time.Duration(positive("BARNABAS_BENCH_SECONDS", fullDuration.Seconds()) * float64(time.Second)),
		diskLimit: positive("BARNABAS_BENCH_DISK_GB", 40) * 1e9,
	}
}

func (b *busyRun) scaled(bytes float64) int {
	return int(bytes * min(b.rate*b.duration.Seconds()/(fullRate*fullDuration.Seconds()), 1))
}

func (b *busyRun) segmentBytes() int { return max(b.scaled(64<<20), 1<<20) }

// start starts a cluster whose first three nodes are voters. Deleted segments leave its disk within seconds.
func (b *busyRun) start(nodes int, options ...fixture.Option) *fixture.Cluster {
	common := fixture.With(fmt.Sprint("log.segment.bytes=", b.segmentBytes()),
		"log.retention.check.interval.ms=5000", "log.segment.delete.delay.ms=1000")
	c := fixture.New(b.t, nodes, append([]fixture.Option{b.system.withDefaults, common, b.serveProfiles}, options...)...)
	b.nodes = append(b.nodes, c.Nodes...)

	if nodes > 3 {
		real.ListEachOther(c.Node(1).QuorumNode, c.Node(2).QuorumNode, c.Node(3).QuorumNode)
		for _, n := range c.Nodes[3:] {
			n.Roles = "broker"
			n.Voters = c.Node(1).Voters
		}
		c.User = c.Via(c.Nodes[:3]...)
	}

	b.format(c.Nodes...)
	c.Launch(c.Nodes...)
	c.Node(1).UntilRunning(5*time.Minute, "all brokers are registered", func() bool {
		if !real.Ready(c.Node(1).Addr) {
			return false
		}
		all, err := brokerMetadata(c)
		return err == nil && len(all.Brokers) == nodes
	})
	return c
}

func (b *busyRun) format(nodes ...*fixture.Node) {
	for _, n := range nodes {
		if n.Kafka != "" {
			n.Format(b.t)
		}
	}
}

// create creates a topic with up to three replicas. Configs are name=value.
func (b *busyRun) create(c *fixture.Cluster, topic string, partitions int, configs ...string) {
	overrides := map[string]*string{}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		overrides[name] = &value
	}

	c.Eventually(func() error {
		_, err := c.SharedAdmin().CreateTopic(c.Context(), int32(partitions), int16(min(len(c.Nodes), 3)), overrides, topic)
		return err
	})
	settle(c, topic, partitions)
}

// warmUp gives Kafka the job's load on another topic, for as long as the job lasts.
func (b *busyRun) warmUp(c *fixture.Cluster, partitions, keys int, configs ...string) {
	if b.system.kafka == "" {
		return
	}

	const topic = "warm-up"
	b.create(c, topic, partitions, append(configs, fmt.Sprint("retention.bytes=", b.segmentBytes()))...)
	w := newSteadyWriter(c, topic, partitions, keys)
	w.start(b.rate)
	b.watch(b.duration, func(time.Duration) bool { return false })
	w.stop()

	_, err := c.SharedAdmin().DeleteTopic(c.Context(), topic)
	fixture.Check(b.t, err)
}

// watch polls until done or a time limit. It ends the job if the nodes use too much of the disk.
func (b *busyRun) watch(limit time.Duration, done func(elapsed time.Duration) bool) (took time.Duration, ok bool) {
	for began := time.Now(); took < limit; took = time.Since(began) {
		if done(took) {
			return took, true
		}

		used := 0.0
		for _, n := range b.nodes {
			used += fileBytes(n.Dir, "*", "*.log*")
		}
		if used > b.diskLimit {
			b.t.Fatalf("the logs have %.1f GB, and DISK allows %.1f", used/1e9, b.diskLimit/1e9)
		}
		pause(250 * time.Millisecond)
	}
	return took, false
}

// fileBytes adds up the files that match a pattern, given as its elements.
func fileBytes(pattern ...string) (bytes float64) {
	files, _ := filepath.Glob(filepath.Join(pattern...)) // the patterns are well formed
	for _, file := range files {
		if info, err := os.Stat(file); err == nil { // otherwise it was just deleted
			bytes += float64(info.Size())
		}
	}
	return bytes
}

// measure runs a job beside the writer, and prints its result with what the writer and the machine saw.
func (b *busyRun) measure(w *steadyWriter, job func() (result string, keptUp bool)) {
	diskBytes := func() float64 {
		return 1024 * (counterIn(b.t, "/proc/vmstat", "pgpgin ") + counterIn(b.t, "/proc/vmstat", "pgpgout "))
	}
	idleBefore, ticksBefore := machineTicks(b.t)
	diskBefore := diskBytes()
	writtenBefore := w.written()
	began := time.Now()

	b.profile(b.duration * 3 / 4)
	w.start(b.rate)
	result, keptUp := job()

	seconds := time.Since(began).Seconds()
	idle, ticks := machineTicks(b.t)
	disk := (diskBytes() - diskBefore) / seconds
	latencies := w.stop()
	rate := (w.written() - writtenBefore) / seconds
	p99 := quantile(latencies, 0.99).Round(time.Millisecond)

	b.printf("%s; writes %.1f MB/s, p99 %v; cores %.0f%% busy, disk %.0f MB/s",
		result, rate/1e6, p99, 100-100*(idle-idleBefore)/(ticks-ticksBefore), disk/1e6)
	b.goal(keptUp, "the job has not kept up")
	b.goal(rate >= busyRateGoal*b.rate, "writes = %.1f MB/s, want %.1f", rate/1e6, b.rate/1e6)
	b.goal(p99 < busyLatencyGoal, "producer's p99 = %v, want under %v", p99, busyLatencyGoal)
}

// printf prints a job's line, and adds the memory of its largest node.
func (b *busyRun) printf(format string, args ...any) {
	memory := 0.0
	for _, n := range b.nodes {
		memory = max(memory, peakResidentMB(n.PID())*(1<<20)/1e6)
	}

	fmt.Printf("%-31s %s; largest node %.0f MB\n", b.t.Name(), fmt.Sprintf(format, args...), memory)
	b.goal(memory < busyMemoryGoal, "peak memory of a node = %.0f MB, want under %d", memory, busyMemoryGoal)
}

func (b *busyRun) goal(met bool, format string, args ...any) {
	if !met {
		b.missed = append(b.missed, fmt.Sprintf(format, args...))
	}
}

// counterIn returns the number after a prefix in a file of /proc.
func counterIn(t testing.TB, file, prefix string) float64 {
	text, err := os.ReadFile(file)
	fixture.Check(t, err)

	_, rest, _ := strings.Cut(string(text), "\n"+prefix)
	var value float64
	_, err = fmt.Sscan(rest, &value)
	fixture.Check(t, err)
	return value
}

// backlog follows a job that never ends. Such jobs work in rounds, so it compares the peaks of the run's thirds.
// The last may exceed the one before by a twentieth of the writes in between, and by slack bytes.
func (b *busyRun) backlog(what string, slack int, bytes func() float64) (result string, keptUp bool) {
	var peaks [3]float64
	b.watch(b.duration, func(elapsed time.Duration) bool {
		third := 3 * elapsed / b.duration
		peaks[third] = max(peaks[third], bytes())
		return false
	})

	allowed := b.rate*b.duration.Seconds()/3/20 + float64(slack)
	result = fmt.Sprintf("%s peaks at %.0f, %.0f and %.0f MB", what, peaks[0]/1e6, peaks[1]/1e6, peaks[2]/1e6)
	return result, peaks[2] <= peaks[1]+allowed
}

// allPartitions reports whether each partition of busyTopic satisfies ok, as node 1 knows them.
func allPartitions(c *fixture.Cluster, ok func(kmsg.MetadataResponseTopicPartition) bool) bool {
	ctx, cancel := context.WithTimeout(c.T().Context(), 5*time.Second)
	defer cancel()

	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(busyTopic)}}
	response, err := request.RequestWith(ctx, c.SharedAdmin().Raw.Broker(1))
	if err != nil || response.Topics[0].ErrorCode != 0 {
		return false
	}

	for _, p := range response.Topics[0].Partitions {
		if !ok(p) {
			return false
		}
	}
	return true
}

func quantile(took []time.Duration, q float64) time.Duration {
	sorted := slices.Sorted(slices.Values(took))
	return sorted[int(q*float64(len(sorted)-1))].Round(time.Microsecond)
}

// machineTicks returns the time of all processors since the boot (Linux). A wait for I/O is idle.
func machineTicks(t testing.TB) (idle, total float64) {
	const idleColumn, ioWaitColumn, columns = 3, 4, 8
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		t.Fatal(err)
	}
	for column, field := range strings.Fields(string(stat))[1 : 1+columns] {
		ticks, err := strconv.ParseFloat(field, 64)
		if err != nil {
			t.Fatal(err)
		}
		total += ticks
		if column == idleColumn || column == ioWaitColumn {
			idle += ticks
		}
	}
	return idle, total
}
