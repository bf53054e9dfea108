package broker

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kgo"
)

// segmentCalls counts the calls on the segment files of all brokers.
type segmentCalls struct {
	mu     sync.Mutex
	counts map[segmentCall]int
}

type segmentCall struct {
	topic string
	op    vfs.Op
}

func (s *segmentCalls) count(op vfs.Op, name string, _ int) error {
	if filepath.Ext(name) != ".log" {
		return nil
	}
	topic, _, _ := strings.Cut(filepath.Base(filepath.Dir(name)), "-")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[segmentCall{topic, op}]++
	return nil
}

func (s *segmentCalls) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts = map[segmentCall]int{}
}

// want checks the writes of a topic, and its fsyncs.
func (s *segmentCalls) want(t *testing.T, topic string, least, most int) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, op := range []vfs.Op{vfs.OpWrite, vfs.OpSync} {
		if got := s.counts[segmentCall{topic, op}]; got < least || got > most {
			t.Errorf("%s: %d calls of %s, want %d to %d", topic, got, op, least, most)
		}
	}
}

// awaitHighWatermarks waits until every replica of a topic has the given one.
func (c *cluster) awaitHighWatermarks(topic string, partitions int32, want int64) {
	c.t.Helper()
	for _, b := range c.brokers {
		for i := range partitions {
			p := b.replicas.Partition(wire.TopicPartition{Topic: topic, Partition: i})
			until(c.t, "the high watermark of "+topic, func() bool { return p.HighWatermark() == want })
		}
	}
}

// These are the counts of docs/decisions/fsync-transactions.md.
func TestTheCallsOfDurableWrites(t *testing.T) {
	const replicas, partitions, rounds = 3, 6, 5
	var calls segmentCalls
	calls.reset()
	settings := map[string]string{
		"log.flush.visible.topics":                 "durable",
		"log.flush.transactions":                   "true",
		"transaction.state.log.num.partitions":     "1",
		"transaction.state.log.replication.factor": "3",
		"replica.fetch.wait.max.ms":                "50",
		"broker.failure.detection.ms":              "30000",
	}
	c := startCluster(t, replicas, settings, func(_ int, o *Options) { o.FS = vfs.NewFaulty(vfs.NewMem(), calls.count) })
	for _, topic := range []string{"durable", "payments"} {
		c.makeTopic(topic, partitions)
		c.inSync(topic, partitions, replicas)
	}
	produce := func(client *kgo.Client, topic string) {
		var records []*kgo.Record
		for i := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: i, Value: []byte("v")})
		}
		if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	plain := c.client()
	transactional := c.client(kgo.TransactionalID("payer"))
	round := func() {
		produce(plain, "durable")
		if err := transactional.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		produce(transactional, "payments")
		if err := transactional.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
	}

	round() // creates the files
	c.awaitHighWatermarks("payments", partitions, 2)
	calls.reset()
	for range rounds {
		round()
	}
	c.awaitHighWatermarks("payments", partitions, 2*(rounds+1))

	const batches = rounds * partitions * replicas
	calls.want(t, "durable", batches, batches)
	calls.want(t, "payments", 2*batches, 2*batches)
	// The client decides in how many requests it adds the partitions.
	const fewestSteps, mostSteps = 2, partitions + 2
	calls.want(t, topicname.Transactions, rounds*fewestSteps*replicas, rounds*mostSteps*replicas)
}
