//go:build interop

package mirror

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/command"
	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
)

func TestADefaultLinkThatLagsKeepsTransactionsWhole(t *testing.T) {
	t.Parallel()
	failOverAtRandom(t)
}

// failOverAtRandom kills the primary of a default link at a random point of the bank's work, and resumes that at the standby.
func failOverAtRandom(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))

	primary, standby := fixture.Start(t, 1), fixture.Start(t, 1)
	b := bank.New(bank.Options{Replicas: 1})
	run := primary.StartBank(b)
	fixture.Check(t, run.Await(2))
	standby.Run("mirror create --name primary --topics bank-.* --source " + primary.Bootstrap)
	standby.Await("mirror status", "The recovery point is")

	// The bank writes more than the lower limits, so the link falls behind by different amounts in each topic.
	standby.Run(fmt.Sprint("mirror update --name primary --rate-limit ", 400<<random.IntN(8)))
	fixture.Check(t, run.Await(1+random.IntN(12)))
	primary.Node(1).Kill()
	run.Stop()
	if random.IntN(4) == 0 { // the standby then knows the source only from the stored point
		standby.Node(1).Kill()
		standby.Start(standby.Node(1))
	}

	standby.Await("mirror status", "If the source is lost", "later records are set aside (", "--latest keeps them")
	standby.Await("mirror failover --name primary --dry-run", "s old) set aside (", "at present)")
	fixture.Contains(t, standby.Run("mirror failover --name primary --timeout 2m"), "The failover went back to the cut of")
	isExact(t, b, standby)
}

//tier:release runs a cluster for a rarer case
func TestDefaultLinksInAChainCopyGroupOffsets(t *testing.T) {
	t.Parallel()
	first, _ := single(t)
	second, _ := single(t)
	third, _ := single(t)
	first.CreateTopic("t", 1)
	writeBatches(first, "t", "a", "b")
	commit(first, "g", "t", 1)

	// The last link finds no mirrored topic at its source yet, so it learns of the chain only later.
	const inChain = "the source is itself still mirroring"
	fixture.Lacks(t, createLink(third, "t", second), inChain)
	createLink(second, "t", first)
	third.AwaitCommitted("g", "t", 1)
	third.Await("mirror status", inChain)
	third.Succeeds("mirror create --name again --topics t --source "+second.Bootstrap, inChain)
	third.Succeeds("mirror failover --name t", "went back to no cut", inChain)
	awaitValues(third, "t", "a b")

	// A source that still responds takes one more cut, so this sets nothing aside.
	writeBatches(first, "t", "c")
	awaitValues(second, "t", "a b c")
	second.Succeeds("mirror failover --name t")
	awaitValues(second, "t", "a b c")
}

func TestADefaultLinkWithoutAPointFailsOverWithItsSafeOffsets(t *testing.T) {
	t.Parallel()
	primary, _ := single(t, "mirror.cut.interval.ms=3600000") // its only cut is older than the link
	standby, _ := single(t)
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a", "b")
	commit(primary, "g", "t", 1)
	primary.Eventually(func() error {
		var taken plan.SourceCut
		err := command.CallController(primary.Context(), primary.SharedAdmin().Raw, "mirror.cut", "", &taken)
		return errors.Join(err, expect("the source has a cut", taken.ID != "", true))
	})
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a b")

	standby.Succeeds("mirror failover --name t", "went back to no cut: the link has not copied a whole cut yet")
	awaitValues(standby, "t", "a b")
	standby.AwaitCommitted("g", "t", 1)
}

//tier:release runs a cluster for a rarer case
func TestALinkWhoseUserMayNotAskForCutsWorksWithoutThem(t *testing.T) {
	t.Parallel()
	from, login := loginSource(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	from.Succeeds("acls --add --allow-principal User:link --operation Read --operation DescribeConfigs --topic t")
	from.Succeeds("acls --add --allow-principal User:link --operation Describe --group *")
	commit(from, "g", "t", 1)

	to, _ := single(t)
	to.Succeeds("mirror create --name t --topics t --without-acls"+login, "lacks Describe on the source cluster", "part of a transaction")
	to.AwaitCommitted("g", "t", 1)
	promoteLink(to, "t")
	awaitValues(to, "t", "a")
}
