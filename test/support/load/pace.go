package load

import (
	"sync"
	"testing"
	"time"
)

// pacer returns a function that waits for the next turn of a loop, which would otherwise
// take all the CPU time that the machine has. It does not wait in a soak run, or for a
// load of one partition or member, whose tests need it to fill many segments.
func pacer(width int) (wait func()) {
	if Soak() || width == 1 {
		return func() {}
	}
	turns := time.Tick(40 * time.Millisecond)
	return func() { <-turns }
}

// throttled has a channel for the name of each test that is in Throttled, which closes it on return.
var throttled sync.Map

// Throttled calls f while each of the test's producers writes only once a second. It is for the start
// of a broker: a JVM takes many seconds, in which the load would only compete with it for the CPU.
// A fault belongs outside f, so that it meets requests in flight. A soak run keeps the full rate.
func Throttled(t testing.TB, f func()) {
	ended := make(chan struct{})
	defer close(ended)

	throttled.Store(t.Name(), ended)
	defer throttled.Delete(t.Name())
	f()
}

// pauseIfThrottled is called by a producer between its writes.
func pauseIfThrottled(t testing.TB) {
	ended, ok := throttled.Load(t.Name())
	if !ok || Soak() {
		return
	}

	select {
	case <-ended.(chan struct{}):
	case <-time.After(time.Second):
	}
}
