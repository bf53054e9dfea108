//go:build interop

package keeper

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper/keepertest"
	"barnabas/test/support/real"
)

// BenchmarkQuorumBesideApacheEnsemble measures writes of 100 bytes by clients that are
// spread over three members, each with one request at a time.
func BenchmarkQuorumBesideApacheEnsemble(b *testing.B) {
	for _, side := range []string{"Apache", "Barnabas"} {
		b.Run(side, func(b *testing.B) {
			dirs := []string{b.TempDir(), b.TempDir(), b.TempDir()}
			var addrs []string
			if side == "Barnabas" {
				_, addrs = startQuorum(b, dirs)
			} else {
				for _, z := range startApacheEnsemble(b, dirs, len(dirs)) {
					addrs = append(addrs, z.Addr)
				}
			}
			var clients []*keepertest.Client
			for i := range 48 {
				clients = append(clients, benchSession(b, addrs[i%len(addrs)]))
				if _, _, err := clients[i].Call(jute.OpCreate, &jute.CreateRequest{Path: fmt.Sprint("/n", i), ACL: jute.WorldACL()}); err != nil {
					b.Fatal(err)
				}
			}
			for _, n := range []int{48, 3} { // the many clients also warm the JVM up
				b.Run(fmt.Sprint("clients=", n), func(b *testing.B) { measureWrites(b, clients[:n]) })
			}
		})
	}
}

func benchSession(b *testing.B, addr string) (c *keepertest.Client) {
	real.Until(b, 2*time.Minute, "a session on "+addr, func() bool {
		nc, err := net.Dial("tcp", addr)
		if err == nil {
			c, err = keepertest.Connect(nc, jute.ConnectRequest{Timeout: 40000})
		}
		return err == nil
	})
	b.Cleanup(c.Close)
	return c
}

func measureWrites(b *testing.B, clients []*keepertest.Client) {
	took := make([]time.Duration, b.N)
	var next atomic.Int64
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			write := &jute.SetDataRequest{Path: fmt.Sprint("/n", i), Data: make([]byte, 100), Version: -1}
			for n := next.Add(1); n <= int64(b.N); n = next.Add(1) {
				start := time.Now()
				if f, _, err := c.Call(jute.OpSetData, write); err != nil || f.Err != jute.OK {
					b.Errorf("code of setData = %v, %v; want OK", f.Err, err)
					return
				}
				took[n-1] = time.Since(start)
			}
		})
	}
	wg.Wait()
	slices.Sort(took)
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
	b.ReportMetric(took[b.N*99/100].Seconds()*1000, "p99-ms")
}

// BenchmarkIdleVoter reports a third of the CPU time of three voters without requests.
func BenchmarkIdleVoter(b *testing.B) {
	nodes, _ := startQuorum(b, []string{b.TempDir(), b.TempDir(), b.TempDir()})
	real.Until(b, time.Minute, "a leader", func() bool { return nodes[0].Status().Serving })
	cpu := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := cpu()
	for b.Loop() {
		<-time.After(time.Second)
	}
	b.ReportMetric(100*(cpu()-before).Seconds()/b.Elapsed().Seconds()/3, "%core")
}
