//go:build bench

package bench

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// cpuWindow is the time between two readings of the brokers' CPU.
const cpuWindow = 10 * time.Second

// TestNewPartitions measures the CPU of three brokers while each partition of a new topic gets a record
// every 3 s, from its first one on, and while they are idle afterwards. Releases are compared by running
// it once for each BARNABAS_BINARY, because clusters that run at the same time change each other's cost.
func TestNewPartitions(t *testing.T) {
	const topic = "new"
	const idleWindows = 7 // they include the last background flush
	partitions := setting("BARNABAS_BENCH_PARTITIONS", 3000)
	length := time.Duration(setting("BARNABAS_BENCH_SECONDS", 150)) * time.Second
	d := deploy(t, systems[0], false)
	last := d.cpuSeconds()
	used := func() float64 {
		before := last
		last = d.cpuSeconds()
		return last - before
	}
	spread(d.Cluster, topic, partitions)
	fmt.Printf("creation of %d partitions: %.2f CPU s\n", partitions, used())

	var total float64
	var windows []float64
	records := d.sendToEach(topic, partitions, length, func() {
		window := used()
		windows = append(windows, window)
		total += window
	})
	fmt.Printf("%d records: %.2f CPU s, by %v: %.2f\n", records, total, cpuWindow, windows)

	var idle series
	for range idleWindows {
		pause(cpuWindow)
		idle = append(idle, 100*used()/cpuWindow.Seconds()/float64(len(d.Nodes)))
	}
	fmt.Printf("an idle broker: %s %% of a core   goal 0.5 %%\n", idle)
}

// cpuSeconds returns what all brokers have used.
func (d *deployment) cpuSeconds() (sum float64) {
	for _, m := range d.Nodes {
		sum += cpuTime(d.T(), m.PID()).Seconds()
	}
	return sum
}

// sendToEach sends every partition a record of 100 bytes every 3 s, in 30 bursts, and returns how many
// were acknowledged. It calls endWindow after each cpuWindow, and after the last acknowledgement.
func (d *deployment) sendToEach(topic string, partitions int, length time.Duration, endWindow func()) int64 {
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
		if at > 0 && at%cpuWindow == 0 {
			endWindow()
		}
		burst := int(at/gap) % bursts
		for p := burst * partitions / bursts; p < (burst+1)*partitions/bursts; p++ {
			client.Produce(context.Background(), &kgo.Record{Partition: int32(p), Value: value}, count)
		}
	}
	if err := client.Flush(context.Background()); err != nil {
		d.T().Fatal(err)
	}
	endWindow()
	return acknowledged.Load()
}
