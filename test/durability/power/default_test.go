//go:build interop

package power

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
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
			records.More(100)
			c.Commit("billing", topic, 0, 0)
			awaitListedLogs(t, c)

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

// awaitListedLogs waits until each node has recorded that all its logs fsync every record. Until
// then a log is new, and a power loss is reported although it takes nothing.
func awaitListedLogs(t *testing.T, c *fixture.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		real.Until(t, time.Minute, fmt.Sprintf("node %d lists all its logs as fsynced", n.ID), func() bool {
			logs, _ := filepath.Glob(filepath.Join(n.Dir, "*-[0-9]*"))
			listed, _ := os.ReadFile(filepath.Join(n.Dir, ".barnabas_synced_logs"))
			return !slices.ContainsFunc(logs, func(dir string) bool {
				tp, isLog := layout.ParsePartitionDir(filepath.Base(dir))
				return isLog && !strings.Contains(string(listed), fmt.Sprintf("\n%s %d 0\n", tp.Topic, tp.Partition))
			})
		})
	}
}
