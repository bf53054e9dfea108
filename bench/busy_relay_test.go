//go:build bench

package bench

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
)

// startRelay forwards connections to an address until the test ends, and delays each direction. It returns its own address.
func startRelay(t testing.TB, to string, delay time.Duration) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	fixture.Check(t, err)

	var running sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})

	running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", to)
			if err != nil { // the broker is not up, and its peer retries
				near.Close()
				continue
			}

			context.AfterFunc(t.Context(), func() { near.Close() })
			running.Go(func() { forwardLate(near, far, delay) })
			running.Go(func() { forwardLate(far, near, delay) })
		}
	})
	return listener.Addr().String()
}

// forwardLate holds up to 64 MiB in transit, like a TCP window that is large enough.
func forwardLate(from, to net.Conn, delay time.Duration) {
	type piece struct {
		buffer [64 << 10]byte
		size   int
		due    time.Time
	}
	free := sync.Pool{New: func() any { return new(piece) }}
	transit := make(chan *piece, 1024)

	go func() {
		defer close(transit)
		for {
			p := free.Get().(*piece)
			size, err := from.Read(p.buffer[:])
			if err != nil {
				return
			}
			p.size = size
			p.due = time.Now().Add(delay)
			transit <- p
		}
	}()

	defer to.Close()
	for p := range transit {
		pause(time.Until(p.due))
		if _, err := to.Write(p.buffer[:p.size]); err != nil {
			from.Close()
		}
		free.Put(p)
	}
}
