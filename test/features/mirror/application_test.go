//go:build interop

package mirror

import (
	"fmt"
	"testing"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
)

// slowLink is less than the bank writes, so the link falls behind by different amounts in each topic.
const slowLink = " --rate-limit 400"

// skipsNothing resumes the bank. Without a cut it may repeat work, and lose what had not arrived.
func skipsNothing(t *testing.T, b *bank.Bank, c *fixture.Cluster) {
	t.Helper()
	findings := c.StartBank(b).Finish()
	fixture.Check(t, findings.Only(bank.Skipped, bank.Hanging, bank.Stalled).Err())
}

func rounds() int {
	if load.Soak() {
		return 10
	}
	return 1
}

func TestAnApplicationSkipsNothing(t *testing.T) {
	t.Parallel()
	for round := range rounds() {
		t.Run(fmt.Sprint(round), func(t *testing.T) { drillFailoverAndFailback(t, round) })
	}
}

func drillFailoverAndFailback(t *testing.T, round int) {
	primary := fixture.Start(t, 1)
	standby := fixture.Start(t, 3, fixture.With("default.replication.factor=3", "min.insync.replicas=2"))
	b := bank.New(bank.Options{Replicas: 1})
	run := primary.StartBank(b)
	standby.Run("mirror create --without-cuts --name primary --topics bank-.* --source " + primary.Bootstrap)
	fixture.Check(t, run.Await(6))
	run.Stop()

	// The drill's results are set aside, so its commits must not count later.
	standby.Run("mirror failover --name primary")
	run = standby.StartBank(b)
	fixture.Check(t, run.Await(3))
	run.Stop()
	standby.Run("mirror follow --name primary --truncate")
	run = primary.StartBank(b)
	standby.AwaitGone("mirror status", "Problems")
	fixture.Check(t, run.Await(4))

	standby.Run("mirror update --name primary" + slowLink)
	killed := standby.Nodes[round%len(standby.Nodes)]
	killed.Kill()
	fixture.Check(t, run.Await(8))
	standby.Start(killed)
	fixture.Check(t, run.Await(12))
	primary.Node(1).Kill()
	run.Stop()
	standby.Run("mirror failover --name primary --timeout 2m")
	skipsNothing(t, b, standby)

	primary.Start(primary.Nodes...)
	primary.Run("mirror follow --without-cuts --name standby --truncate --topics bank-.* --source " + standby.Bootstrap)
	// The bank's members stay in their groups for a session timeout, which a promotion would wait for.
	primary.Run("mirror failover --name standby")
	skipsNothing(t, b, primary)
}

// isExact resumes the bank after a failover to a cut, which may only lose the newest transfers.
func isExact(t *testing.T, b *bank.Bank, c *fixture.Cluster) {
	t.Helper()
	fixture.Check(t, c.StartBank(b).Finish().Without(bank.Lost).Err())
}

func TestAnApplicationStaysExactOnAConsistentLink(t *testing.T) {
	t.Parallel()
	for round := range rounds() {
		t.Run(fmt.Sprint(round), func(t *testing.T) { exactDrillFailoverAndFailback(t, round) })
	}
}

func exactDrillFailoverAndFailback(t *testing.T, round int) {
	const (
		hasPoint = "The recovery point is"
		failover = "mirror failover --timeout 2m --max-age 1h --name "
		wentBack = "The failover went back to the cut of"
	)
	properties := fixture.With("default.replication.factor=3", "min.insync.replicas=2", "mirror.cut.interval.ms=500",
		"log.cleaner.backoff.ms=500")
	primary := fixture.Start(t, 3, properties)
	standby := fixture.Start(t, 3, properties)
	b := bank.New(bank.Options{})
	run := primary.StartBank(b)
	fixture.Check(t, run.Await(2))
	standby.Run("mirror create --consistent --name primary --topics bank-.* --source " + primary.Bootstrap)
	standby.Await("mirror status", hasPoint)

	fixture.Contains(t, standby.Run(failover+"primary"), wentBack)
	run.Stop()
	isExact(t, b, standby)
	standby.Run("mirror follow --name primary --truncate")
	run = primary.StartBank(b)
	standby.Await("mirror status", hasPoint)

	standby.Run("mirror update --name primary" + slowLink)
	inPrimary := primary.Nodes[round%3]
	inStandby := standby.Nodes[round/3%3]
	inPrimary.Kill()
	fixture.Check(t, run.Await(4))
	primary.Start(inPrimary)
	fixture.Check(t, run.Await(4))
	for _, n := range primary.Nodes {
		n.Kill()
	}
	run.Stop()
	inStandby.Kill()
	fixture.Contains(t, standby.Run(failover+"primary"), wentBack)
	standby.Start(inStandby)
	isExact(t, b, standby)

	primary.Start(primary.Nodes...)
	run = standby.StartBank(b)
	primary.Await("mirror follow --consistent --name standby --truncate --topics bank-.* --source "+standby.Bootstrap,
		"Link standby from") // the command changes nothing while a partition has no leader
	primary.Await("mirror status", hasPoint)
	fixture.Contains(t, primary.Run(failover+"standby"), wentBack)
	run.Stop()
	isExact(t, b, primary)
}
