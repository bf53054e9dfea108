//go:build interop

package client

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/client"

	"github.com/twmb/franz-go/pkg/kgo"
)

// network relays a client's connections over loopback, and can hold back their bytes.
// Its goroutines end with the test.
type network struct {
	t testing.TB
	// losesResponses closes each connection on which its target responds.
	losesResponses atomic.Bool

	mu struct {
		sync.Mutex
		relays map[string]string // by target
		frozen []string          // targets
		thawed chan struct{}
	}
}

func newNetwork(t testing.TB) *network {
	n := &network{t: t}
	n.mu.relays = map[string]string{}
	n.mu.thawed = make(chan struct{})
	t.Cleanup(n.thaw)
	return n
}

func (n *network) freeze(targets ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.frozen = targets
}

func (n *network) thaw() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.frozen = nil
	close(n.mu.thawed)
	n.mu.thawed = make(chan struct{})
}

func (n *network) awaitThaw(target string) {
	n.mu.Lock()
	frozen, thawed := slices.Contains(n.mu.frozen, target), n.mu.thawed
	n.mu.Unlock()
	if frozen {
		<-thawed
	}
}

// option routes a client's connections to brokers through the network.
func (n *network) option() client.Option {
	return client.Native(kgo.Dialer(func(ctx context.Context, _, target string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", n.relayOf(target))
	}))
}

// relayOf returns the address that leads to target.
func (n *network) relayOf(target string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if relay, ok := n.mu.relays[target]; ok {
		return relay
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Error(err)
		return target
	}
	n.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			go n.serve(near, target)
		}
	}()
	n.mu.relays[target] = l.Addr().String()
	return l.Addr().String()
}

func (n *network) serve(near net.Conn, target string) {
	n.awaitThaw(target)
	far, err := net.Dial("tcp", target)
	if err != nil {
		near.Close()
		return
	}
	go n.forward(near, far, target, true)
	n.forward(far, near, target, false)
}

func (n *network) forward(to, from net.Conn, target string, responses bool) {
	defer to.Close()
	buffer := make([]byte, 16<<10)
	for {
		size, readErr := from.Read(buffer)
		n.awaitThaw(target)
		if responses && n.losesResponses.Load() {
			return
		}

		_, writeErr := to.Write(buffer[:size])
		if readErr != nil || writeErr != nil {
			return
		}
	}
}
