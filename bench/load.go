//go:build bench

package bench

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// values returns values that a codec can shrink by about half.
func values(size int) [][]byte {
	random := rand.New(rand.NewPCG(1, 2))
	out := make([][]byte, 1024)
	for i := range out {
		v := make([]byte, size)
		for j := range v {
			if v[j] = "the quick brown fox jumps "[j%26]; j < size/2 {
				v[j] = byte(random.Uint32())
			}
		}
		out[i] = v
	}
	return out
}

func createTopic(t testing.TB, addr, topic string, partitions int32) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000) // 10,000 partitions on a slow disk
	if _, err := admin.CreateTopic(context.Background(), partitions, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
}

func deleteTopic(t testing.TB, addr, topic string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).DeleteTopics(context.Background(), topic); err != nil {
		t.Fatal(err)
	}
}

// produce sends records of size bytes with acks=all and waits for every response.
func produce(t testing.TB, addr, topic string, records, size int, opts ...kgo.Opt) {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(5 * time.Millisecond), kgo.ProducerBatchMaxBytes(1<<20 - 64), kgo.MaxBufferedRecords(200000),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.StickyPartitioner())}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	payload := values(size)
	var failed atomic.Int64
	for i := range records {
		client.Produce(context.Background(), &kgo.Record{Value: payload[i%len(payload)]}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Add(1)
			}
		})
	}
	if err := client.Flush(context.Background()); err != nil || failed.Load() > 0 {
		t.Fatalf("produce to %s: %d failed, %v", topic, failed.Load(), err)
	}
}
