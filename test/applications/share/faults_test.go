//go:build interop

package share

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The group starts at latest, but must skip nothing once its state is lost.
func lostState(q queue) {
	m := q.member("a")
	real.Until(q.t, patience, "the start offset is stored", func() bool { return m.poll() == "" && lag(q.t, connect(q.t, q.addr), q.name) == 0 })
	q.produce(0, 3)
	expect(q.t, m.fetch(10), "0-2×1")
	r := raw.Ask[*kmsg.DeleteShareGroupStateResponse](q.t, q.addr, &kmsg.DeleteShareGroupStateRequest{GroupID: q.name, Topics: []kmsg.DeleteShareGroupStateRequestTopic{
		{TopicID: m.topicID, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{}}},
	}})
	expect(q.t, fmt.Sprint(r.Topics[0].Partitions[0].ErrorCode), "0")
	expect(q.t, m.acknowledge(acks(0, 0, accept)), "partition error 6")
	b := q.member("b")
	q.awaitLag(3)
	real.Until(q.t, patience, "the records are delivered again", func() bool { return b.poll() == "0-2×1" })
}

// After a crash, each last attempt has a response of its own, across partitions.
func lastAttempt(q queue) {
	t := q.t
	q.configure(longLock, "share.delivery.count.limit=2")
	must(kadm.NewClient(connect(t, q.addr)).CreatePartitions(bounded(t), 1, q.name))(t)
	m := newMember(t, q.addr, q.name, "a", q.name)
	m.partition = 1
	m.join().partition = 0
	q.produce(0, 2)
	produce(t, q.addr, q.name, 1, 0, 1)
	expect(t, m.fetch(10), "0-1×1")
	m.conn.Close()
	b, asked := q.member("b"), time.Now()
	expect(t, b.fetch(10), "0-0×2")
	b.partition = 1
	got := []string{b.fetch(10)}
	if waited := time.Since(asked); waited < 2*time.Second {
		t.Errorf("the member of a last attempt got %v after %v", got, waited)
	}
	got = append(got, b.fetch(10))
	slices.Sort(got)
	expect(t, fmt.Sprint(got), "[0-0×1 1-1×2]")
}

func strayPartitions(q queue) {
	m := newMember(q.t, q.addr, q.name, "a", q.name)
	name := func(unknownTopic byte) int16 {
		r := m.request(1, 0)
		r.Topics[0] = kmsg.ShareFetchRequestTopic{TopicID: [16]byte{unknownTopic}}
		for p := range int32(600) {
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
		m.sessionEpoch++
		return raw.Do[*kmsg.ShareFetchResponse](m.conn, r).ErrorCode
	}
	expect(q.t, fmt.Sprint(name(1), name(1), name(2)), "0 0 133")
}

// TestWaitingDeadLetters has its own broker, because the metric counts all groups.
func TestWaitingDeadLetters(t *testing.T) {
	t.Parallel()
	metrics := "127.0.0.1:" + real.FreePort(t)
	b := real.Barnabas(t, 1, append(quickLocks, "http.listen="+metrics, "auto.create.topics.enable=false", "log.cleaner.backoff.ms=100")...)
	// rejected leaves offset 0 waiting for a missing topic, and returns a function that writes its key again.
	rejected := func(t *testing.T, name string) (queue, *member, func()) {
		raw.CreateTopic(t, b.Addr, name, 1)
		raw.Coordinated(t, b.Addr, name)
		q, client := queue{t, b.Addr, name, metrics}, connect(t, b.Addr)
		q.configure(longLock, "errors.deadletterqueue.topic.name=dlq."+name)
		put := func() {
			must(client.ProduceSync(bounded(t), &kgo.Record{Topic: name, Key: []byte("k"), Value: []byte("v")}).First())(t)
		}
		put()
		m := q.member("a")
		expect(t, m.fetch(1), "0-0×1")
		expect(t, m.acknowledge(acks(0, 0, reject)), "ok")
		q.awaitMetric("barnabas_share_pending_dead_letters 1")
		return q, m, put
	}
	t.Run("of a deleted group", func(t *testing.T) {
		q, m, _ := rejected(t, "deleted")
		m.heartbeat(-1)
		m.conn.Close()
		expect(t, fmt.Sprint((&script{t: t, addr: q.addr}).deleteGroup(q.name)), "0")
		q.awaitMetric("barnabas_share_pending_dead_letters 0")
	})
	t.Run("beyond the lock limit", func(t *testing.T) {
		raw.CreateTopic(t, b.Addr, "many", 1)
		raw.Coordinated(t, b.Addr, "many")
		waitingLettersTakeNoLocks(queue{t, b.Addr, "many", metrics})
	})
	t.Run("of a compacted record", func(t *testing.T) {
		q, _, put := rejected(t, "compacted")
		expect(t, fmt.Sprint(alterConfig(t, q.addr, kmsg.ConfigResourceTypeTopic, q.name, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0.01")), "0")
		first := func(topic string) *kgo.Record {
			client := connect(t, q.addr, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
			defer client.Close()
			records := client.PollFetches(bounded(t)).Records()
			if len(records) == 0 {
				t.Fatalf("records polled from %s = 0, want at least 1", topic)
			}
			return records[0]
		}
		real.Until(t, patience, "offset 0 is removed", func() bool { put(); return first(q.name).Offset > 0 })
		raw.CreateTopic(t, q.addr, "dlq.compacted", 1)
		expect(t, fmt.Sprint(alterConfig(t, q.addr, kmsg.ConfigResourceTypeTopic, "dlq.compacted", "errors.deadletterqueue.group.enable=true")), "0")
		headers := first("dlq.compacted").Headers
		if !slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool { return h.Key == "__dlq.errors.offset" && string(h.Value) == "0" }) {
			t.Errorf("dead letter's headers = %q, want __dlq.errors.offset=0", headers)
		}
	})
}
