//go:build bench

package bench

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// agedRun is the size of TestAged.
type agedRun struct {
	partitions int
	historyMB  int // of each partition
	minutes    int
	minute     time.Duration // shorter only to test the harness
	rate       int           // records per second
}

// leastIdle is the part of the machine that the rate must leave idle under Kafka.
const leastIdle = 0.25

// TestAged measures acknowledgements at RF 3 for a quarter of an hour, on partitions whose history is
// not cached. That outlasts the periodic work of a broker, which a round of a minute never meets.
// Kafka comes first, because its warm-up settles the rate.
func TestAged(t *testing.T) {
	run := &agedRun{
		partitions: setting("BARNABAS_BENCH_PARTITIONS", 300),
		historyMB:  setting("BARNABAS_BENCH_MB", 15),
		minutes:    setting("BARNABAS_BENCH_MINUTES", 15),
		minute:     time.Duration(setting("BARNABAS_BENCH_SECONDS", 60)) * time.Second,
		rate:       setting("BARNABAS_BENCH_RATE", 2000),
	}
	tails := map[string]time.Duration{}
	for _, name := range []string{"kafka-4.4", "barnabas-quorum"} {
		t.Run(name, func(t *testing.T) { tails[name] = run.measure(deploy(t, systemNamed(name), false)) })
	}
	if ours, kafka := tails["barnabas-quorum"], tails["kafka-4.4"]; ours > 0 && kafka > 0 {
		fmt.Printf("p99.9, barnabas / kafka: %.3f   goal 0.1\n", ours.Seconds()/kafka.Seconds())
	}
}

func systemNamed(name string) system {
	return systems[slices.IndexFunc(systems, func(s system) bool { return s.name == name })]
}

// measure prints the figures of one system, and returns its p99.9.
func (r *agedRun) measure(d *deployment) time.Duration {
	const recordSize = 100 << 10
	spread(d.Cluster, "aged", r.partitions)
	produce(d.T(), d.Node(1).Addr, "aged", r.partitions*r.historyMB<<20/recordSize, recordSize,
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedRecords(1000))
	r.warmUp(d)
	for _, dir := range d.Dirs() {
		evict(d.T(), dir, "aged")
	}
	stopFloor := timerLateness()
	took, idle := r.load(d, r.minutes)
	late := stopFloor()
	var p99s series
	for minute := range slices.Chunk(took, (len(took)+r.minutes-1)/r.minutes) {
		p99s = append(p99s, quantile(minute, 0.99).Seconds())
	}
	fmt.Printf("%-16s %d records/s, machine %.0f%% idle: p50 %v, p99 %v, p99.9 %v, maximum %v\n", d.name, r.rate, 100*idle,
		quantile(took, 0.5), quantile(took, 0.99), quantile(took, 0.999), slices.Max(took))
	fmt.Printf("%-16s p99 of the worst minute / of the median one: %.2f   goal 2\n", d.name, slices.Max(p99s)/p99s.median())
	fmt.Printf("%-16s p99 of each minute, seconds: %.4f\n", d.name, []float64(p99s))
	fmt.Printf("%-16s a bare timer was late by: p99 %v, p99.9 %v\n", d.name, quantile(late, 0.99), quantile(late, 0.999))
	return quantile(took, 0.999)
}

// timerLateness measures how late a timer of this process fires. That is the tail of the machine and
// the client, which no broker can undercut. stop ends the goroutine, and returns the samples.
func timerLateness() (stop func() []time.Duration) {
	const interval = 10 * time.Millisecond
	var late []time.Duration
	var stopped atomic.Bool
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for due := time.Now().Add(interval); !stopped.Load(); due = due.Add(interval) {
			pause(time.Until(due))
			late = append(late, time.Since(due))
		}
	})
	return func() []time.Duration {
		stopped.Store(true)
		sampling.Wait()
		return late
	}
}

// warmUp gives the JVM three minutes to compile. It then lowers the rate until Kafka leaves enough idle.
func (r *agedRun) warmUp(d *deployment) {
	if !strings.HasPrefix(d.name, "kafka") {
		r.load(d, 1)
		return
	}
	r.load(d, 3)
	for {
		if _, idle := r.load(d, 1); idle >= leastIdle {
			return
		}
		r.rate /= 2
		if r.rate < 10 {
			d.T().Fatal("the machine is not idle enough at any rate; stop its other work")
		}
	}
}

// load sends a record to each partition in turn. It returns their latencies in that order, and the
// part of the machine that was idle meanwhile.
func (r *agedRun) load(d *deployment, minutes int) (took []time.Duration, idle float64) {
	idleBefore, totalBefore := machineTicks(d.T())
	took = latencies(d.T(), d.Node(1).Addr, "aged", 1024, time.Second/time.Duration(r.rate), time.Duration(minutes)*r.minute,
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	idleAfter, totalAfter := machineTicks(d.T())
	return took, (idleAfter - idleBefore) / (totalAfter - totalBefore)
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
