//go:build bench

package bench

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	sustainedRecordBytes = 1024
	// segmentsBytes is the size of one segment of each of a topic's partitions together. Retention keeps twice
	// as much, which is more than a slice writes, so no system deletes bytes that it has not yet written back.
	segmentsBytes = 1536 << 20
)

// clientJVM has the heap that Kafka's scripts give its benchmarks.
var clientJVM = []string{"-Xmx512M", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "--enable-native-access=ALL-UNNAMED"}

// benchTopic is the topic of one row on one cluster. It is deleted with the row's test.
type benchTopic struct {
	t       testing.TB
	cluster *secureCluster
	admin   *kadm.Client
	name    string
}

func (c *secureCluster) newTopic(t testing.TB, partitions int, configs ...string) *benchTopic {
	user := c.In(t)
	topic := &benchTopic{t, c, user.Admin(), fmt.Sprint(topicPrefix, rand.Uint32())}
	segment := segmentsBytes / partitions
	sizes := []string{fmt.Sprint("segment.bytes=", segment), fmt.Sprint("retention.bytes=", 2*segment)}
	user.CreateTopic(topic.name, int32(partitions), append(sizes, configs...)...)
	t.Cleanup(topic.delete)
	return topic
}

// delete returns once the files are gone, so that the next row does not pay for their removal.
func (topic *benchTopic) delete() {
	ctx, cancel := context.WithTimeout(context.Background(), roundLimit) // that of the test has ended
	defer cancel()
	_, err := topic.admin.DeleteTopic(ctx, topic.name)
	fixture.Check(topic.t, err)
	for _, n := range topic.cluster.Nodes {
		real.Until(topic.t, roundLimit, "the removal of "+topic.name, func() bool {
			left, err := filepath.Glob(filepath.Join(n.Dir, topic.name+"-*"))
			return err == nil && len(left) == 0
		})
	}
}

// records returns the sum of the end offsets, once the requests that were in flight have been served.
func (topic *benchTopic) records() int {
	for last := -1; ; pause(100 * time.Millisecond) {
		records := endOffsets(topic.t, topic.admin, topic.name)
		if records == last {
			return records
		}
		last = records
	}
}

