//go:build interop

package runbooks

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

func TestAStandbyThroughADrillAFailoverAndAFailback(t *testing.T) {
	r := newReader(t, 1)
	standby := fixture.Init(t, 1, fixture.With("balance.disk.limit.percent=100"))
	r.addresses = strings.NewReplacer("primary:9092", r.Bootstrap, "standby:9092", standby.Bootstrap)
	r.shell("barnabas profile save primary --command-config cluster/admin.properties")
	r.shell("barnabas profile save standby --command-config " + standby.Out + "/admin.properties")
	r.actions["drill"] = func() { standby.Produce("orders", "drill=1") }
	r.actions["outage"] = func() {
		standby.Await("mirror status", "(the cut of")
		r.Node(1).Kill()
	}
	r.follow("../operate/copies/standby.md")
	checkOrders(t, r.User)
	standby.Await("mirror status", "(the cut of")
}
