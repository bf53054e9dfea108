//go:build interop

package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// cases hold for any source. Each uses its name for its link, topics and groups.
var cases = map[string]func(name string, from, to fixture.User){
	"follows":   topicsPartitionsAndConfigsFollow,
	"trims":     theStartOffsetFollows,
	"offsets":   groupOffsetsFollow,
	"promotes":  promoteWaitsForAQuietSource,
	"recreates": aRecreatedTopicStops,
	"compacts":  missedTombstonesStopThePartition,
	"shares":    shareGroupsFollow,
}

func runCases(t *testing.T, from, to fixture.User) {
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(name, from.In(t), to.In(t))
		})
	}
}

func TestFromBarnabas(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to, _ := single(t)
	runCases(t, from, to)
}

func topicsPartitionsAndConfigsFollow(name string, from, to fixture.User) {
	from.CreateTopic(name, 1, "retention.ms=123456789", "segment.ms=7654321", "leader.replication.throttled.replicas=*")
	from.CreateTopic(name+"-own", 1)
	writeBatches(from, name+"-own", "theirs")
	to.CreateTopic(name+"-own", 1)
	writeBatches(from, name, "a b", strings.Repeat("compressible", 500))
	fixture.Check(to.T(), contains(createLink(to, name, from), name+"-own: it already exists"))
	awaitEqual(to, from, name, 1)
	expectReadOnly(to, name)
	to.Fails("topics --alter --partitions 5 --topic "+name, "read-only")
	fixture.Check(to.T(), expect("DeleteRecords is rejected", errors.Is(trim(to, name, 1), kerr.PolicyViolation), true))
	writeBatches(to, name+"-own", "ours")
	awaitValues(to, name+"-own", "ours")

	describe := "topics --describe --topic " + name
	to.Succeeds(describe, "retention.ms=123456789", "segment.ms=7654321")
	from.CreateTopic(name+"-new", 1)
	writeBatches(from, name+"-new", "c")
	from.Succeeds("topics --alter --partitions 2 --topic " + name)
	from.Succeeds("configs --alter --add-config retention.ms=987654321 --delete-config segment.ms --topic " + name)
	awaitEqual(to, from, name+"-new", 1)
	awaitEqual(to, from, name, 2)
	to.Await(describe, "retention.ms=987654321")
	if out := to.Succeeds(describe); strings.Contains(out, "segment.ms") || strings.Contains(out, "throttled") {
		to.T().Errorf("unexpected configs: %s", out)
	}

	to.Succeeds("mirror pause --name " + name)
	writeBatches(from, name, "d e f")
	to.Await("mirror status --name "+name, name+" paused 2 3 ")
	to.Succeeds("mirror resume --name " + name)
	awaitEqual(to, from, name, 2)
	to.Succeeds("mirror delete --name "+name, "records remain")
	writeBatches(to, name+"-new", "d")
	awaitValues(to, name+"-new", "c d")
}

func theStartOffsetFollows(name string, from, to fixture.User) {
	from.CreateTopic(name, 1)
	writeBatches(from, name, "a b", "c d e", "f g h")
	fixture.Check(from.T(), trim(from, name, 3)) // inside a batch (redpanda#29510)
	createLink(to, name, from)
	awaitEqual(to, from, name, 1)
	awaitValues(to, name, "d e f g h")
	fixture.Check(from.T(), trim(from, name, 6)) // on an idle partition (redpanda#30996)
	awaitValues(to, name, "g h")

	to.Succeeds("mirror pause --name " + name)
	writeBatches(from, name, "i j")
	fixture.Check(from.T(), trim(from, name, 10)) // a start beyond every record copies none (redpanda#29861)
	to.Succeeds("mirror resume --name " + name)
	awaitEqual(to, from, name, 1)
	to.Await("mirror status --name "+name, "deleted before they were copied", name+"-0: 2")
	writeBatches(from, name, "k")
	awaitEqual(to, from, name, 1)
}

func groupOffsetsFollow(name string, from, to fixture.User) {
	from.CreateTopic(name, 1)
	from.CreateTopic(name+"-empty", 1)
	writeBatches(from, name, "a b c d e")
	writeBatches(from, name+"-empty", "a b")
	fixture.Check(from.T(), trim(from, name+"-empty", 2))
	commit(from, name, name, 0)          // KAFKA-10048
	commit(from, name, name+"-empty", 2) // KAFKA-12635
	commit(from, name+"-ahead", name, 99)
	createLink(to, name, from)
	to.AwaitCommitted(name, name, 0)
	to.AwaitCommitted(name, name+"-empty", 2)
	to.AwaitCommitted(name+"-ahead", name, 5) // no negative lag (KAFKA-12468)
	for _, offset := range []int64{3, 1} {
		commit(from, name, name, offset)
		to.AwaitCommitted(name, name, offset)
	}

	member := to.Client(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())
	fixture.Check(to.T(), member.PollFetches(to.Context()).Err())
	commit(from, name, name, 2)
	to.Await("mirror status --name "+name, "group "+name+": its offsets are not copied while it has members here")
	to.AwaitCommitted(name, name, 1)
	fixture.Check(to.T(), member.CommitUncommittedOffsets(to.Context()))
	member.Close()
	fixture.Check(to.T(), contains(promoteLink(to, name, "--keep-offsets"), "has offset 5 in "+name+"-0 here, and 2 at the source"))
	to.AwaitCommitted(name, name, 5) // a group that has moved is not set back
}

