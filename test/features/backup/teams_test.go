//go:build interop

package backup

import (
	"testing"

	"barnabas/test/support/fixture"
)

//tier:release runs a cluster for a rarer case
func TestTeamsSurviveARestoreOntoFewerBrokers(t *testing.T) {
	old, b, root := single(t)
	old.CreateTopic("shop.old", 3) // beyond the limits that follow
	old.Produce("shop.old", "a=1")
	old.Run("configs set --broker-defaults team.shop.prefixes=shop. team.shop.contact=shop-oncall team.shop.min.replicas=3 " +
		"team.shop.max.partitions=2 team.shop.max.total.partitions=5 team.shop.max.retention.ms=30d")
	takeSnapshot(old.User)
	b.Kill()

	c := fixture.Single(t, small()...)
	report := c.Run("restore --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root))
	fixture.Contains(t, report, "min.replicas=1, because this cluster has no more brokers: shop")
	c.Run("restore resume-retention")
	fixture.Equal(t, c.Read("shop.old", 0), "0:a=1")

	fixture.Contains(t, c.Run("configs describe --broker-defaults"), "team.shop.contact=shop-oncall", "team.shop.min.replicas=1")
	c.Run("topics create shop.new --partitions 2")
	c.Fails("topics create shop.more --partitions 1", "the team has 0 of 5 left for it (max.total.partitions)")
}
