//go:build interop

package power

import (
	"fmt"
	"testing"
	"time"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	diskMegabytes        = 512
	unsyncedTransactions = "log.flush.transactions=false"
)

func rounds() int {
	if load.Soak() {
		return 20
	}
	return 1
}

func threeNodes(t *testing.T, properties ...string) *fixture.Cluster {
	t.Helper()
	return fixture.Start(t, 3, fixture.OnDisks(diskMegabytes), fixture.WithRegistry(),
		fixture.With("min.insync.replicas=2"), fixture.With(properties...))
}

// outage cuts the power of some nodes while the application runs, and returns when it works again.
func outage(t *testing.T, c *fixture.Cluster, run *bank.Run, nodes ...*fixture.Node) {
	t.Helper()
	c.LosePower(nodes...)
	run.Release()
	c.Start(nodes...)
	fixture.Check(t, run.Await(2))
	for _, n := range c.Nodes {
		n.AwaitInSync(t)
	}
}

// fsyncEntriesAlone makes everything durable, and from then on only the tellers' entries. They
// then outlive the coordinator's record of their transaction.
func fsyncEntriesAlone(c *fixture.Cluster, b *bank.Bank) {
	c.Run("configs --alter --entity-type topics --add-config flush.messages=1 --entity-name " + b.Topic(bank.Entries))
	for _, n := range c.Nodes {
		n.Disk.Sync()
	}
}

// survives checks what holds even after all replicas have lost records.
func survives(t *testing.T, findings bank.Findings) {
	t.Helper()
	fixture.Check(t, findings.Only(bank.Hanging, bank.Stalled, bank.Uncommitted).Err())
}

func TestWithFsyncTheApplicationIsExactThroughAnyPowerLoss(t *testing.T) {
	c := threeNodes(t)
	run := c.StartBank(bank.New(bank.Options{}))
	fixture.Check(t, run.Await(2))
	for round := range rounds() {
		outage(t, c, run, c.Nodes[round%3])
		if round%2 == 0 { // in the other rounds, the transactions are at any point
			fixture.Check(t, run.Hold())
		}
		outage(t, c, run, c.Nodes...)
	}
	fixture.Check(t, run.Finish().Err())
}

func TestWithoutFsyncOnlyAPowerLossOfAllNodesLosesAnything(t *testing.T) {
	c := threeNodes(t, real.NoFsync, unsyncedTransactions)
	b := bank.New(bank.Options{})
	run := c.StartBank(b)
	fixture.Check(t, run.Await(2))
	for round := range rounds() {
		if round%2 == 0 {
			fixture.Check(t, run.Hold())
		}
		outage(t, c, run, c.Nodes[round%3])
	}
	fixture.Check(t, run.Finish().Err())
	fixture.Lacks(t, c.Output("status"), "may have lost acknowledged records")

	for round := range rounds() {
		fsyncEntriesAlone(c, b)
		run = c.StartBank(b)
		fixture.Check(t, run.Await(2))
		if round%2 == 0 {
			fixture.Check(t, run.Hold())
		}
		outage(t, c, run, c.Nodes...)
		survives(t, run.Finish())
		c.Await("status", b.Topic(bank.Transfers)+" may have lost acknowledged records")
		c.Run("acknowledge-loss --all-topics")
	}
}

// The application restarts too, and finds a coordinator that has forgotten its open transaction.
// Under protocol 2 the partition has a later epoch than the coordinator, and would fence its marker.
// Under protocol 1 the next commit would cover the forgotten records.
func TestATransactionThatItsCoordinatorForgotIsAborted(t *testing.T) {
	for _, protocol := range []int{1, 2} {
		t.Run(fmt.Sprint("protocol ", protocol), func(t *testing.T) {
			c := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.With(real.NoFsync, unsyncedTransactions))
			b := bank.New(bank.Options{Replicas: 1, Protocol: protocol, NoQueue: true})
			run := c.StartBank(b)
			fixture.Check(t, run.Await(1))
			run.Pause()
			admin := c.Admin()
			real.Until(t, time.Minute, "both tellers are between two transactions", func() bool {
				idle, err := admin.ListTransactions(t.Context(), nil, []string{"CompleteCommit"})
				return err == nil && len(idle) == 2
			})
			fsyncEntriesAlone(c, b)
			run.Resume()
			if protocol == 2 {
				fixture.Check(t, run.Await(3))
			}
			fixture.Check(t, run.Hold())
			c.LosePower(c.Nodes...)
			run.Stop()

			c.Start(c.Nodes...)
			survives(t, c.StartBank(b).Finish())
			c.Await("status", "may have lost acknowledged records")
		})
	}
}
