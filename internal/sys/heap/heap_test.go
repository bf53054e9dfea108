package heap

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAQuietHeapThatHasGrownIsCollected(t *testing.T) {
	for _, c := range []struct {
		name                    string
		needed, held, allocated uint64 // MiB
		due                     bool
	}{
		{"small", 0, 4, 0, false},
		{"little growth", 100, 120, 0, false},
		{"grown", 100, 130, 1, true},
		{"busy", 100, 200, 50, false},
		{"shrunk", 100, 50, 0, false},
	} {
		p := policy{needed: c.needed << 20}
		if due := p.due(c.held<<20, c.allocated<<20); due != c.due {
			t.Errorf("%s: collection due = %t, want %t", c.name, due, c.due)
		}
	}
}

func TestTheMemoryOfABurstIsReturned(t *testing.T) {
	t.Setenv("GOGC", "")
	synctest.Test(t, func(t *testing.T) {
		const burst = 64 << 20
		go Trim(t.Context())
		runtime.KeepAlive(make([]byte, burst))
		<-time.After(3 * interval)
		if held, _ := usage(); held > burst/2 {
			t.Fatalf("the heap still holds %d bytes", held)
		}
	})
}

func TestALargerHeapIsCollectedEarlier(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 100, 128: 100, 256: 50, 512: 25, 8192: 25} {
		if got := gcPercent(liveMiB << 20); got != want {
			t.Errorf("%d MiB: GOGC is %d, expected %d", liveMiB, got, want)
		}
	}
}

func TestTheCollectorFollowsTheLiveHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(defaultPercent))
	synctest.Test(t, func(t *testing.T) {
		percentAfterATick := func() uint64 {
			runtime.GC()
			<-time.After(interval)
			synctest.Wait()
			samples := []metrics.Sample{{Name: "/gc/gogc:percent"}}
			metrics.Read(samples)
			return samples[0].Value.Uint64()
		}
		go Trim(t.Context())
		state := make([]byte, 2*headroom)
		if percent := percentAfterATick(); percent > 50 {
			t.Errorf("GOGC is %d with a large heap", percent)
		}
		runtime.KeepAlive(state)
		if percent := percentAfterATick(); percent != defaultPercent {
			t.Errorf("GOGC is %d after the heap has shrunk", percent)
		}
	})
}
