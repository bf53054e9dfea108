package mirror

import (
	"sync/atomic"
	"testing"
	"time"
)

// settleReads has workers with a backlog read in turn over a round trip of 70 ms, and returns their bytes in flight.
func settleReads(workers []*readSize, bytesPerSecond int) (inFlight int) {
	for range 10 {
		inFlight = 0
		for _, w := range workers {
			bytes := w.next()
			inFlight += bytes
			w.adapt(bytes, 70*time.Millisecond+time.Duration(bytes)*time.Second/time.Duration(bytesPerSecond))
		}
	}
	return inFlight
}

func TestReadsGrowWithinTheMemoryAndTheBandwidth(t *testing.T) {
	for name, c := range map[string]struct{ workers, memoryMiB, bytesPerSecond, wantMiB int }{
		"one worker":    {1, 4096, 1e9, 32},
		"three workers": {3, 4096, 1e9, 48},
		"many workers":  {10, 4096, 1e9, 80},
		"little memory": {1, 64, 1e9, 8},
		"slow network":  {1, 4096, 1e6, 4},
	} {
		var sharing atomic.Int64
		var workers []*readSize
		for range c.workers {
			workers = append(workers, newReadSize(&sharing, int64(c.memoryMiB)<<20))
		}

		if got := settleReads(workers, c.bytesPerSecond) >> 20; got != c.wantMiB {
			t.Errorf("%s: in flight = %d MiB, want %d", name, got, c.wantMiB)
		}

		for _, w := range workers {
			w.adapt(0, idleReadWait)
			w.adapt(0, idleReadWait)
		}
		if got := sharing.Load(); got != 0 {
			t.Errorf("%s: idle workers that share the budget = %d, want 0", name, got)
		}
	}
}
