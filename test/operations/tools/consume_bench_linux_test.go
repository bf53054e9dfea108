//go:build interop

package tools

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// BenchmarkConsume needs 11 GB of disk. Run it with -benchtime 1x.
func BenchmarkConsume(b *testing.B) {
	c := fixture.Start(b, 1)
	c.Run("topics create orders --partitions 4")
	fill := func(count, size int) {
		payload := filepath.Join(b.TempDir(), "payload")
		fixture.Check(b, os.WriteFile(payload, fmt.Appendf(nil, `{"status":"paid","note":"%s"}`, strings.Repeat("x", size-27)), 0o600))
		const line = "producer-perf-test --topic orders --throughput -1 --num-records %d --payload-file %s --producer-props bootstrap.servers=%s"
		real.Run(b, time.Hour, exec.Command(real.Binary(b), strings.Fields(fmt.Sprintf(line, count, payload, c.Bootstrap))...))
	}
	// The kernel adds what a child has read, from sockets too, to its parent's count.
	bytesRead := func(b *testing.B) (n float64) {
		counts, err := os.ReadFile("/proc/self/io")
		fixture.Check(b, err)
		_, err = fmt.Sscanf(string(counts), "rchar: %f", &n)
		fixture.Check(b, err)
		return n
	}
	measure := func(name, options string, lines int) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				before := bytesRead(b)
				cmd := c.Command("consume orders " + options)
				if got := strings.Count(real.Run(b, time.Hour, cmd), "\n"); got != lines {
					b.Fatalf("%d records, want %d", got, lines)
				}
				b.ReportMetric((bytesRead(b)-before)/1e6, "MB-read")
				b.ReportMetric(float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)*1024/1e6, "MB-resident")
			}
		})
	}
	c.Produce("orders", `k={"status":"failed"}`)
	fill(1_000_000, 1000)
	measure("last-of-1GB", "--last 10", 10)
	measure("search-1GB", "--where status=failed", 1)
	fill(89_000, 100_000)
	fill(100_000, 1000)
	measure("last-of-10GB", "--last 10", 10)
}
