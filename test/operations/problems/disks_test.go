//go:build interop && release

package problems

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestEqualDisksThatFillTogetherAreOneCause(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.OnDisks(96), fixture.With("default.replication.factor=3", "min.insync.replicas=2",
		"balance.auto.enable=true", "log.index.size.max.bytes=4096", "log.retention.check.interval.ms=3600000", "log.initial.task.delay.ms=0"))
	c.Run("topics create --topic clicks --partitions 3 --config segment.bytes=4194304")
	producer := c.Client()
	for i := range int32(192) { // the client retries those that do not fit until it is closed
		producer.Produce(t.Context(), &kgo.Record{Topic: "clicks", Partition: i % 3, Value: make([]byte, 512<<10)}, nil)
	}
	output := c.Await("status", "What to do: disk-full (node 1, node 2, node 3)")
	t.Log(output)
	if strings.Count(output, "Runbook:") != 1 {
		t.Errorf("there are several remedies:\n%s", output)
	}
	producer.Close()
	c.Run("configs alter --topic clicks --add-config retention.bytes=1")
	c.Run("status --wait=50s") // less than file.delete.delay.ms
}
