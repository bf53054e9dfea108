//go:build interop

package share

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// letters reads n records of a dead-letter topic.
func (q queue) letters(topic string, n int) (all []*kgo.Record) {
	for client, ctx := connect(q.t, q.addr, kgo.ConsumeTopics(topic)), bounded(q.t); len(all) < n; {
		if all = append(all, client.PollFetches(ctx).Records()...); ctx.Err() != nil {
			q.t.Fatalf("only %d of %d dead letters", len(all), n)
		}
	}
	return all
}

func (q queue) deadLetterTopic(settings ...string) string {
	name := "dlq." + q.name
	q.configure(longLock, "errors.deadletterqueue.topic.name="+name, "errors.deadletterqueue.copy.record.enable=true")
	configs := map[string]*string{"errors.deadletterqueue.group.enable": new("true")}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	must(kadm.NewClient(connect(q.t, q.addr)).CreateTopic(bounded(q.t), 1, 1, configs, name))(q.t)
	return name
}

// rejectAll produces and rejects records, and describes their letters.
func (q queue) rejectAll(dlq string, values ...[]byte) (letters []string) {
	client := connect(q.t, q.addr, kgo.ProducerBatchMaxBytes(4<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	m := q.member("a")
	for i, value := range values {
		must(client.ProduceSync(bounded(q.t), &kgo.Record{Topic: q.name, Value: value}).First())(q.t)
		expect(q.t, m.fetch(1), fmt.Sprintf("%d-%[1]d×1", i))
	}
	expect(q.t, m.acknowledge(acks(0, int64(len(values)-1), reject)), "ok")
	q.awaitLag(0)
	for _, r := range q.letters(dlq, len(values)) {
		omitted := slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "__dlq.errors.copy.omitted" })
		letters = append(letters, fmt.Sprintf("%q %d %t", r.Key, len(r.Value), omitted))
	}
	return letters
}

