//go:build interop && release

package timeouts

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/relay"
)

// behindDelay makes a node advertise a relay that delays each direction.
func behindDelay(delay time.Duration) fixture.Option {
	return func(t testing.TB, n *fixture.Node) {
		distant := relay.Start(t, n.Addr, relay.Options{Delay: delay})
		internal := netip.MustParseAddrPort(n.Addr).Port() + fixture.InternalPort
		n.Properties = append(n.Properties, fmt.Sprintf("advertised.listeners=CLIENT://%s,INTERNAL://127.0.0.1:%d", distant.Addr, internal))
	}
}
