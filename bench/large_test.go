//go:build bench

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestProduceLarge compares the broker's CPU per million records of 1 KiB,
// acks=all, on eight partitions, and what memory the brokers have after it. Beside it
// is what receiving the same bytes into a file costs without a broker.
func TestProduceLarge(t *testing.T) {
	const records, size, partitions = 500_000, 1024, 8
	ours, kafka := both(t)
	kinds := []struct {
		name, goal string
		codec      kgo.CompressionCodec
	}{
		{"produce 1 KiB", "0.8 s", kgo.NoCompression()},
		{"produce 1 KiB lz4", "0.5 s and at most 0.3", kgo.Lz4Compression()},
	}
	for i, kind := range kinds {
		cpu, rate := map[string]series{}, map[string]series{}
		var receive series
		for round := range rounds + 1 {
			for _, s := range []side{ours, kafka} {
				topic := fmt.Sprintf("large-%d-%d", i, round)
				createTopic(t, s.addr, topic, partitions)
				cool := warmMemory(t, 2*records*size, 1<<30)
				f := measure(s.pid, records, func() {
					produce(t, s.addr, topic, records, size, kgo.ProducerBatchCompression(kind.codec), kgo.MaxBufferedRecords(20_000))
				})
				cool()
				bytes := 0
				if s == ours {
					bytes = stored(t, ours.dir, topic)
				}
				deleteTopic(t, s.addr, topic)
				if round == 0 {
					continue // warm-up
				}
				if s == ours {
					receive = append(receive, receiving(t, records, bytes))
				}
				cpu[s.name] = append(cpu[s.name], f.cpu)
				rate[s.name] = append(rate[s.name], f.rate/1000)
			}
		}
		report(t, kind.name+": broker CPU a million records", "s", cpu[ours.name], cpu[kafka.name], kind.goal)
		reportFloor(kind.name+": receive and write", receive, cpu[kafka.name])
		report(t, kind.name+": thousand records a second", "k/s", rate[ours.name], rate[kafka.name], "reported")
	}
	fmt.Printf("memory after it: barnabas %.1f MB, kafka %.1f MB   goal 80 MB\n", residentMB(ours.pid), residentMB(kafka.pid))
}

// stored returns how many bytes of records a topic has in a log directory.
func stored(t *testing.T, dir, topic string) (bytes int) {
	segments, err := filepath.Glob(filepath.Join(dir, topic+"-*", "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range segments {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		bytes += int(info.Size())
	}
	return bytes
}
