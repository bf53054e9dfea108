//go:build interop

package runbooks

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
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
	standby.Succeeds("mirror status --output json", `"standby":true`) // or it would not report the users that only it has
	allowed := warnings(standby.User)

	r.repeat(procedure{
		sampled: true,
		fault: func() {
			awaitProtection(standby.User)
			r.followPart(page, "## A drill", "## Fail back")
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
	})
	awaitProtection(standby.User)
	standby.Succeeds("configs describe --topic orders", "preallocate=false")

	// Only these files have the drills' own records.
	standby.Await("status", "set-aside-files")
	r.shell("grep -l drill " + standby.Node(1).Dir + "/set-aside.* | xargs rm")
	awaitNoNewWarning(standby.User, allowed)
}

//tier:release follows a whole page of the manual
func TestADrillThatWritesNothingLeavesNoWarning(t *testing.T) {
	t.Parallel()
	primary := fixture.Single(t)
	standby := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(real.PatientPeers, "balance.disk.limit.percent=100"))
	setCutInterval := func(ms int) {
		primary.Run(fmt.Sprint("configs alter --broker-defaults --add-config mirror.cut.interval.ms=", ms))
	}

	standby.Produce("own", "a=1") // a cluster that has issued a producer id ends each link with a marker
	primary.Produce("orders", "a=1")
	setCutInterval(500)
	standby.Run("mirror create --name primary --topics orders --consistent --replication-factor 2 --source " + primary.Bootstrap)
	awaitProtection(standby.User)
	allowed := warnings(standby.User)

	// A busy primary always has records after its last cut.
	setCutInterval(3600000)
	primary.Produce("orders", "b=2")
	standby.Await("get-offsets --topic orders", "orders:0:2")
	standby.Run("mirror failover --name primary")
	setCutInterval(500)
	standby.Run("mirror follow --name primary --truncate")
	awaitProtection(standby.User)

	awaitNoNewWarning(standby.User, allowed)
	fixture.Equal(t, standby.Read("orders", 0), "0:a=1", "1:b=2")

	// A follower that truncates before it has read the link's new state still logs this error.
	if load.EveryVariant() {
		for _, n := range standby.Nodes {
			fixture.Lacks(t, n.Output(), "committed records set aside")
		}
	}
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
