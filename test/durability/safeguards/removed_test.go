//go:build interop

package safeguards

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/manifest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestARemovedPartitionDirectoryIsRestored(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "log.scrub.interval.ms=100")
	fill(c, "orders", []int32{2, 1})
	want := logBytes(c, 1, "orders")
	b := c.Node(2)
	b.Stop() // so that no checkpoint is due, which would take the log directory offline
	b.Restart(t)
	load.UntilInSync(t, c.SharedAdmin(), "orders", 1, 2)
	fixture.Check(t, os.Rename(filepath.Join(b.Dir, "orders-0"), filepath.Join(t.TempDir(), "moved")))
	untilLogIs(c, want, "orders", 2)
	c.SendRecords(c.Client(kgo.DefaultProduceTopic("orders")), kgo.StringRecord("later"))
	untilLogIs(c, logBytes(c, 1, "orders"), "orders", 2)
	b.Stop()
	b.Restart(t)
	load.UntilInSync(t, c.SharedAdmin(), "orders", 1, 2)
	if out := b.Output(); strings.Contains(out, "recovering log") || strings.Contains(out, "missing or corrupt") {
		t.Error("the restored directory was incomplete")
	}
}

func TestAConsumerFindsASegmentThatWasShortenedWhileInUse(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "log.scrub.bytes.per.second=0")
	for topic, size := range map[string]int{"copied": 100, "sendfile": 100_000} {
		c.CreateTopicOn(topic, []int32{2, 1})
		client := c.Client(kgo.DefaultProduceTopic(topic))
		c.SendRecords(client, kgo.SliceRecord(make([]byte, size)))
		c.SendRecords(client, kgo.SliceRecord(make([]byte, size)))
		fixture.Check(t, os.Truncate(segmentsOf(c, 2, topic)[0], int64(2*size)))
		consumer, ctx := c.Client(kgo.ConsumeTopics(topic)), c.Context()
		for n := 0; n < 2; fixture.Check(t, ctx.Err()) {
			n += consumer.PollFetches(ctx).NumRecords()
		}
	}
}

func TestALostTransactionOutcomeIsTheOperatorsDecision(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	fill(c, "orders", []int32{2})
	txn := c.Client(kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("x"), kgo.TransactionTimeout(5*time.Minute))
	fixture.Check(t, txn.BeginTransaction())
	c.SendRecords(txn, kgo.StringRecord("committed"))
	plain := c.Client(kgo.DefaultProduceTopic("orders"))
	c.SendRecords(plain, kgo.SliceRecord(make([]byte, 850))) // begins the segment that gets the marker
	fixture.Check(t, txn.EndTransaction(c.Context(), kgo.TryCommit))
	readCommitted(c, "orders") // waits for the marker
	c.SendRecords(plain, kgo.SliceRecord(make([]byte, 900)))
	c.Node(2).Stop()
	first := 0
	for data := []byte(nil); !bytes.Contains(data, []byte("committed")); first++ {
		data, _ = os.ReadFile(segmentsOf(c, 2, "orders")[first])
	}
	removeSegments(c, 2, "orders", first, first+1)
	c.Node(2).Restart(t)

	if fetches := c.Client(kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted())).PollFetches(c.Context()); fetches.NumRecords() == 0 {
		t.Fatalf("the records before the transaction are not served: %v", fetches.Err())
	}
	command := func() []string {
		return strings.Fields(regexp.MustCompile(`accept-loss .*`).FindString(c.Run("why orders")))
	}
	untilWhy(c, "orders", "accept the loss")
	accept := command()
	real.Until(t, time.Minute, "the command asks for a decision", func() bool {
		_, errOut, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), accept...))
		return err != nil && strings.Contains(errOut, "from offset 60")
	})
	accept = command()
	rejected(t, "abort or commit", append(accept[:len(accept)-1], "maybe")...)
	barnabas(t, append(accept[:len(accept)-1], "commit")...)
	if records := readCommitted(c, "orders"); string(records[filled].Value) != "committed" {
		t.Errorf("read offset %d after the first %d", records[filled].Offset, filled)
	}
}

func TestABrokerDeletesTheLogsThatWereRemovedWhileItWasDown(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	for _, topic := range []string{"deleted", "recreated"} {
		c.CreateTopicOn(topic, []int32{1, 2})
		c.SendRecords(c.Client(kgo.DefaultProduceTopic(topic)), kgo.StringRecord("old record"))
	}
	b := c.Node(2)
	b.Stop()
	untilBrokers(c, 1)
	for _, topic := range []string{"deleted", "recreated"} {
		fixture.Check(t, os.Remove(filepath.Join(b.Dir, topic+"-0", "partition.metadata")))
		c.Run("topics --delete --topic " + topic)
		untilLogged(t, c.Node(1), "topic deleted", "topic="+topic)
	}
	barnabas(t, "zookeeper-shell", c.ZooKeeper, "create", "/brokers/topics/recreated", `{"version":1,"partitions":{"0":[1,2]}}`)
	c.AwaitISR("recreated", 1, 1)
	c.SendRecords(c.Client(kgo.DefaultProduceTopic("recreated")), kgo.StringRecord("new record"))
	b.Restart(t)
	untilLogIs(c, logBytes(c, 1, "recreated"), "recreated", 2)
	real.Until(t, time.Minute, "the logs are deleted", func() bool { return len(segmentsOf(c, 2, "deleted")) == 0 })
}

func untilBrokers(c *fixture.Cluster, n int) {
	real.Until(c.T(), time.Minute, "the expected brokers are registered", func() bool {
		brokers, err := c.SharedAdmin().ListBrokers(kadm.WithAuthorizedOps(c.Context())) // bypasses the cache
		return err == nil && len(brokers) == n
	})
}

func TestASegmentAfterARepairedOneIsMissedInACompactedLog(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "log.scrub.interval.ms=100")
	fill(c, "table", []int32{1, 2}, "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
	want, b := logBytes(c, 1, "table"), c.Node(2)
	b.Stop()
	flipBit(c, 2, "table", "value-000")
	b.Restart(t)
	untilLogged(t, b, "repaired segment")
	b.Stop()
	removeSegments(c, 2, "table", 1, 2)
	b.Restart(t)
	untilLogIs(c, want, "table", 2)
}

func TestAnOnlyReplicaWithAnotherTopicIDIsReported(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	c.CreateTopicOn("orders", []int32{2})
	c.SendRecords(c.Client(kgo.DefaultProduceTopic("orders")), kgo.StringRecord("record"))
	b := c.Node(2)
	changeID := func() {
		b.Stop()
		fixture.Check(t, os.WriteFile(filepath.Join(b.Dir, "orders-0", "partition.metadata"), []byte("version: 0\ntopic_id: KUuFY9t2Q-yQD4fbKfOYPw"), 0o644))
	}
	changeID()
	b.Restart(t)
	if records := readCommitted(c, "orders"); len(records) != 1 {
		t.Fatalf("the manifest has not corrected the id: read %v", describe(records))
	}
	changeID()
	fixture.Check(t, os.Remove(filepath.Join(b.Dir, "orders-0", manifest.FileName)))
	b.Restart(t)
	untilWhy(c, "orders", "remove its partition.metadata")
	c.Fails("status", "see barnabas why")
}
