//go:build interop

package client

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/client"
	"barnabas/test/support/relay"

	"github.com/twmb/franz-go/pkg/kgo"
)

// network relays a client's connections over loopback, and can hold back their bytes.
// Its relays start on first use, and are closed after the clients that were created later than it.
type network struct {
	t testing.TB
	// losesResponses closes each connection on which its target responds.
	losesResponses atomic.Bool

	mu struct {
		sync.Mutex
		relays map[string]*relay.Relay // by target
		frozen []string                // targets
		thawed chan struct{}
	}
}

func newNetwork(t testing.TB) *network {
	n := &network{t: t}
	n.mu.relays = map[string]*relay.Relay{}
	n.mu.thawed = make(chan struct{})
	t.Cleanup(n.close)
	return n
}

func (n *network) close() {
	n.thaw()
	n.mu.Lock()
	relays := slices.Collect(maps.Values(n.mu.relays))
	n.mu.Unlock()

	for _, r := range relays {
		r.Close()
	}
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
	if r, ok := n.mu.relays[target]; ok {
		return r.Addr
	}

	r, err := relay.Listen(target, relay.Options{Before: func(_ []byte, isResponse bool) bool {
		n.awaitThaw(target)
		return !isResponse || !n.losesResponses.Load()
	}})
	if err != nil {
		n.t.Error(err)
		return target
	}
	n.mu.relays[target] = r
	return r.Addr
}