func shareGroupsFollow(name string, from, to fixture.User) {
	from.CreateTopic(name, 1)
	writeBatches(from, name, "a b c")
	awaitSuccess(from, "share-groups --reset-offsets --to-latest --execute --group "+name+" --topic "+name)
	writeBatches(from, name, "d")
	createLink(to, name, from)
	promoteLink(to, name)
	to.Await("share-groups --describe --group "+name, name+" 0 3 ")
}

func promoteWaitsForAQuietSource(name string, from, to fixture.User) {
	from.CreateTopic(name, 1)
	writeBatches(from, name, "a b c")
	commit(from, name, name, 1)
	createLink(to, name, from)
	promote := "mirror promote --quiet-period 100ms --timeout 300ms --name " + name

	member := from.Client(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())
	fixture.Check(from.T(), member.PollFetches(from.Context()).Err())
	to.Await(promote, "changed nothing", "group "+name+" still consumes")
	producer := from.Client(kgo.TransactionalID(name), kgo.TransactionTimeout(5*patience))
	fixture.Check(from.T(), producer.BeginTransaction())
	fixture.Check(from.T(), producer.ProduceSync(from.Context(), &kgo.Record{Topic: name, Value: []byte("d")}).FirstErr())
	member.Close()
	to.Await(promote, "changed nothing", "open transaction")
	expectReadOnly(to, name)

	fixture.Check(from.T(), producer.EndTransaction(from.Context(), kgo.TryCommit))
	commit(from, name, name, 2)
	promoteLink(to, name)
	writeBatches(from, name, "late")
	writeBatches(to, name, "e")
	fixture.Check(to.T(), expect("records", consumeUntil(to, "e", kgo.ConsumerGroup(name), kgo.ConsumeTopics(name)), "[c d e]"))
}

func aRecreatedTopicStops(name string, from, to fixture.User) {
	from.CreateTopic(name, 1)
	writeBatches(from, name, "a b")
	createLink(to, name, from)
	awaitValues(to, name, "a b")
	from.Succeeds("topics --delete --topic " + name)
	to.Await("mirror status --name "+name, "the source has deleted it; the copy stays", name+" source-deleted")
	from.CreateTopic(name, 1)
	writeBatches(from, name, "w x", "y z")
	fixture.Check(from.T(), trim(from, name, 1))
	to.Await("mirror status --name "+name, name+" stopped", "created again", "failover", "--truncate",
		"--topics "+name, to.Seeds()[0])
	to.Await("why "+name, "read-only", "link "+name, "created again")
	awaitValues(to, name, "a b")
	to.Succeeds("mirror resume --truncate --name "+name, "set-aside.")
	awaitValues(to, name, "x y z")
}

func missedTombstonesStopThePartition(name string, from, to fixture.User) {
	from.CreateTopic(name, 1, "cleanup.policy=compact", "delete.retention.ms=1", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	writeBatches(from, name, "gone=1 kept=1")
	createLink(to, name, from)
	awaitValues(to, name, "gone=1 kept=1")
	to.Succeeds("mirror pause --name " + name)
	writeBatches(from, name, "gone=")
	isClean := func(c fixture.User) error { return contains("^"+valuesOf(c, name), "^kept=1 filler") }
	fillers := 0
	from.Eventually(func() error {
		fillers++
		writeBatches(from, name, fmt.Sprintf("filler%d=1", fillers))
		return isClean(from)
	})
	to.Succeeds("mirror resume --name " + name)
	to.Await("mirror status --name "+name, name+" stopped", "missed tombstones", "--truncate")
	awaitValues(to, name, "gone=1 kept=1")
	to.Eventually(func() error { // with this delete.retention.ms, any interruption stops it again
		to.Succeeds("mirror resume --truncate --name " + name)
		return isClean(to)
	})
}

//tier:release runs a cluster for a rarer case
func TestOffsetsThatExceedOneCommandFollow(t *testing.T) {
	t.Parallel()
	const partitions, limit = 8, "offset.metadata.max.bytes=30000"
	from, _ := single(t, limit)
	to, _ := single(t, limit)
	from.CreateTopic("t", partitions)
	metadata := strings.Repeat("<", 25_000) // six times as much in JSON
	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.Add(kadm.Offset{Topic: "t", Partition: p, Metadata: metadata})
	}
	from.Eventually(func() error { return from.SharedAdmin().CommitAllOffsets(from.Context(), "g", offsets) })
	createLink(to, "t", from)
	promoteLink(to, "t")
	copied, err := to.SharedAdmin().FetchOffsets(to.Context(), "g")
	fixture.Check(t, err)
	for p := range int32(partitions) {
		fixture.Check(t, expect("bytes of metadata", len(copied["t"][p].Metadata), len(metadata)))
	}
}
