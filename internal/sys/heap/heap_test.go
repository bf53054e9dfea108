package heap

import (
	"runtime"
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
			t.Errorf("%s: due is %v", c.name, due)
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
