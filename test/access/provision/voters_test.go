//go:build interop

package provision

import (
	"testing"

	"barnabas/test/support/fixture"
)

// The steps are those of "Remove a voter" in docs/operate/scaling/README.md.
//
//problem:causes quorum-two-voters needs a change of the voters
//tier:release runs a cluster for a rarer case
func TestABrokerTakesThePlaceOfAVoter(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 4, quick)
	admin := c.At(c.Node(1).Addr)
	admin.Exits(2, "decommission --broker 3 --execute --disk-limit 100", "it is a voter", "--promote")

	restart := func() {
		c.Node(4).Stop()
		c.Copy("server.properties", c.Node(4))
		c.Launch(c.Node(4))
	}
	promote := func() {
		fixture.Contains(t, c.Init("--promote", c.Address(4, fixture.ClientPort)), "add-controller --controller-id 4")
		restart()
		admin.Await("metadata-quorum add-controller --controller-id 4", "Added controller 4")
		c.Node(4).AwaitInSync(t)
	}

	t.Log("a promotion can be undone, and repeated")
	promote()
	fixture.Contains(t, c.Init("--demote", c.Address(4, fixture.ClientPort)), "remove-controller --controller-id 4")
	admin.Await("metadata-quorum remove-controller --controller-id 4", "Removed")
	restart()
	c.Node(4).AwaitInSync(t)
	promote()

	fixture.Lacks(t, admin.Await("metadata-quorum remove-controller --controller-id 3", "Removed"), "two voters")
	admin.Await("decommission --broker 3 --execute", "It is safe to turn off")
	c.Node(3).Stop()
	fixture.Contains(t, c.Init("--remove", c.Address(3, fixture.ClientPort)), "Node 3 was a voter")
	fixture.Lacks(t, admin.Await("status", "voters [1 2 4]"), "two voters", "controller-port-open")

	c.Node(2).Stop()
	admin.Await("topics create --topic after --replication-factor 2", "Created")

	admin.Await("metadata-quorum remove-controller --controller-id 2", "this leaves two voters")
	admin.Await("status --output json", "quorum-two-voters")
}
