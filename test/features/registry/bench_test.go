//go:build interop

package registry

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

const benchVersions = 100_000

// startFilled starts a broker whose topic has ten versions for each subject, each about 700 bytes of Avro.
func startFilled(b *testing.B) (*barnabastest.Cluster, api) {
	c, a := start(b, compactedTopic...)
	client := kafka(b, c.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	fields := strings.Fields("customer created updated quantity price discount currency status region channel warehouse " +
		"carrier weight volume priority attempts revision source target flags")
	var records []*kgo.Record
	for i := range benchVersions {
		name := fmt.Sprintf(`"subject":"topic%d-value","version":%d`, i/10, i%10+1)
		records = append(records, &kgo.Record{Topic: "_schemas", Key: fmt.Appendf(nil, `{"keytype":"SCHEMA",%s,"magic":1}`, name),
			Value: fmt.Appendf(nil, `{%s,"id":%d,"schema":%s,"deleted":false}`, name, i+1, quote(record(fmt.Sprint("R", i), fields...)))})
	}
	must(b, client.ProduceSync(b.Context(), records...).FirstErr())
	client.Close()
	return c, a
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// cpuMeter adds up the CPU time of this process, which has both the broker and the client.
type cpuMeter struct{ total time.Duration }

func (m *cpuMeter) measure(b *testing.B, f func()) {
	used := func() time.Duration {
		var u syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	f()
	m.total += used() - before
}

func (m *cpuMeter) report(b *testing.B) {
	b.ReportMetric(m.total.Seconds()*1000/float64(b.N), "cpu-ms/op")
}

// BenchmarkLoad times the first request after a restart.
func BenchmarkLoad(b *testing.B) {
	c, a := startFilled(b)
	var cpu cpuMeter
	defer cpu.report(b)
	for b.Loop() {
		b.StopTimer()
		c.Restart(0)
		a.client.CloseIdleConnections()
		before := liveHeap()
		b.StartTimer()
		cpu.measure(b, func() { a.eventually(fmt.Sprintf(`GET /schemas/ids/%d => {}`, benchVersions)) })
		b.StopTimer()
		b.ReportMetric((liveHeap()-before)/1e6, "MB")
		b.StartTimer()
	}
}

func BenchmarkLookupByID(b *testing.B) {
	_, a := startFilled(b)
	a.eventually(`GET /schemas/ids/1 => {}`)
	var cpu cpuMeter
	defer cpu.report(b)
	cpu.measure(b, func() {
		for i := 0; b.Loop(); i++ {
			path := fmt.Sprint("/schemas/ids/", i*7919%benchVersions+1)
			if status, response, err := a.try(b.Context(), "GET", path, ""); status != http.StatusOK {
				b.Fatalf("GET %s = %d %s, %v; want 200", path, status, response, err)
			}
		}
	})
}

func BenchmarkBrokerStart(b *testing.B) {
	for name, options := range map[string][]barnabastest.Option{"without": nil, "with": {barnabastest.WithSchemaRegistry()}} {
		b.Run(name, func(b *testing.B) {
			c := barnabastest.Start(b, options...)
			var cpu cpuMeter
			defer cpu.report(b)
			for b.Loop() {
				b.StopTimer()
				c.Stop(0)
				b.StartTimer()
				cpu.measure(b, func() { c.Restart(0) })
			}
		})
	}
}
