//go:build interop

package tier

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A segment holds one batch, so each record and each marker is a download of its own.
//
//tier:release runs a cluster for a rarer case
func TestAnOldConsumerGetsNoEmptyPartitionOfRemoteRecords(t *testing.T) {
	const transactions = 3
	server := start(t, 1, "rsm.config.storage.root="+t.TempDir(),
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1")
	c := raw.Dial(t, server.Addr)
	next := map[string]int64{"a": 0, "b": 0, "c": 0}
	for topic := range next {
		create(c, topic, "local.retention.bytes=1 segment.bytes=1100")
	}

	producer, err := kgo.NewClient(kgo.SeedBrokers(server.Addr), kgo.TransactionalID("old"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(t, err)
	defer producer.Close()
	for range transactions {
		must(t, producer.BeginTransaction())
		for topic := range next {
			must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 1000)}).FirstErr())
		}
		must(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	}
	const lastRecord = 2 * (transactions - 1)
	for topic := range next {
		real.Until(t, time.Minute, "the records are remote", func() bool { return listOffset(c, topic, earliestLocal).Offset >= lastRecord })
	}

	for deadline := time.Now().Add(time.Minute); len(next) > 0; {
		if time.Now().After(deadline) {
			t.Fatalf("offsets after a minute = %v, want all beyond %d", next, lastRecord)
		}
		r := &kmsg.FetchRequest{Version: 2, ReplicaID: -1, MinBytes: 1}
		for topic, offset := range next {
			partitions := []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 1 << 20}}
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: partitions})
		}

		topics := raw.Do[*kmsg.FetchResponse](c, r).Topics
		if len(topics) != len(r.Topics) {
			t.Fatalf("got %d topics, want %d", len(topics), len(r.Topics))
		}
		for _, topic := range topics {
			p, offset := topic.Partitions[0], next[topic.Topic]
			if wire.Code(p.ErrorCode) == wire.NotLeaderOrFollower { // its download is slow
				continue
			}

			at := fmt.Sprintf("%s at offset %d", topic.Topic, offset)
			messages := record.Split(p.RecordBatches)
			if p.ErrorCode != 0 || !messages.Next() {
				t.Fatalf("%s: got error %d and %d bytes, want a whole message", at, p.ErrorCode, len(p.RecordBatches))
			}
			got := messages.Batch().LastOffset()
			if want := offset + offset%2; got != want { // the markers have the odd offsets
				t.Fatalf("%s: got offset %d, want %d", at, got, want)
			}
			if next[topic.Topic] = got + 1; got == lastRecord {
				delete(next, topic.Topic)
			}
		}
	}
}
