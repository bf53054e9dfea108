//go:build interop

package runbooks

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
)

func TestAStandbyThroughADrillAFailoverAndAFailback(t *testing.T) {
	r := newReader(t, 1)
	standby := fixture.Init(t, 1, fixture.With("balance.disk.limit.percent=100"))
	r.addresses = strings.NewReplacer("primary:9092", r.Bootstrap, "standby:9092", standby.Bootstrap)
	r.shell("barnabas profile save primary --command-config cluster/admin.properties")
	r.shell("barnabas profile save standby --command-config " + standby.Out + "/admin.properties")
	r.actions["drill"] = func() { standby.Produce("orders", "drill=1") }

	const page = "../operate/copies/standby.md"
	r.followPart(page, "", "## A drill")

	r.repeat(procedure{
		sampled: true,
		fault: func() {
			awaitProtection(standby.User)
			r.followPart(page, "## A drill", "## Fail over")
			r.write(r.User)
			awaitProtection(standby.User)

			r.Node(1).Kill()
			r.followPart("lost-region.md", "## With a standby", "## From the backup")
			r.write(standby.User)
			r.checkRecords(standby.User)
			r.Start(r.Node(1))
		},
		abandon: func() {
			r.followPart(page, "## Fail back", "Then stop the clients")
			r.Run("mirror delete --name standby")
			r.write(standby.User)
		},
		steps: func() { r.followPart(page, "## Fail back", "") },
		// Deleting the link appends a marker, which the next attempt sets aside.
		abandonWarnings: []string{"set-aside-files"},
	})
	awaitProtection(standby.User)
	standby.Succeeds("configs describe --topic orders", "preallocate=false")
}

// awaitProtection waits until a standby has a recovery point from after the call, and does not warn of a failover.
func awaitProtection(standby fixture.User) {
	called := time.Now()
	standby.Eventually(func() error {
		var status struct {
			Links []struct {
				Point struct{ Time time.Time } `json:"recovery_point"`
			}
		}
		output := standby.Output("mirror status --output json")
		err := json.Unmarshal([]byte(output), &status)
		if err != nil || len(status.Links) == 0 || !status.Links[0].Point.Time.After(called) {
			return fmt.Errorf("want a recovery point after %v in %s", called, output)
		}
		return nil
	})
	standby.AwaitGone("status", "mirror-failed-over")
}
