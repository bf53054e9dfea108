//go:build interop

package metrics

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const cpuSeconds, residentBytes = "process_cpu_seconds_total", "process_resident_memory_bytes"

// BenchmarkScrape reports the broker's CPU time for a compressed scrape after a
// restart, and its memory after the scrapes.
func BenchmarkScrape(b *testing.B) {
	for _, partitions := range []int{0, 10_000} {
		b.Run(fmt.Sprint("partitions=", partitions), func(b *testing.B) {
			broker := startBroker(b, 1)
			for i := range partitions / 100 {
				raw.CreateTopic(b, broker.Addr, fmt.Sprint("topic-", i), 100)
			}
			broker.Stop()
			broker.Restart(b)
			awaitStatus(b, broker.http+"/readyz?in-sync", http.StatusOK)
			first, second := scrape(b, broker.http), scrape(b, broker.http) // each has the process's values from its start
			for b.Loop() {
				awaitStatus(b, broker.http+"/metrics", http.StatusOK)
			}
			last := scrape(b, broker.http)
			if logs, open := len(last.containing("kafka_log_log_size")), len(openFiles(broker, "/topic-")); logs != partitions || open > 0 {
				b.Errorf("%d logs with %d open files", logs, open)
			}
			b.ReportMetric(float64(len(last)), "series")
			b.ReportMetric(1000*(second[cpuSeconds]-first[cpuSeconds]), "first-cpu-ms")
			b.ReportMetric(1000*(last[cpuSeconds]-second[cpuSeconds])/float64(b.N+1), "cpu-ms/op")
			b.ReportMetric(first[residentBytes]/(1<<20), "MB-before")
			b.ReportMetric(last[residentBytes]/(1<<20), "MB-after")
		})
	}
}

// BenchmarkClients times barnabas clients while 5,000 different clients are connected.
func BenchmarkClients(b *testing.B) {
	const clients = 5000
	broker := startBroker(b, 1)
	for i := range clients {
		conn, err := net.Dial("tcp", broker.Addr)
		fixture.Check(b, err)
		b.Cleanup(func() { conn.Close() })
		formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(fmt.Sprint("app-", i)))
		_, err = conn.Write(formatter.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
		fixture.Check(b, err)
		_, err = conn.Read(make([]byte, 4096))
		fixture.Check(b, err)
	}

	user := fixture.UserOf(b, broker.Addr)
	for b.Loop() {
		if listed := strings.Count(user.Run("clients --limit 0"), "app-"); listed != clients {
			b.Fatalf("clients listed = %d, want %d", listed, clients)
		}
	}
}
