package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMain(m *testing.M) { real.Main(m) }

// tinySegments holds one padded record in each segment, and cleans up at once.
var tinySegments = fixture.With("log.segment.bytes=1024", "log.cleaner.backoff.ms=50", "log.cleaner.min.cleanable.ratio=0",
	"log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")

func padded(key string) string { return key + "=" + strings.Repeat("x", 800) }

func TestThreeNodesSurviveTheLossOfOneAndReplaceIt(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3)
	c.Run("topics create --topic orders --replica-assignment 1:2:3 --config min.insync.replicas=2")
	c.Produce("orders", "a=1")
	c.Await("topics describe --topic orders", "Isr: 1,2,3")

	c.Node(1).Kill()
	survivor := c.At(c.Node(2).Addr)
	survivor.Produce("orders", "b=2")
	survivor.Await("status", "broker 1 is down")

	c.Start(c.Node(1))
	c.Await("status", "The cluster is healthy")
	fixture.Equal(t, c.Read("orders", 0), "0:a=1", "1:b=2")
}

func TestADecommissionedBrokerHandsOverItsReplicas(t *testing.T) {
	t.Parallel()
	zookeeper := "zookeeper.connect=" + real.StartKeeper(t).Addr
	stays := real.Barnabas(t, 1, zookeeper, real.PatientPeers)
	leaves := real.Barnabas(t, 2, zookeeper, real.PatientPeers)
	user := fixture.UserOf(t, stays.Addr)
	user.Await("status", "2 brokers")
	user.Run("topics create --topic orders --replica-assignment 2")
	user.Produce("orders", "a=1")

	user.Run("decommission --broker 2 --execute")
	leaves.Stop()
	fixture.Equal(t, user.Read("orders", 0), "0:a=1")
}

func TestAGroupResumesAfterARestart(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.Produce("orders", "a=1", "b=2")
	const consume = "console-consumer --topic orders --group billing --from-beginning --max-messages "
	fixture.Equal(t, strings.Fields(c.Run(consume+"2")), "1", "2")

	c.Node(1).Kill()
	c.Start(c.Node(1))
	c.Produce("orders", "c=3")
	fixture.Equal(t, strings.Fields(c.Run(consume+"1")), "3")
}

func TestOnlyCommittedTransactionsAreRead(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.Run("topics create --topic orders")
	producer := c.Client(kgo.TransactionalID("billing"))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		fixture.Check(t, producer.BeginTransaction())
		c.Send(producer, "orders", 0, fmt.Sprint("committed=", commit))
		fixture.Check(t, producer.EndTransaction(c.Context(), commit))
	}
	fixture.Equal(t, c.Read("orders", 0), "2:committed=true")
}

func TestAQueueDeliversEachJobOnce(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.Run("configs alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest")
	c.Await("configs describe --entity-type groups --entity-name workers", "share.auto.offset.reset=earliest")
	for _, job := range []string{"first", "second"} {
		c.Produce("jobs", "k="+job)
		fixture.Equal(t, strings.Fields(c.Run("console-share-consumer --topic jobs --group workers --max-messages 1")), job)
	}
}

func TestRetentionAndCompactionRemoveOldRecords(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, tinySegments)
	c.Run("topics create --topic events --config retention.bytes=1")
	c.Run("topics create --topic state --config cleanup.policy=compact")
	for _, key := range []string{"a", "a", "b"} {
		c.Produce("events", padded(key))
		c.Produce("state", padded(key))
	}
	c.Await("get-offsets --topic events --time earliest", "events:0:2")
	real.Until(t, time.Minute, "compaction", func() bool {
		return slices.Equal(c.Read("state", 0), []string{"1:" + padded("a"), "2:" + padded("b")})
	})
}

func TestABackfillOutlastsRetentionChecks(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, tinySegments, fixture.With("remote.log.storage.system.enable=true",
		"remote.log.manager.task.interval.ms=100", "rsm.config.storage.root="+t.TempDir()))
	c.CreateTopic("local", 1)
	c.CreateTopic("tiered", 1, "remote.storage.enable=true", "local.retention.ms=1")
	c.CreateTopic("canary", 1, "retention.ms=1")

	k := c.Client()
	for _, topic := range []string{"local", "tiered"} {
		c.SendRecords(k, &kgo.Record{Topic: topic, Key: []byte("a"), Value: []byte("1"), Timestamp: time.UnixMilli(time.Now().Unix())})
	}
	c.Await("get-offsets --topic tiered --time earliest-local", "tiered:0:1")

	// The check that deletes the last canary began after the backfill was written and uploaded.
	for _, end := range []string{"1", "2", "3"} {
		c.Produce("canary", "k=v")
		c.Await("get-offsets --topic canary --time earliest", "canary:0:"+end)
	}
	fixture.Equal(t, c.Read("local", 0), "0:a=1")
	fixture.Equal(t, c.Read("tiered", 0), "0:a=1")
	c.Await("why local", "are kept for retention.ms from their arrival")
}

func TestATieredTopicIsReadFromItsStore(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, tinySegments, fixture.With("remote.log.storage.system.enable=true",
		"remote.log.manager.task.interval.ms=100", "rsm.config.storage.root="+t.TempDir()))
	c.Run("topics create --topic events --config remote.storage.enable=true --config local.retention.bytes=1")
	c.Produce("events", padded("a"))
	c.Produce("events", padded("b"))
	c.Await("get-offsets --topic events --time earliest-local", "events:0:1")
	fixture.Equal(t, c.Read("events", 0), "0:"+padded("a"), "1:"+padded("b"))
}
