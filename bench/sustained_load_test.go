//go:build bench

package bench

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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

func (c *secureCluster) newTopic(t testing.TB, partitions int) *benchTopic {
	user := c.In(t)
	topic := &benchTopic{t, c, user.Admin(), fmt.Sprint(topicPrefix, rand.Uint32())}
	segment := segmentsBytes / partitions
	user.CreateTopic(topic.name, int32(partitions), fmt.Sprint("segment.bytes=", segment), fmt.Sprint("retention.bytes=", 2*segment))
	t.Cleanup(topic.delete)
	return topic
}

// delete returns once the files are gone, so that the next row does not pay for their removal.
func (topic *benchTopic) delete() {
	_, err := topic.admin.DeleteTopic(topic.cluster.Context(), topic.name)
	fixture.Check(topic.t, err)
	for _, n := range topic.cluster.Nodes {
		real.Until(topic.t, roundLimit, "the removal of "+topic.name, func() bool {
			left, err := filepath.Glob(filepath.Join(n.Dir, topic.name+"-*"))
			return err == nil && len(left) == 0
		})
	}
}

// records returns the sum of the end offsets, once the requests that were under way have been served.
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

// perfProducers are processes of kafka-producer-perf-test that are stopped between their slices.
type perfProducers []*real.Process

func (topic *benchTopic) startProducers(count, recordBytes int, properties ...string) (producers perfProducers) {
	// A request that is under way at a stop must not expire during the other system's slices.
	file := topic.clientFile(append([]string{"request.timeout.ms=3600000", "delivery.timeout.ms=7200000", "max.block.ms=3600000"}, properties...)...)
	for range count {
		before := endOffsets(topic.t, topic.admin, topic.name)
		p := real.Start(topic.t, "producer", real.JavaWith(topic.t, clientJVM, kafkaRelease, "org.apache.kafka.tools.ProducerPerformance",
			"--bootstrap-server", topic.cluster.Bootstrap, "--command-config", file, "--topic", topic.name,
			"--num-records", "2000000000", "--throughput", "-1", "--payload-file", payloads(topic.t, recordBytes)))
		p.UntilRunning(roundLimit, "its first records", func() bool { return endOffsets(topic.t, topic.admin, topic.name) > before })
		p.Signal(syscall.SIGSTOP)
		topic.records()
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

	// The tool goes on after a failed send.
	for _, p := range producers {
		if strings.Contains(p.Output(), "\n\tat ") {
			t.Fatal("a producer has printed an exception")
		}
	}
}

// javaClient is a program of testdata that responds to each line with a line of figures.
type javaClient struct {
	*real.Process
	t     testing.TB
	input io.Writer
	asked int
}

func (topic *benchTopic) startJava(source string, properties []string, args ...string) *javaClient {
	cmd := real.JavaWith(topic.t, clientJVM, kafkaRelease, filepath.Join("testdata", source),
		append([]string{topic.clientFile(properties...), topic.name}, args...)...)
	input, err := cmd.StdinPipe()
	fixture.Check(topic.t, err)
	return &javaClient{Process: real.Start(topic.t, source, cmd), t: topic.t, input: input}
}

var figuresLine = regexp.MustCompile(`(?m)^figures (.*)\n`)

// ask sends a line, and returns the figures of the response, which takes at least d.
func (c *javaClient) ask(d time.Duration, words ...any) (figures []float64) {
	_, err := fmt.Fprintln(c.input, words...)
	fixture.Check(c.t, err)
	pause(d)

	var responses [][]string
	c.UntilRunning(roundLimit, "a response", func() bool {
		responses = figuresLine.FindAllStringSubmatch(c.Output(), -1)
		return len(responses) > c.asked
	})
	for word := range strings.FieldsSeq(responses[c.asked][1]) {
		figure, err := strconv.ParseFloat(word, 64)
		fixture.Check(c.t, err)
		figures = append(figures, figure)
	}
	c.asked++
	return figures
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
	}
}

// diskFloor returns the slices of a program that only writes a record's three copies to one file, with an fsync for 16 MiB.
func diskFloor(t testing.TB, disk blockDevice, limits diskLimits) slice {
	limit := disk.newWriteLimit()
	limit.set(limits)
	file := filepath.Join(disk.dir, "floor")

	return func(d time.Duration) sample {
		disk.sync()
		before := disk.written()
		began := time.Now()
		writer := real.Start(t, "dd", limit.command(exec.Command("dd", "if=/dev/zero", "of="+file, "bs=16M", "oflag=dsync")))
		pause(d)
		writer.Kill()
		took := time.Since(began)

		records := disk.written().minus(before).bytes / (secureNodes * sustainedRecordBytes)
		fixture.Check(t, os.Remove(file))
		return sample{rateFigure: records / took.Seconds()}
	}
}
