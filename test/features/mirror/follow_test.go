//go:build interop

package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestAFailbackKeepsThePrimarysHistory(t *testing.T) {
	t.Parallel()
	primary, broker := single(t)
	standby, _ := single(t)
	// The standby deletes a part of what it copied, all of it, more than that, or all that it has.
	deletedBelow := map[string]int64{"t-part": 2, "t-copied": 3, "t-gap": 5, "t-all": 6}
	for topic := range deletedBelow {
		primary.CreateTopic(topic, 1, "retention.ms=-1")
		writeBatches(primary, topic, "a", "b", "c")
	}
	createLink(standby, "t", primary)
	for topic := range deletedBelow {
		awaitValues(standby, topic, "a b c")
	}
	standby.Succeeds("mirror failover --name t")
	for topic, offset := range deletedBelow {
		standby.Succeeds("configs --alter --add-config retention.ms=86400000,segment.ms=7654321 --topic " + topic)
		writeBatches(standby, topic, "d", "e f")
		fixture.Check(t, trim(standby, topic, offset))
	}

	followLink(primary, "t", standby)
	primary.Await("mirror status", "keep their own history", "t-gap-0: 2", "t-all-0: 3",
		"barnabas mirror resume --name t --follow-deletions --bootstrap-server")
	primary.Await("topics --describe --topic t-part", "segment.ms=7654321", "retention.ms=-1")
	awaitValues(primary, "t-part", "a b c d e f")
	fixture.Check(t, trim(standby, "t-part", 4))
	writeBatches(standby, "t-part", "g")
	awaitValues(primary, "t-part", "a b c d e f g")

	standby.Succeeds("configs --alter --add-config retention.ms=-1 --topic t-part")
	primary.Await("status", "mirror-history-grows", "topic t-part keeps what is deleted")

	primary.Succeeds("mirror resume --name t --follow-deletions --topics t-copied")
	awaitValues(primary, "t-copied", "d e f")
	primary.Await("topics --describe --topic t-copied", "retention.ms=86400000")

	promoteLink(primary, "t")
	broker.Kill()
	broker.Restart(t)
	awaitValues(primary, "t-part", "a b c d e f g")
	awaitValues(primary, "t-gap", "a b c e f")
	writeBatches(primary, "t-all", "g")
	fixture.Check(t, expect("records", consumeUntil(primary, "g", kgo.ConsumeTopics("t-all")), "[a b c g]"))
}

func TestFollowingAgainResumesWhereBothLogsAgree(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, broker := single(t)
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a", "b")
	primary.CreateTopic("t-table", 1, "cleanup.policy=compact", "min.compaction.lag.ms=86400000")
	writeBatches(primary, "t-table", "k=1", "k=2")
	standby.Fails("mirror follow --name t", "no link named", "--source")
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a b")
	awaitValues(standby, "t-table", "k=1 k=2")

	// A drill with one topic, while the link goes on.
	standby.Succeeds("mirror failover --name t --topics t")
	writeBatches(standby, "t", "drill")
	writeBatches(primary, "t", "c")
	standby.Fails("mirror follow --name t", "changed nothing", "(t: up to 1)", "--truncate")
	awaitValues(standby, "t", "a b drill")
	standby.Succeeds("mirror follow --name t --truncate")
	awaitValues(standby, "t", "a b c")

	// A drill with all topics, during which the primary removes every batch that both have.
	standby.Succeeds("mirror failover --name t")
	writeBatches(standby, "t", "drill")
	writeBatches(standby, "t-table", "k=drill")
	writeBatches(primary, "t", "d")
	fixture.Check(t, trim(primary, "t", 3))
	primary.Succeeds("configs --alter --topic t-table --add-config min.compaction.lag.ms=0,segment.ms=1,min.cleanable.dirty.ratio=0")
	writeBatches(primary, "t-table", "k=3")
	fillers := 0
	primary.Eventually(func() error {
		fillers++
		writeBatches(primary, "t-table", fmt.Sprintf("filler%d=1", fillers))
		return contains("^"+valuesOf(primary, "t-table"), "^k=3")
	})
	standby.Succeeds("mirror follow --name t --truncate")
	awaitValues(standby, "t", "a b c d")
	awaitValues(standby, "t-table", "k=1 k=2 "+valuesOf(primary, "t-table"))
	expectReadOnly(standby, "t")
	if log := broker.Output(); strings.Contains(log, "first_offset=0") {
		t.Errorf("a partition was copied again:\n%s", log)
	}
	primary.Fails("mirror follow --name back --topics t --source "+standby.Bootstrap, "still mirrors t")
}

func TestFollowingAbortsTheTransactionsOfItsTopics(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, _ := single(t)
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a")
	standby.CreateTopic("local", 1)
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a")
	standby.Succeeds("mirror failover --name t")

	open := func(topic string) *kgo.Client {
		producer := standby.Client(kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))
		fixture.Check(t, producer.BeginTransaction())
		standby.Send(producer, topic, 0, "k=drill")
		return producer
	}
	replaced := open("t")
	unrelated := open("local")
	report := standby.Succeeds("mirror follow --name t --truncate", "were open, and are aborted (1)", "t-0: within offsets")
	fixture.Lacks(t, report, "console-consumer") // those offsets get the primary's records
	writeBatches(primary, "t", "b")
	awaitValues(standby, "t", "a b")
	standby.Await("transactions describe --transactional-id t", "CompleteAbort")
	standby.Succeeds("mirror promote --name t")

	if replaced.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("a transaction has committed without its record")
	}
	fixture.Check(t, unrelated.EndTransaction(t.Context(), kgo.TryCommit))
}

func TestFollowingAbortsTransactionsWhoseCoordinatorWasDown(t *testing.T) {
	t.Parallel()
	nodes := fixture.StartOn(t, fixture.Embedded, 2, fixture.With(with(real.PatientPeers)...))
	primary := connect(t, nodes.Node(1).Addr)
	standby, _ := single(t)
	primary.CreateTopicOn("__transaction_state", []int32{2}, "min.insync.replicas=1")
	primary.CreateTopicOn("t", []int32{1})
	writeBatches(primary, "t", "a")
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a")
	standby.Succeeds("mirror failover --name t")
	open := func(id string, versions *kversion.Versions) *kgo.Client {
		producer := primary.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(versions))
		fixture.Check(t, producer.BeginTransaction())
		primary.Send(producer, "t", 0, "k=replaced")
		return producer
	}
	committing := []*kgo.Client{open("old", kversion.V3_9_0()), open("new", kversion.Stable())}
	open("silent", kversion.Stable())

	nodes.Node(2).Stop()
	for range 2 {
		primary.Succeeds("mirror follow --name back --topics t --truncate --source "+standby.Bootstrap, "transactions may still be open")
	}
	nodes.Node(2).Restart(t)
	for _, producer := range committing {
		if producer.EndTransaction(primary.Context(), kgo.TryCommit) == nil {
			t.Error("a transaction has committed without its record")
		}
	}
	primary.Await("transactions describe --transactional-id silent", "CompleteAbort")
	writeBatches(standby, "t", "b")
	awaitValues(primary, "t", "a b")
}
