package peer

import (
	"testing"
	"time"
)

func TestARouteAddsIdentityAndKeepsTheCallersOptions(t *testing.T) {
	route := Route{Cluster: Cluster{ID: "ours"}, Dialer: &Plaintext{}}
	o := route.To(2, Options{Address: FixedAddress("own:1"), Timeout: time.Minute}).o
	if o.Cluster.ID != "ours" || o.Broker != 2 || o.Dialer != route.Dialer {
		t.Errorf("the route's options are missing: %+v", o)
	}
	if address, ok := o.Address(); !ok || address != "own:1" || o.Timeout != time.Minute {
		t.Errorf("the caller's options have changed: address %q, %+v", address, o)
	}
}

func TestARouteLooksUpTheAddressForEachAttempt(t *testing.T) {
	addresses := map[int32]string{1: "other:1"}
	route := Route{Address: func(broker int32) (string, bool) {
		address, ok := addresses[broker]
		return address, ok
	}}
	conn := route.To(2, Options{})
	if address, ok := conn.o.Address(); ok {
		t.Errorf("an unregistered broker is at %q", address)
	}
	addresses[2] = "new:1"
	if address, ok := conn.o.Address(); !ok || address != "new:1" {
		t.Errorf("after its registration: %q, %t", address, ok)
	}
}
