//go:build interop

package compat

import (
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestADrillOnAReleasedStandbyPrintsItsSteps(t *testing.T) {
	primary := fixture.Start(t, 1)
	standby := fixture.Start(t, 1, fixture.OfRelease(real.Release0_5))
	primary.CreateTopic("orders", 1)
	primary.Produce("orders", "a=1")
	standby.Run("mirror create --name primary --topics orders --source " + primary.Bootstrap)
	standby.Await("get-offsets --topic orders", "orders:0:1")
	standby.Await("mirror status", "the link sees none with offsets")

	standby.Succeeds("mirror failover --name primary --yes", "The link saw no group with offsets")
	drill := standby.Client(kgo.TransactionalID("drill"), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(t, drill.BeginTransaction())
	standby.Send(drill, "orders", 0, "b=2")
	standby.Succeeds("mirror follow --name primary --truncate --yes", "Remove the local state", "still open in this cluster: drill.")
}
