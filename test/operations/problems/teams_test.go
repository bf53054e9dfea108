//go:build interop

package problems

import (
	"crypto/rand"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//problem:causes team-over-limit it has four causes, which follow each other
func TestATeamBeyondALimitIsReportedWithItsContact(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 2, fixture.With(roomyDisk, real.PatientPeers))
	const status, code = "status --output json", "team-over-limit"
	setLimit := func(pair string) { c.Run("configs set --broker-defaults team.shop." + pair) }
	c.Run("configs set --broker-defaults team.shop.prefixes=shop. team.shop.contact=shop-oncall")
	c.Run("topics create shop.a --partitions 2 --replication-factor 2 --config retention.bytes=0 --config segment.bytes=1048576")
	c.Run("topics create shop.state --partitions 1 --replication-factor 2 --config cleanup.policy=compact")

	setLimit("max.total.partitions=2")
	c.Await(status, code, "team shop has 3 partitions of 2 (max.total.partitions)", "shop-oncall")
	setLimit("max.total.partitions=3")
	setLimit("max.partitions=1")
	c.Await(status, code, "topic shop.a is beyond the limits of team shop: it may have at most 1 partition, not 2", "shop-oncall")
	setLimit("max.partitions=2")
	setLimit("max.total.bytes=3MiB")
	c.Await(status, code, "team shop reserves 4.0 MiB of 3.0 MiB (max.total.bytes)")

	// A team that is exactly at its limits has no problem.
	setLimit("max.total.bytes=4MiB")
	c.AwaitGone(status, code)

	// The compacted topic reserves nothing. Its records exceed the limit only on both brokers together.
	producer := c.Client()
	for range 5 {
		record := &kgo.Record{Topic: "shop.state", Key: []byte(rand.Text()), Value: make([]byte, 500<<10)}
		_, _ = rand.Read(record.Value) // it never fails
		c.SendRecords(producer, record)
	}
	c.Await(status, code, "team shop stores 4.9 MiB of 4.0 MiB (max.total.bytes)")
	c.Run("topics delete shop.state")
	c.AwaitGone(status, code)
}
