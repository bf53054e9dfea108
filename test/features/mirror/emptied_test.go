//go:build interop

package mirror

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

// A drill writes to the topic and empties it. One follower is down when the link truncates the log and uses
// those offsets again.
func TestAFollowerThatMissesTheEndOfADrillKeepsTheNewRecords(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, nodes := three(t, "auto.leader.rebalance.enable=false")
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a")
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a")

	standby.Succeeds("mirror failover --name t")
	writeBatches(standby, "t", strings.Repeat("drill ", 50), strings.Repeat("drill ", 10))
	topics, err := standby.SharedAdmin().ListTopics(standby.Context(), "t")
	fixture.Check(t, err)
	replicas := topics["t"].Partitions[0].Replicas
	standby.AwaitISR("t", replicas[0], 3)
	fixture.Check(t, trim(standby, "t", -1))

	absent := nodes.Node(int(replicas[1]))
	absent.Stop()
	var values []string
	for i := range 50 {
		values = append(values, fmt.Sprint("new", i))
	}
	writeBatches(primary, "t", strings.Join(values, " "))
	standby.Succeeds("mirror follow --name t --truncate")
	standby.Eventually(func() error { return contains(valuesOf(standby, "t"), strings.Join(values, " ")) })

	nodes.Start(absent)
	nodes.Node(int(replicas[0])).Stop()
	standby.Via(absent).AwaitISR("t", replicas[1], 2)
	standby.Eventually(func() error { return contains(valuesOf(standby, "t"), strings.Join(values, " ")) })
}
