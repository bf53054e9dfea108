//go:build interop

package ui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkPageLoad times full page loads in Chromium with 10,000 topics.
func BenchmarkPageLoad(b *testing.B) {
	broker := real.Barnabas(b, 1)
	admin := kadm.NewClient(connect(b, broker.Addr))
	admin.SetTimeoutMillis(120_000)
	for batch := range 10 {
		var names []string
		for i := range 1000 {
			names = append(names, fmt.Sprint("topic-", 1000*batch+i))
		}
		created, err := admin.CreateTopics(b.Context(), 1, 1, nil, names...)
		must(b, err, created.Error())
	}
	url := urlOf(startUI(b, broker.Addr, "--zookeeper", broker.Keeper))
	var medians map[string]float64
	for b.Loop() {
		must(b, json.Unmarshal([]byte(browse(b, "load-times.js", "UI="+url, "LOADS=5")), &medians))
	}
	for page, ms := range medians {
		b.ReportMetric(ms, page+"-ms")
	}
}

func get(b *testing.B, url string) []byte {
	resp, err := http.Get(url)
	if err != nil {
		b.Error(err)
		return nil
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.Errorf("GET %s = %s, %v; want 200: %s", url, resp.Status, err, body)
	}
	return body
}

func peakMegabytes(b *testing.B, p *real.Process) float64 {
	proc, err := procfs.NewProc(p.PID())
	must(b, err)
	status, err := proc.NewStatus()
	must(b, err)
	return float64(status.VmHWM) / 1e6
}

func reportPeakMemory(b *testing.B, p *real.Process) {
	b.ReportMetric(peakMegabytes(b, p), "peak-RSS-MB")
}

// BenchmarkDownload has Chromium and "barnabas consume" each write 100,000 records of 1 KiB to a file.
func BenchmarkDownload(b *testing.B) {
	broker := real.Barnabas(b, 1)
	barnabas(b, "topics --bootstrap-server %s --create --topic large --partitions 6", broker.Addr)
	barnabas(b, "producer-perf-test --topic large --num-records 100000 --record-size 1024 --throughput -1 --producer-props bootstrap.servers=%s", broker.Addr)
	ui := startUI(b, broker.Addr)
	url := urlOf(ui)
	idle := peakMegabytes(b, ui)

	var consumeMillis, downloadMillis float64
	var consumeCPU time.Duration
	for b.Loop() {
		file, err := os.Create(filepath.Join(b.TempDir(), "large.jsonl"))
		must(b, err)
		consume := exec.Command(real.Binary(b), "consume", "large", "--raw", "-o", "json", "-b", broker.Addr)
		consume.Stdout = file
		start := time.Now()
		must(b, consume.Run())
		consumeMillis += float64(time.Since(start).Milliseconds())
		consumeCPU += consume.ProcessState.UserTime() + consume.ProcessState.SystemTime()
		printed, err := file.Stat()
		must(b, err, file.Close())

		var millis float64
		var size int64
		_, err = fmt.Sscan(browse(b, "download-time.js", "UI="+url), &millis, &size)
		if err != nil || size != printed.Size() {
			b.Fatalf("the download has %d bytes (error %v), want %d", size, err, printed.Size())
		}
		downloadMillis += millis
	}

	proc, err := procfs.NewProc(ui.PID())
	must(b, err)
	stat, err := proc.Stat()
	must(b, err)
	b.ReportMetric(stat.CPUTime()/consumeCPU.Seconds(), "times-consume-CPU") // without the browser's
	b.ReportMetric(consumeMillis/float64(b.N), "consume-ms")
	b.ReportMetric(downloadMillis/float64(b.N), "download-ms")
	b.ReportMetric(downloadMillis/consumeMillis, "times-consume")
	b.ReportMetric(peakMegabytes(b, ui)-idle, "added-RSS-MB")
}

// BenchmarkLargeRecords has eight clients list four records of 50 MB at once.
func BenchmarkLargeRecords(b *testing.B) {
	broker := real.Barnabas(b, 1, "message.max.bytes=60000000")
	k := connect(b, broker.Addr, kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(60e6), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 4 {
		must(b, k.ProduceSync(b.Context(), &kgo.Record{Topic: "large", Value: make([]byte, 50e6)}).FirstErr())
	}
	ui := startUI(b, broker.Addr)
	url := urlOf(ui) + "api/records?name=large"
	for b.Loop() {
		var clients sync.WaitGroup
		for range 8 {
			clients.Go(func() {
				if body := get(b, url); bytes.Count(body, []byte(`"size":50000000`)) != 4 {
					b.Errorf("records page = %s, want 4 records of 50000000 bytes", body)
				}
			})
		}
		clients.Wait()
	}
	reportPeakMemory(b, ui)
}

// BenchmarkTail follows an unthrottled producer of five million records.
func BenchmarkTail(b *testing.B) {
	broker := real.Barnabas(b, 1)
	barnabas(b, "topics --bootstrap-server %s --create --topic fast", broker.Addr)
	ui := startUI(b, broker.Addr)
	url := urlOf(ui) + "api/records?name=fast&after="
	var page struct{ Ends string }
	for round := 1; b.Loop(); round++ {
		real.Start(b, "producer", exec.Command(real.Binary(b), "producer-perf-test", "--topic", "fast", "--num-records", "5000000",
			"--record-size", "100", "--throughput", "-1", "--producer-props", "bootstrap.servers="+broker.Addr))
		real.Until(b, 5*time.Minute, "the tail reaches the end", func() bool {
			must(b, json.Unmarshal(get(b, url+page.Ends), &page))
			return page.Ends == fmt.Sprint("0.", round*5_000_000)
		})
	}
	reportPeakMemory(b, ui)
}
