//go:build interop

package tier

import (
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestASegmentIsUploadedOnceItIsClosedAndStable(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"remote.log.manager.task.interval.ms=3600000", "transaction.state.log.num.partitions=1")
	c.CreateTopic("t", 1, "remote.storage.enable=true", "segment.bytes=100")
	const lastTiered = "get-offsets --time latest-tiered --topic t"

	// Each batch gets a segment.
	c.Produce("t", "a=1")
	c.Produce("t", "b=2")
	c.Await(lastTiered, "t:0:0")

	k := c.Client(kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(t, k.BeginTransaction())
	c.Send(k, "t", 0, "c=open")
	c.Produce("t", "d=4")
	c.Await(lastTiered, "t:0:1")

	fixture.Check(t, k.EndTransaction(c.Context(), kgo.TryCommit))
	c.Await(lastTiered, "t:0:3")
}
