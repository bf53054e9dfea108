//go:build interop

package mirror

import (
	"fmt"
	"testing"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFromKafka(t *testing.T) {
	t.Parallel()
	kafka := real.KRaft(t, small...)
	from := connect(t, kafka.Addr)
	t.Run("cases", func(t *testing.T) {
		to, _ := three(t, real.PatientPeers)
		runCases(t, from, to)
	})
	for round := range rounds() {
		t.Run(fmt.Sprint("failover-", round), func(t *testing.T) { drillAndFailoverFromKafka(t, kafka.Addr, round) })
	}
	t.Run("kills", func(t *testing.T) {
		survivesKills(t, from.In(t), func(meanwhile func()) {
			kafka.Kill()
			meanwhile()
			kafka.Restart(t)
		})
	})
}

// survivesKills mirrors a transactional load. killSource kills a leader and restarts it.
func survivesKills(t *testing.T, from fixture.User, killSource func(meanwhile func())) {
	const topic, partitions = "loaded", 3
	to, quorum := three(t)
	from.CreateTopic(topic, partitions)
	transactions := load.StartTransactions(t, topic, partitions, 2, from.Seeds())
	transactions.More(5)
	createLink(to, topic, from)
	to.Await("mirror promote --timeout 1s --quiet-period 10m --name "+topic, "changed nothing", "still gets writes")
	for i, n := range quorum.Nodes { // each leads a partition, and one is the controller
		if i == 1 {
			killSource(n.Kill)
		} else {
			n.Kill()
		}
		transactions.More(10)
		quorum.Start(n)
	}
	// A killed Kafka can serve a transaction that franz-go reported as aborted. The copy must equal it either way.
	transactions.Stop()
	writeBatches(from, topic, "read", "unread")
	awaitEqual(to, from, topic, partitions) // from offset 0: no leader change trims the copy (redpanda#30785)
	load.UntilEqual(t, quorum.Dirs(), topic, partitions)
	first := kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}})
	fixture.Check(t, expect("committed records", consumeUntil(to, "unread", first), consumeUntil(from, "unread", first)))

	reader := from.Client(first)
	for offset := int64(0); offset == 0; {
		fetches := reader.PollFetches(from.Context())
		fixture.Check(t, fetches.Err0())
		fetches.EachRecord(func(r *kgo.Record) {
			if string(r.Value) == "unread" {
				offset = r.Offset
				commit(from, topic, topic, offset)
			}
		})
	}
	promoteLink(to, topic)
	writeBatches(to, topic, "new")
	group := []kgo.Opt{kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd())}
	fixture.Check(t, expect("the group's records", consumeUntil(to, "new", group...), "[unread new]"))
}

func drillAndFailoverFromKafka(t *testing.T, address string, round int) {
	nodes := 1
	if load.EveryVariant() {
		nodes = 3
	}
	standby := fixture.Start(t, nodes, fixture.With(fmt.Sprint("default.replication.factor=", nodes)))
	name := fmt.Sprint("bank", round)
	b := bank.New(bank.Options{Name: name, Replicas: 1, NoQueue: true})
	source := bank.Cluster{Bootstrap: address}
	fixture.Check(t, b.Create(t.Context(), source))
	run := b.Start(t.Context(), source)
	defer func() { run.Stop() }()
	create := "mirror create --name kafka --topics " + name + "-.* --source " + address
	standby.Fails(create+" --consistent", "Kafka takes no cuts")
	standby.Run(create)
	fixture.Check(t, run.Await(6))
	run.Stop()

	standby.Run("mirror failover --name kafka --timeout 2m")
	skipsNothing(t, b, standby)
	standby.Run("mirror follow --name kafka --truncate")
	run = b.Start(t.Context(), source)
	standby.AwaitGone("mirror status", "Problems")

	standby.Run("mirror update --name kafka" + slowLink)
	killed := standby.Nodes[round%nodes]
	killed.Kill()
	fixture.Check(t, run.Await(4))
	standby.Start(killed)
	fixture.Check(t, run.Await(12))
	run.Stop()
	standby.Run("mirror failover --name kafka --timeout 2m")
	skipsNothing(t, b, standby)
}
