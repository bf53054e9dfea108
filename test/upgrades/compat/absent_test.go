//go:build interop

package compat

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestABrokerThatIsDownGetsReplicasOnceTheLiveOnesAreUpgraded(t *testing.T) {
	t.Parallel()
	c := fixture.New(t, 3, fixture.With(real.PatientPeers))
	fixture.OfRelease(real.Release0_5)(t, c.Node(2))
	fixture.OfRelease(real.Release0_5)(t, c.Node(3))
	c.Start(c.Nodes...)
	u := c.At(c.Node(1).Addr)
	u.AwaitLiveBrokers(3)
	u.Run("topics create --topic before --replication-factor 3")
	c.Node(3).Stop()
	u.AwaitLiveBrokers(2)
	const create = "topics create --topic orders --replication-factor 3"
	u.Fails(create, "available brokers: 2")

	c.Node(2).Kill() // a shutdown would wait, since it ends the majority
	c.Node(2).Binary = ""
	c.Start(c.Node(2))
	u.Await(create, "Created topic")
	u.Produce("orders", "a=1")
	c.Start(c.Node(3)) // still the earlier release
	u.AwaitGone("topics describe --under-replicated-partitions", "orders")
	fixture.Equal(t, u.Read("orders", 0), "0:a=1")
}
