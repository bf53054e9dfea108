//go:build interop

package mirror

import (
	"fmt"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lacksBatch returns an error until compaction has removed the batch at an offset of partition 0.
func lacksBatch(c fixture.User, topic string, offset int64) error {
	log, err := fetchLog(c, topic, 0)
	for s := record.Split(log.batches); s.Next(); {
		if s.Batch().BaseOffset() == offset {
			return fmt.Errorf("%s still has a batch at offset %d", topic, offset)
		}
	}
	return err
}

// The age of the last record decides whether tombstones may have expired at the source. Here, the
// last offset that both clusters share has no record any more.
func TestAFailbackContinuesALogWhoseLastBatchWasCompacted(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, _ := single(t)
	primary.CreateTopic("t", 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	writeBatches(primary, "t", "kept=1")
	producer := primary.Client(kgo.TransactionalID("teller"))
	fixture.Check(t, producer.BeginTransaction())
	aborted := &kgo.Record{Topic: "t", Key: []byte("aborted"), Value: []byte("aborted=1")}
	fixture.Check(t, producer.ProduceSync(primary.Context(), aborted).FirstErr())
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "kept=1 aborted=1")
	standby.Succeeds("mirror failover --name t")

	// A new epoch aborts the transaction, and the cleaner keeps no empty batch for an old one.
	_, _, err := primary.Client(kgo.TransactionalID("teller")).ProducerID(primary.Context())
	fixture.Check(t, err)
	primary.Eventually(func() error { return lacksBatch(primary, "t", aborted.Offset) })
	writeBatches(standby, "t", "new=1", "new=2")
	standby.Eventually(func() error {
		writeBatches(standby, "t", "filler=1")
		return contains(valuesOf(standby, "t"), "kept=1 new=2")
	})

	primary.Succeeds("mirror follow --truncate --name back --topics t --source " + standby.Bootstrap)
	primary.Eventually(func() error { return contains(valuesOf(primary, "t"), "kept=1 new=2") })
}
