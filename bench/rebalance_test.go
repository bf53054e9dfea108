//go:build bench

package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestLatencyDuringRebalance measures an acks=all producer's latency before and while a
// fourth broker is filled at the default pace. BARNABAS_BENCH_REBALANCE_MB is the size of
// the topic that moves.
func TestLatencyDuringRebalance(t *testing.T) {
	megabytes, err := strconv.Atoi(os.Getenv("BARNABAS_BENCH_REBALANCE_MB"))
	if err != nil {
		megabytes = 1000
	}
	zk := real.StartKeeper(t).Addr
	c := startCluster(t, fixture.ZooKeeperAt(zk), 3)
	spread(c, "bulk", 24)
	spread(c, "live", 12)
	produce(t, c.Node(1).Addr, "bulk", megabytes*1000, 1000)
	syscall.Sync() // or the writeback of this data would count against the first phase
	real.Barnabas(t, 4, "zookeeper.connect="+zk)
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.DefaultProduceTopic("live"), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	idle := func(d time.Duration) func() { return func() { <-time.After(d) } }
	latenciesDuring(t, producer, idle(2*time.Second))
	before := latenciesDuring(t, producer, idle(15*time.Second))
	var output string
	began := time.Now()
	during := latenciesDuring(t, producer, func() {
		output = real.Run(t, time.Hour, exec.Command(real.Binary(t), "rebalance", "--execute", "--disk-limit", "100", "--bootstrap-server", c.Node(1).Addr))
	})
	_, plan, _ := strings.Cut(output, "The plan copies ")
	plan, _, _ = strings.Cut(plan, " in all")
	at := func(sorted []time.Duration, percent int) time.Duration { return sorted[len(sorted)*percent/100] }
	fmt.Printf("rebalance of %s in %v: p50 %v -> %v, p99 %v -> %v (%.2f times; goal 2), max %v -> %v\n", plan, time.Since(began).Round(time.Second),
		at(before, 50), at(during, 50), at(before, 99), at(during, 99), float64(at(during, 99))/float64(at(before, 99)), slices.Max(before), slices.Max(during))
}

// latenciesDuring sends 1,000 records a second while phase runs, and returns their sorted
// latencies.
func latenciesDuring(t *testing.T, producer *kgo.Client, phase func()) (latencies []time.Duration) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var sending sync.WaitGroup
	sending.Go(func() {
		pace := time.NewTicker(time.Millisecond)
		defer pace.Stop()
		for ; ctx.Err() == nil; <-pace.C {
			sent := time.Now()
			sending.Add(1)
			producer.Produce(context.Background(), kgo.SliceRecord(make([]byte, 1000)), func(_ *kgo.Record, err error) { // called serially
				defer sending.Done()
				if latencies = append(latencies, time.Since(sent)); err != nil {
					t.Error(err)
				}
			})
		}
	})
	phase()
	stop()
	sending.Wait()
	slices.Sort(latencies)
	return latencies
}
