//go:build interop

package compat

import (
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// upgradeByAFullStop stops the nodes that run, and then starts all nodes as this tree.
func upgradeByAFullStop(c *fixture.Cluster, running ...*fixture.Node) {
	for _, n := range running {
		n.Signal(syscall.SIGTERM) // all at once, or a node would wait for a controller that has lost its quorum
	}
	for _, n := range running {
		n.Wait(time.Minute)
	}

	for _, n := range c.Nodes {
		n.Binary = ""
	}
	c.Start(c.Nodes...)
}

//problem:causes release-too-old needs brokers of an earlier release
//tier:release needs earlier releases, whose quorums CI opens from archives
func TestAnOldClusterIsToldToStopAndOpensWholeAfterwards(t *testing.T) {
	commits := real.Releases[slices.Index(real.Releases, real.Release0_3):slices.Index(real.Releases, real.PreviousRelease)]
	for _, commit := range commits {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			c := fixture.Start(t, 3, fixture.OfRelease(commit), fixture.With(real.PatientPeers))
			c.AwaitLiveBrokers(3)
			c.CreateTopicOn("orders", []int32{1, 2, 3})
			c.Produce("orders", "a=1", "b=2")
			c.Commit("readers", "orders", 0, 1)

			advice := []string{"run a release before 0.13.0", "Upgrade every node to 0.13.0 first", "Or stop every node"}
			c.Exits(2, "status", advice...) // which the chart's hook runs
			c.Exits(2, "status --output json", "release-too-old", "brokers [1 2 3]")
			output, err := checkCluster(t, c.Node(1))
			if err == nil {
				t.Errorf("check-config --cluster succeeded, want it to fail:\n%s", output)
			}
			fixture.Contains(t, output, advice...)

			upgradeByAFullStop(c, c.Nodes...)
			fixture.Equal(t, c.Read("orders", 0), "0:a=1", "1:b=2")
			c.AwaitCommitted("readers", "orders", 1)
			c.Run("status --wait")
			c.Eventually(func() error {
				if output, err := checkCluster(t, c.Node(1)); err != nil {
					return fmt.Errorf("check-config --cluster: %w\n%s", err, output)
				}
				return nil
			})
		})
	}
}

func checkCluster(t *testing.T, n *fixture.Node) (string, error) {
	output, err := exec.Command(real.Binary(t), "check-config", "--cluster", n.File(t)).CombinedOutput()
	return string(output), err
}
