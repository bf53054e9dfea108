//go:build interop

package power

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/testseed"
)

func TestByDefaultAPowerLossOfAllNodesLosesNothingAndReportsNoLoss(t *testing.T) {
	const topic, partitions = "orders", 12
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.New(t), 0))
			c := fixture.Start(t, nodes, fixture.OnDisks(diskMegabytes), shortSessions)
			c.Run(fmt.Sprint("topics create ", topic, " --partitions ", partitions))
			records := load.Start(t, topic, partitions, c.Seeds())

			outages := []func(...*fixture.Node){c.LosePower}
			for range rounds() {
				outages = append(outages, func(nodes ...*fixture.Node) { c.LosePowerUnevenly(rng, nodes...) })
			}
			for i, strike := range outages {
				records.More(300)
				offset := int64(i + 1)
				c.Commit("billing", topic, 0, offset)
				strike(c.Nodes...)
				c.Start(c.Nodes...)
				c.AwaitCommitted("billing", topic, offset)
			}

			records.More(100)
			records.Finish()
			fixture.Contains(t, c.Run("acknowledge-loss --all-topics"), "nothing to acknowledge")
		})
	}
}
