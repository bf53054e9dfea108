//go:build interop

package tools

import (
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestConsumeReportsRecordsWithoutATimestamp(t *testing.T) {
	t.Parallel()
	const warning = "have no timestamp"
	c := fixture.Single(t)
	c.CreateTopic("t", 4)
	old := c.Client(kgo.MaxVersions(kversion.V0_9_0()), kgo.DisableIdempotentWrite())
	current := c.Client()
	for partition, producers := range [][]*kgo.Client{{old, old}, {current, old}, {old, current}, {current}} {
		for _, k := range producers {
			c.Send(k, "t", int32(partition), "k=v")
		}
	}

	for _, partition := range []string{"0", "1", "2"} {
		c.Succeeds("consume t --since 1h -p "+partition, warning, "of partition "+partition, "left out", "LogAppendTime")
	}
	for _, options := range []string{"--until 1h", "--last 2"} {
		c.Succeeds("consume t "+options, warning, "count as the oldest")
	}
	for _, options := range []string{"-p 3 --since 1h", "-p 3 --since now", "-p 0 --last 1"} {
		fixture.Lacks(t, c.Succeeds("consume t "+options), warning)
	}
	fixture.Lacks(t, c.Succeeds("consume t -v", "NO_TIMESTAMP"), "1969-", warning)
}