// payloads writes a file of lines with JSON. With --record-size, the client would spend the shared cores on random bytes.
func payloads(t testing.TB, size int) (path string) {
	random := rand.New(rand.NewPCG(1, 2))
	actions := []string{"view", "search", "add_to_cart", "checkout", "refund"}
	var lines []string
	for range 2048 {
		var line []byte
		for len(line) < size {
			line = fmt.Appendf(line, `{"id":"%016x","time":%d,"user":%d,"action":%q,"path":"/products/%d","price":%.2f,"currency":"EUR"},`,
				random.Uint64(), 1_700_000_000_000+random.Int64N(1e7), random.IntN(1e6), actions[random.IntN(len(actions))],
				random.IntN(5000), 200*random.Float64())
		}
		lines = append(lines, string(line[:size]))
	}

	path = filepath.Join(t.TempDir(), "payloads")
	fixture.Check(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

func (topic *benchTopic) clientFile(properties ...string) string {
	return fixture.PropertiesFile(topic.t, slices.Concat(topic.cluster.login, properties)...)
}

// producerCommand returns kafka-producer-perf-test at full speed.
func (topic *benchTopic) producerCommand(records, recordBytes int, properties ...string) *exec.Cmd {
	// A request that is in flight at a stop must not expire during the other system's slices.
	patient := []string{"request.timeout.ms=3600000", "delivery.timeout.ms=7200000", "max.block.ms=3600000"}
	return real.JavaWith(topic.t, clientJVM, kafkaRelease, "org.apache.kafka.tools.ProducerPerformance",
		"--bootstrap-server", topic.cluster.Bootstrap, "--command-config", topic.clientFile(append(patient, properties...)...),
		"--topic", topic.name, "--num-records", strconv.Itoa(records), "--throughput", "-1", "--payload-file", payloads(topic.t, recordBytes))
}

// perfProducers are stopped between their slices.
type perfProducers []*real.Process

func (topic *benchTopic) startProducers(count, recordBytes int, properties ...string) (producers perfProducers) {
	for range count {
		before := topic.records()
		p := real.Start(topic.t, "producer", topic.producerCommand(math.MaxInt32, recordBytes, properties...))
		p.UntilRunning(roundLimit, "its first records", func() bool { return endOffsets(topic.t, topic.admin, topic.name) > before })
		p.Signal(syscall.SIGSTOP)
		producers = append(producers, p)
	}
	return producers
}

// run lets the producers send at full speed.
func (producers perfProducers) run(t testing.TB, d time.Duration) {
	for _, p := range producers {
		p.Signal(syscall.SIGCONT)
	}
	pause(d)
	for _, p := range producers {
		p.Signal(syscall.SIGSTOP)
	}

	for _, p := range producers {
		select {
		case <-p.Done():
			t.Fatal("a producer has ended")
		default:
		}
		if strings.Contains(p.Output(), "\n\tat ") { // the tool goes on after a failed send
			t.Fatal("a producer has printed an exception")
		}
	}
}

func (topic *benchTopic) startJava(source string, properties []string, arg string) *lineClient {
	file := topic.clientFile(properties...)
	return startLineClient(topic.t, source, real.JavaWith(topic.t, clientJVM, kafkaRelease, filepath.Join("testdata", source), file, topic.name, arg))
}

// startReaders returns once the consumers are at the topic's start. They fail if retention overtakes them.
func (topic *benchTopic) startReaders(count int) *lineClient {
	readers := topic.startJava("Readers.java", []string{"auto.offset.reset=none"}, strconv.Itoa(count))
	readers.order("continue")
	readers.order(0)
	return readers
}

// startFollowers returns a function that runs a producer's work, and waits until each consumer has all its records.
func (topic *benchTopic) startFollowers(count int) (followed func(work func())) {
	if count == 0 {
		return func(work func()) { work() }
	}

	readers := topic.startReaders(count)
	return func(work func()) {
		readers.order("continue")
		work()
		readers.order(topic.records())
	}
}

// measureWrites runs work that writes to the topic. The writeback that follows counts as the cluster's, and
// is over before the other system's slice begins.
func (topic *benchTopic) measureWrites(work func()) sample {
	t, c := topic.t, topic.cluster
	recordsBefore := topic.records()
	c.disk.sync()
	diskBefore := c.disk.written()
	cpuBefore := c.cpuSeconds(t)

	began := time.Now()
	work()
	took := time.Since(began)

	records := float64(topic.records() - recordsBefore)
	if records == 0 {
		t.Fatalf("%s has stored no record in %v", c.name, took)
	}
	cpu := c.cpuSeconds(t) - cpuBefore
	c.disk.sync()
	written := c.disk.written().minus(diskBefore)
	return sample{
		rateFigure:   records / took.Seconds(),
		cpuFigure:    1e6 * cpu / records,
		bytesFigure:  written.bytes / records,
		writesFigure: 1000 * written.writes / records,
		memoryFigure: c.peakMB(),
	}
}

// diskFloor returns the slices of a program that only writes a record's three copies to one file, with an fsync for 16 MiB.
func diskFloor(t testing.TB, disk blockDevice, limits diskLimits) slice {
	limit := disk.newWriteLimit()
	limit.set(limits)
	file := filepath.Join(disk.dir, "floor")

	return func(d time.Duration) sample {
		disk.sync()
		began := time.Now()
		writer := real.Start(t, "dd", limit.command(exec.Command("dd", "if=/dev/zero", "of="+file, "bs=16M", "oflag=dsync")))
		pause(d)
		writer.Kill()
		took := time.Since(began)

		written, err := os.Stat(file)
		fixture.Check(t, err)
		records := float64(written.Size()) / (secureNodes * sustainedRecordBytes)
		fixture.Check(t, os.Remove(file))
		return sample{rateFigure: records / took.Seconds()}
	}
}
