//go:build interop

package balance

import (
	"fmt"
	"slices"
	"testing"

	"barnabas/internal/operation/inspect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

//tier:release waits for throttled moves
func TestOverlappingCommandsChangeOnlyWhatTheyName(t *testing.T) {
	t.Parallel()
	first, second := t.TempDir(), t.TempDir()
	c := newCluster(t, 2, real.PatientPeers)
	addBroker(c, 3, real.PatientPeers, "log.dirs="+first+","+second)
	fillTopic(c, "on2", 1, []int32{2}, 500_000, nil)
	fillTopic(c, "on3", 1, []int32{3}, 500_000, nil)
	cordon(c, 3, first)

	run := real.Start(t, "decommission", c.Command("decommission --broker 2,3 --execute --throttle 1"))
	untilStatus(c, "two moves", func(s *inspect.ClusterStatus) bool { return len(s.Moves) == 2 })
	run.Kill()
	c.Succeeds("decommission --broker 33 --cancel", "Broker 33 was not being removed", "Brokers [2 3] are still being removed", "throttle stays at 1 ")
	c.Succeeds("decommission --broker 3 --cancel", "The other moves continue", "Broker 3 keeps its earlier cordon of "+first+".")
	untilStatus(c, "only the removal of broker 2", func(s *inspect.ClusterStatus) bool {
		return len(s.Moves) == 1 && s.Moves[0].Topic == "on2" && broker(s, 2).State == "cordoned"
	})

	// Undoing a change of the replication factor does not wait for its copy.
	run = real.Start(t, "raise", c.Command("topics alter --topic on3 --replication-factor 2"))
	untilStatus(c, "the copy of on3", func(s *inspect.ClusterStatus) bool { return len(s.Moves) == 2 })
	run.Kill()
	c.Succeeds("topics alter --topic on3 --replication-factor 1", "2 moves already in progress")

	const create = "topics create --topic orders --replication-factor 2"
	c.Await(create, "Created")
	load.UntilInSync(t, c.SharedAdmin(), "orders", 1, 2)
	c.Succeeds("topics alter --topic orders --replication-factor 1", "1 of 1 moves finished.")
	c.Run("topics delete --topic orders")
	c.Await(create, "Created")

	c.Succeeds("decommission --broker 2 --execute --throttle 100000000", "It is safe to turn off")
	c.Succeeds("topics describe --topic orders", "ReplicationFactor: 2")
	c.Succeeds("topics describe --topic on3", "Replicas: 3")
	fixture.Lacks(t, c.Run("configs describe --broker 3"), "balance.owned")
	untilThrottles(c, "", "on2", "on3")
}

//tier:release waits for the balancer's rounds
func TestTheAutomaticModeSpreadsAFailoverAndUndoesIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, real.PatientPeers, "balance.auto.enable=true", "balance.auto.grace.ms=1000")
	untilLeading := func(want ...int) {
		t.Helper()
		untilStatus(c, fmt.Sprint("leaders ", want), func(s *inspect.ClusterStatus) bool {
			return slices.Equal([]int{broker(s, 1).Leaders, broker(s, 2).Leaders, broker(s, 3).Leaders}, want)
		})
	}

	c.Succeeds("topics create --topic t --replica-assignment 1:2:3,1:2:3,2:3:1,2:3:1,3:1:2,3:1:2", "automatic balancing is on")
	c.Await("topics describe --topic t", "Replicas: 1,3,2", "Replicas: 2,1,3", "Replicas: 3,2,1")
	c.Node(3).Stop()
	untilLeading(3, 3, 0)
	c.Node(3).Restart(t)
	untilLeading(2, 2, 2)
}