// noise returns bytes that no codec makes fewer.
func noise(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func oversizedLetters(q queue) {
	dlq := q.deadLetterTopic("max.message.bytes=100000")
	got := q.rejectAll(dlq, noise(110_000), []byte("small"), make([]byte, 1_100_000), make([]byte, 110_000), noise(110_000), []byte("last"))
	expect(q.t, fmt.Sprint(got), `["" 0 true "" 5 false "" 1100000 false "" 110000 false "" 0 true "" 4 false]`)
}

// The leader rejects the compressed letter, and that does not cost the next one its copy.
func lettersThatATopicDecompresses(q queue) {
	got := q.rejectAll(q.deadLetterTopic("compression.type=uncompressed"), make([]byte, 1_100_000), noise(500_000))
	expect(q.t, fmt.Sprint(got), `["" 0 true "" 500000 false]`)
}

func lettersBeyondASegment(q queue) {
	got := q.rejectAll(q.deadLetterTopic("segment.bytes=2000"), noise(3000), make([]byte, 1000), make([]byte, 1000))
	expect(q.t, fmt.Sprint(got), `["" 0 true "" 1000 false "" 1000 false]`)
}

// Snappy's framing adds 8 bytes to each block of 32 KiB that it cannot compress.
func lettersThatACodecEnlarges(q queue) {
	got := q.rejectAll(q.deadLetterTopic("compression.type=snappy", "max.message.bytes=1000000"), noise(999_550), bytes.Repeat([]byte("x"), 10))
	expect(q.t, fmt.Sprint(got), `["" 0 true "" 10 false]`)
}

func lettersWithoutAKey(q queue) {
	got := q.rejectAll(q.deadLetterTopic("cleanup.policy=compact"), []byte("a"), []byte("b"))
	expect(q.t, fmt.Sprint(got), `["keyless:keyless:0:0" 1 false "keyless:keyless:0:1" 1 false]`)
}

func waitingLettersTakeNoLocks(q queue) {
	q.configure(longLock, "errors.deadletterqueue.topic.name=dlq."+q.name, "share.partition.max.record.locks=100")
	q.produce(0, 500)
	m := q.member("a")
	for first := int64(0); first < 500; first += 100 {
		expect(q.t, m.fetch(100), fmt.Sprintf("%d-%d×1", first, first+99))
		expect(q.t, m.acknowledge(acks(first, first+99, reject)), "ok")
	}
	q.awaitLag(500)
	reported := func() bool {
		out, _, err := real.Try(q.t, patience, exec.Command(real.Binary(q.t), "status", "--bootstrap-server", q.addr))
		return err != nil && strings.Contains(out, "cannot write dead letters; see barnabas why TOPIC for "+q.name)
	}
	real.Until(q.t, patience, "status reports the letters", reported)
	q.letters(q.deadLetterTopic(), 500)
	q.awaitLag(0)
	real.Until(q.t, patience, "status no longer reports them", func() bool { return !reported() })
}

// The only worker holds offset 0 throughout, and then a last attempt too.
func longJob(q queue) {
	t := q.t
	q.configure(longLock, "share.delivery.count.limit=3")
	q.produce(0, 2)
	m := q.member("a")
	expect(t, m.fetch(2), "0-1×1")
	expect(t, m.acknowledge(acks(1, 1, release)), "ok")
	expect(t, m.fetch(2), "1-1×2")
	q.produce(2, 202)
	expect(t, m.acknowledge(acks(1, 1, release)), "ok")
	got := []string{m.fetch(500), m.fetch(500)}
	slices.Sort(got) // the order depends on whether the isolation has ended
	expect(t, fmt.Sprint(got), "[1-1×3 2-201×1]")
	q.produce(202, 203)
	expect(t, m.fetch(500), "202-202×1")
}

func releasedAtLimitTwo(q queue) {
	q.configure(longLock, "share.delivery.count.limit=2")
	q.produce(0, 500)
	m := q.member("a")
	expect(q.t, m.fetch(500), "0-499×1")
	expect(q.t, m.acknowledge(acks(0, 499, release)), "ok")
	expect(q.t, m.fetch(500), "0-499×2")
}

// Broker 1 has the metadata and the coordinators. The others take turns as the only replica.
func TestAGroupContinuesWhereTheLogsDiverge(t *testing.T) {
	t.Parallel()
	common := append([]string{"group.coordinator.rebalance.protocols=classic,share", "auto.leader.rebalance.enable=false"}, quickLocks...)
	first := real.Barnabas(t, 1, common...)
	raw.CreateTopic(t, first.Addr, "warm", 1)
	raw.Coordinated(t, first.Addr, "workers")
	configure(t, first.Addr, "workers", longLock, noBackoff)
	newMember(t, first.Addr, "workers", "a", "warm").join() // creates the state topic
	common = append(common, "zookeeper.connect="+first.Keeper)
	a, b := real.Barnabas(t, 2, common...), real.Barnabas(t, 3, common...)
	client := connect(t, first.Addr)
	create := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "jobs", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "unclean.leader.election.enable", Value: new("true")}},
	}}}
	expect(t, fmt.Sprint(raw.Ask[*kmsg.CreateTopicsResponse](t, first.Addr, create).Topics[0].ErrorCode), "0")
	newMember(t, first.Addr, "workers", "b", "jobs").join()
	finish := func(leader *real.BarnabasBroker, from, to int64) {
		t.Helper()
		m := newMember(t, leader.Addr, "workers", "b", "jobs")
		expect(t, m.fetch(500), fmt.Sprintf("%d-%d×1", from, to-1))
		expect(t, m.acknowledge(acks(from, to-1, accept)), "ok")
		real.Until(t, patience, "the group has no lag", func() bool {
			described, _ := kadm.NewClient(client).DescribeShareGroupOffsets(bounded(t), "workers")
			o := described["workers"].Offsets["jobs"][0]
			return o.StartOffset == to && o.Lag == 0
		})
	}
	produce(t, first.Addr, "jobs", 0, 0, 10)
	finish(a, 0, 10)
	b.Stop() // the leader stays, under a new epoch
	produce(t, first.Addr, "jobs", 0, 10, 100)
	finish(a, 10, 100)

	a.Stop()
	b.Restart(t)
	produce(t, first.Addr, "jobs", 0, 10, 60)
	finish(b, 10, 60)

	b.Stop() // the first log returns, which is longer than the group's position
	a.Restart(t)
	produce(t, first.Addr, "jobs", 0, 100, 101)
	finish(a, 10, 101)

	b.Restart(t) // a clean change of leader repeats nothing
	real.Until(t, patience, "both replicas are in sync", func() bool {
		topics, _ := kadm.NewClient(client).ListTopics(bounded(t), "jobs")
		return len(topics["jobs"].Partitions[0].ISR) == 2
	})
	a.Stop()
	produce(t, first.Addr, "jobs", 0, 101, 102)
	finish(b, 101, 102)
	expect(t, fmt.Sprint(strings.Count(first.Output(), "continues from where the logs diverge")), "2")
}

func TestAGroupContinuesWhereAnOnlyReplicaLostItsTail(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, quickLocks...)
	raw.CreateTopic(t, b.Addr, "jobs", 1)
	raw.Coordinated(t, b.Addr, "jobs")
	q := queue{t, b.Addr, "jobs", ""}
	q.configure(longLock)
	finish := func(from, to int64) {
		t.Helper()
		m := q.member("a")
		expect(t, m.fetch(500), fmt.Sprintf("%d-%d×1", from, to-1))
		expect(t, m.acknowledge(acks(from, to-1, accept)), "ok")
	}
	restart := func() {
		b.Restart(t)
		raw.Coordinated(t, b.Addr, "jobs")
	}
	q.produce(0, 10)
	segment := filepath.Join(b.Dir, "jobs-0", "00000000000000000000.log")
	kept := must(os.Stat(segment))(t).Size()
	q.produce(10, 100)
	finish(0, 100)
	for _, end := range []int{60, 200} { // fewer new records than were lost, and more
		b.Kill()
		if err := os.Truncate(segment, kept); err != nil {
			t.Fatal(err)
		}
		restart()
		q.produce(10, end)
		finish(10, int64(end))
	}
	b.Kill() // a crash without loss repeats nothing
	restart()
	q.produce(200, 201)
	finish(200, 201)
}
