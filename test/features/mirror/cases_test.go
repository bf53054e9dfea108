//go:build interop

package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// cases hold for any source. Each uses its name for its link, topics and groups.
var cases = map[string]func(name string, from, to *cluster){
	"follows":   topicsPartitionsAndConfigsFollow,
	"trims":     theStartOffsetFollows,
	"offsets":   groupOffsetsFollow,
	"promotes":  promoteWaitsForAQuietSource,
	"recreates": aRecreatedTopicStops,
	"compacts":  missedTombstonesStopThePartition,
	"shares":    shareGroupsFollow,
}

func runCases(t *testing.T, from, to *cluster) {
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(name, from.in(t), to.in(t))
		})
	}
}

func TestFromBarnabas(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to, _ := single(t)
	runCases(t, from, to)
}

func topicsPartitionsAndConfigsFollow(name string, from, to *cluster) {
	from.create(name, 1, "retention.ms=123456789", "segment.ms=7654321", "leader.replication.throttled.replicas=*")
	from.create(name+"-own", 1)
	from.produce(name+"-own", "theirs")
	to.create(name+"-own", 1)
	from.produce(name, "a b", strings.Repeat("compressible", 500))
	to.must(contains(to.link(name, from), name+"-own: it already exists"))
	to.equals(from, name, 1)
	to.isReadOnly(name)
	to.fails("topics --alter --partitions 5 --topic "+name, "read-only")
	to.must(expect("DeleteRecords is rejected", errors.Is(to.trim(name, 1), kerr.PolicyViolation), true))
	to.produce(name+"-own", "ours")
	to.has(name+"-own", "ours")

	describe := "topics --describe --topic " + name
	to.run(describe, "retention.ms=123456789", "segment.ms=7654321")
	from.create(name+"-new", 1)
	from.produce(name+"-new", "c")
	from.run("topics --alter --partitions 2 --topic " + name)
	from.run("configs --alter --add-config retention.ms=987654321 --delete-config segment.ms --topic " + name)
	to.equals(from, name+"-new", 1)
	to.equals(from, name, 2)
	to.shows(describe, "retention.ms=987654321")
	if out := to.run(describe); strings.Contains(out, "segment.ms") || strings.Contains(out, "throttled") {
		to.t.Errorf("unexpected configs: %s", out)
	}

	to.run("mirror pause --name " + name)
	from.produce(name, "d e f")
	to.shows("mirror status --name "+name, name+" paused 2 3 ")
	to.run("mirror resume --name " + name)
	to.equals(from, name, 2)
	to.run("mirror delete --name "+name, "records remain")
	to.produce(name+"-new", "d")
	to.has(name+"-new", "c d")
}

func theStartOffsetFollows(name string, from, to *cluster) {
	from.create(name, 1)
	from.produce(name, "a b", "c d e", "f g h")
	from.must(from.trim(name, 3)) // inside a batch (redpanda#29510)
	to.link(name, from)
	to.equals(from, name, 1)
	to.has(name, "d e f g h")
	from.must(from.trim(name, 6)) // on an idle partition (redpanda#30996)
	to.has(name, "g h")

	to.run("mirror pause --name " + name)
	from.produce(name, "i j")
	from.must(from.trim(name, 10)) // a start beyond every record copies none (redpanda#29861)
	to.run("mirror resume --name " + name)
	to.equals(from, name, 1)
	to.shows("mirror status --name "+name, "deleted before they were copied", name+"-0: 2")
	from.produce(name, "k")
	to.equals(from, name, 1)
}

func groupOffsetsFollow(name string, from, to *cluster) {
	from.create(name, 1)
	from.create(name+"-empty", 1)
	from.produce(name, "a b c d e")
	from.produce(name+"-empty", "a b")
	from.must(from.trim(name+"-empty", 2))
	from.commit(name, name, 0)          // KAFKA-10048
	from.commit(name, name+"-empty", 2) // KAFKA-12635
	from.commit(name+"-ahead", name, 99)
	to.link(name, from)
	to.hasOffset(name, name, 0)
	to.hasOffset(name, name+"-empty", 2)
	to.hasOffset(name+"-ahead", name, 5) // no negative lag (KAFKA-12468)
	for _, offset := range []int64{3, 1} {
		from.commit(name, name, offset)
		to.hasOffset(name, name, offset)
	}

	member := to.client(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())
	to.must(member.PollFetches(to.ctx()).Err())
	from.commit(name, name, 2)
	to.shows("mirror status --name "+name, "group "+name+": its offsets are not copied while it has members here")
	to.hasOffset(name, name, 1)
	to.must(member.CommitUncommittedOffsets(to.ctx()))
	member.Close()
	to.must(contains(to.promote(name, "--keep-offsets"), "has offset 5 in "+name+"-0 here, and 2 at the source"))
	to.hasOffset(name, name, 5) // a group that has moved is not set back
}

