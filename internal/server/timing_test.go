package server

import (
	"errors"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

func withMetrics(o *Options) { o.Metrics, o.SlowRequest = true, time.Minute }

func TestWaitsAreCountedInTheirPhases(t *testing.T) {
	h := start(t, withMetrics)
	id := h.topic("t", 1)
	c, poll := h.dial(), fetchRequest("t", id, 0, 0)
	poll.MinBytes, poll.MaxWaitMillis = 1, 600_000
	c.send(poll, 12)
	c.send(&kmsg.ApiVersionsRequest{}, 0)
	eventually(t, "a parked fetch with a response behind it", func() bool {
		s := h.server.Stats()
		return s.Parked[kmsg.Fetch] == 1 && s.QueuedResponses == 1
	})
	h.dial().produce(9, "t", 0, 1, records(1, 1))
	for key, want := range map[kmsg.Key][2]bool{kmsg.Fetch: {true, true}, kmsg.ApiVersions: {false, true}, kmsg.Produce: {false, false}} {
		var r RequestStats
		eventually(t, "a count", func() bool { h.server.RequestStats(int16(key), &r); return slices.Contains(r.Versions, 1) })
		var sum time.Duration
		for p := range Total {
			sum += r.Times[p].Max
		}
		if got := [2]bool{r.Times[Remote].Max > 0, r.Times[ResponseQueue].Max > 0}; got != want || sum != r.Times[Total].Max {
			t.Errorf("%s: waited remotely and in the queue: %v, want %v; phases %v of %v", key.Name(), got, want, sum, r.Times[Total].Max)
		}
	}
}

func TestOnlyUnrequestedWaitsMakeARequestSlow(t *testing.T) {
	for _, c := range []struct {
		key   kmsg.Key
		phase Phase
		lines int
	}{{kmsg.Fetch, Remote, 0}, {kmsg.JoinGroup, Remote, 0}, {kmsg.Metadata, ResponseQueue, 0}, {kmsg.Fetch, ResponseSend, 1}, {kmsg.Produce, Remote, 1}} {
		h := start(t, withMetrics)
		r := &request{api: api.Lookup(int16(c.key))}
		r.Key, r.ended[c.phase] = int16(c.key), time.Hour
		for range 2 { // the second is suppressed
			(&conn{s: h.server}).logIfSlow(r, new(r.ended.durations()))
		}
		if got := strings.Count(h.log.String(), "slow request"); got != c.lines {
			t.Errorf("%s in phase %d: %d lines, want %d", c.key.Name(), c.phase, got, c.lines)
		}
	}
}

// BenchmarkMetricsOverhead alternates between a server with metrics and one
// without, and reports the median CPU time per request. The client's thread is
// left out.
func BenchmarkMetricsOverhead(b *testing.B) {
	cpu := func() float64 {
		var process, client unix.Timespec
		if err := errors.Join(unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &process), unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &client)); err != nil {
			b.Fatal(err)
		}
		return float64(process.Nano() - client.Nano())
	}
	for name, request := range map[string][]byte{
		"produce": encode(produceRequest("t", 0, 1, records(1, 100)), 9, 1),
		"fetch":   encode(fetchRequest("t", wire.UUID{}, 0, 0), 12, 1),
	} {
		b.Run(name, func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			sockets := [2]int{blockingClient(b, start(b)), blockingClient(b, start(b, withMetrics))}
			const round = 200
			response := make([]byte, 4096)
			var plain, overhead []float64
			for b.Loop() {
				var took [2]float64
				for i, fd := range sockets {
					before := cpu()
					for range round {
						_, sendErr := syscall.Write(fd, request)
						if n, err := syscall.Read(fd, response); n <= 0 {
							b.Fatalf("no response was read: write error = %v, read error = %v", sendErr, err)
						}
					}
					took[i] = cpu() - before
				}
				plain, overhead = append(plain, took[0]/round), append(overhead, 100*(took[1]/took[0]-1))
			}
			slices.Sort(plain)
			slices.Sort(overhead)
			b.ReportMetric(plain[len(plain)/2], "cpu-ns/request")
			b.ReportMetric(overhead[len(overhead)/2], "%overhead")
		})
	}
}

// blockingClient creates topic t with one record and returns a socket outside of
// Go's poller, so that all work of the client stays on its thread.
func blockingClient(b *testing.B, h *harness) int {
	h.topic("t", 1)
	h.dial().produce(9, "t", 0, 1, records(1, 100))
	addr := netip.MustParseAddrPort(h.addr)
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.Connect(fd, &syscall.SockaddrInet4{Addr: addr.Addr().As4(), Port: int(addr.Port())}); err != nil {
		b.Fatal(err)
	}
	return fd
}
