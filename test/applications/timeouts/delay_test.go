//go:build interop && release

package timeouts

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"barnabas/test/support/fixture"
)

// behindDelay makes a node advertise a relay that delays each direction. The relay's listener ends with
// the test, and its other goroutines with their connections.
func behindDelay(delay time.Duration) fixture.Option {
	return func(t testing.TB, n *fixture.Node) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		fixture.Check(t, err)
		t.Cleanup(func() { listener.Close() })
		internal := netip.MustParseAddrPort(n.Addr).Port() + fixture.InternalPort
		n.Properties = append(n.Properties, fmt.Sprintf("advertised.listeners=CLIENT://%s,INTERNAL://127.0.0.1:%d", listener.Addr(), internal))
		go func() {
			for {
				client, err := listener.Accept()
				if err != nil {
					return
				}
				node, err := net.Dial("tcp", n.Addr)
				if err != nil {
					client.Close()
					continue
				}
				go copyLate(node, client, delay)
				go copyLate(client, node, delay)
			}
		}()
	}
}

func copyLate(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  <-chan time.Time
	}
	inFlight := make(chan chunk, 1024)
	go func() {
		defer close(inFlight)
		for {
			data := make([]byte, 16<<10)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			inFlight <- chunk{data[:n], time.After(delay)}
		}
	}()
	defer to.Close()
	for c := range inFlight {
		<-c.due
		_, _ = to.Write(c.data) // the other direction notices a closed connection
	}
}