func shareGroupsFollow(name string, from, to *cluster) {
	from.create(name, 1)
	from.produce(name, "a b c")
	from.eventually(func() error {
		_, err := from.try("share-groups --reset-offsets --to-latest --execute --group " + name + " --topic " + name)
		return err
	})
	from.produce(name, "d")
	to.link(name, from)
	to.promote(name)
	to.shows("share-groups --describe --group "+name, name+" 0 3 ")
}

func promoteWaitsForAQuietSource(name string, from, to *cluster) {
	from.create(name, 1)
	from.produce(name, "a b c")
	from.commit(name, name, 1)
	to.link(name, from)
	promote := "mirror promote --quiet-period 100ms --timeout 300ms --name " + name

	member := from.client(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())
	from.must(member.PollFetches(from.ctx()).Err())
	to.shows(promote, "changed nothing", "group "+name+" still consumes")
	producer := from.client(kgo.TransactionalID(name), kgo.TransactionTimeout(5*patience))
	from.must(producer.BeginTransaction())
	from.must(producer.ProduceSync(from.ctx(), &kgo.Record{Topic: name, Value: []byte("d")}).FirstErr())
	member.Close()
	to.shows(promote, "changed nothing", "open transaction")
	to.isReadOnly(name)

	from.must(producer.EndTransaction(from.ctx(), kgo.TryCommit))
	from.commit(name, name, 2)
	to.promote(name)
	from.produce(name, "late")
	to.produce(name, "e")
	to.must(expect("records", to.consume("e", kgo.ConsumerGroup(name), kgo.ConsumeTopics(name)), "[c d e]"))
}

func aRecreatedTopicStops(name string, from, to *cluster) {
	from.create(name, 1)
	from.produce(name, "a b")
	to.link(name, from)
	to.has(name, "a b")
	from.run("topics --delete --topic " + name)
	to.shows("mirror status --name "+name, "the source has deleted it; the copy stays", name+" source-deleted")
	from.create(name, 1)
	from.produce(name, "w x", "y z")
	from.must(from.trim(name, 1))
	to.shows("mirror status --name "+name, name+" stopped", "created again", "failover", "--truncate",
		"--topics '"+name+"'", to.addrs[0])
	to.shows("why "+name, "read-only", "link "+name, "created again")
	to.has(name, "a b")
	to.run("mirror resume --truncate --name "+name, "set-aside.")
	to.has(name, "x y z")
}

func missedTombstonesStopThePartition(name string, from, to *cluster) {
	from.create(name, 1, "cleanup.policy=compact", "delete.retention.ms=1", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	from.produce(name, "gone=1 kept=1")
	to.link(name, from)
	to.has(name, "gone=1 kept=1")
	to.run("mirror pause --name " + name)
	from.produce(name, "gone=")
	isClean := func(c *cluster) error { return contains("^"+c.values(name), "^kept=1 filler") }
	fillers := 0
	from.eventually(func() error {
		fillers++
		from.produce(name, fmt.Sprintf("filler%d=1", fillers))
		return isClean(from)
	})
	to.run("mirror resume --name " + name)
	to.shows("mirror status --name "+name, name+" stopped", "missed tombstones", "--truncate")
	to.has(name, "gone=1 kept=1")
	to.eventually(func() error { // with this delete.retention.ms, any interruption stops it again
		to.run("mirror resume --truncate --name " + name)
		return isClean(to)
	})
}

func TestOffsetsThatExceedOneCommandFollow(t *testing.T) {
	t.Parallel()
	const partitions, limit = 8, "offset.metadata.max.bytes=30000"
	from, _ := single(t, limit)
	to, _ := single(t, limit)
	from.create("t", partitions)
	metadata := strings.Repeat("<", 25_000) // six times as much in JSON
	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.Add(kadm.Offset{Topic: "t", Partition: p, Metadata: metadata})
	}
	from.eventually(func() error { return from.admin.CommitAllOffsets(from.ctx(), "g", offsets) })
	to.link("t", from)
	to.promote("t")
	copied, err := to.admin.FetchOffsets(to.ctx(), "g")
	to.must(err)
	for p := range int32(partitions) {
		to.must(expect("bytes of metadata", len(copied["t"][p].Metadata), len(metadata)))
	}
}
