//go:build interop

package client

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/internal/config/delivery"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRecordsLargerThanABatchAreSentAloneAndInOrder(t *testing.T) {
	broker := real.Barnabas(t, 1).Addr
	for _, mode := range []string{"sync", "async"} {
		// The topic rejects a batch of two large records.
		createTopic(t, broker, mode, 1, map[string]*string{"max.message.bytes": new("5000")})
		p, err := client.NewProducer(client.ProducerProperties(map[string]string{
			"bootstrap.servers": "PLAINTEXT://" + broker, "batch.size": "1000", "producer.type": mode, "acks": "all", "enable.idempotence": "true"}))
		if err != nil {
			t.Fatal(err)
		}
		var records []*client.Record
		for i := range 400 {
			records = append(records, &client.Record{Topic: mode, Key: fmt.Sprint(i), Value: make([]byte, []int{10, 800 + i/2, 3000, 3000, 10}[i%5])})
		}
		ctx := within(t, 2*time.Minute)
		if err := errors.Join(p.Send(ctx, records...), p.Close(ctx)); err != nil || p.Stats().Sent != 400 {
			t.Fatalf("%s: send error = %v, stats = %+v; want 400 records sent", mode, err, p.Stats())
		}
		drain(t, broker, mode, len(records), func(r *kgo.Record) {
			if string(r.Key) != fmt.Sprint(r.Offset) {
				t.Errorf("%s: record %s is at offset %d", mode, r.Key, r.Offset)
			}
		})
	}
}

// batchCounter is a kgo hook that counts the acknowledged batches.
type batchCounter struct{ atomic.Int64 }

func (b *batchCounter) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	b.Add(1)
}

func TestLargeRecordsShareBatchesThatFitASegment(t *testing.T) {
	e := startEmbedded(t, 1, barnabastest.WithTopicConfig("t", "segment.bytes", "500000"))
	for name, option := range map[string]client.Option{"library": client.Native(), "produce": asCommand(delivery.Policy{LargeBatches: true})} {
		var batches batchCounter
		p := e.producer(option, client.Batches(0, 16384, time.Second), client.Native(kgo.WithHooks(&batches)))
		records := slices.Repeat([]*client.Record{record(make([]byte, 20_000)), record("small")}, 400)
		fixture.Check(t, p.Send(e.ctx, records...))

		if got := batches.Load(); got > 200 {
			t.Errorf("%s: batches = %d for %d records, want at most 200", name, got, len(records))
		}
	}
}

func TestAProducerOutlastsALowerLimitOfItsTopic(t *testing.T) {
	for name, option := range map[string]client.Option{"library": client.Native(), "produce": asCommand(delivery.Policy{LargeBatches: true})} {
		t.Run(name, func(t *testing.T) {
			e := startEmbedded(t, 1)
			n := newNetwork(t)
			p := e.producer(option, n.option(), client.Batches(0, 16384, time.Second))
			fixture.Check(t, p.Send(e.ctx, record("0")))

			_, err := e.admin.AlterTopicConfigs(e.ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("21000")}}, "t")
			fixture.Check(t, err)
			probe := e.producer()
			real.Until(t, time.Minute, "the limit applies", func() bool {
				return errors.Is(probe.Send(e.ctx, record(make([]byte, 25_000))), kerr.MessageTooLarge)
			})
			before := len(e.stored())

			const records = 10
			n.freeze(e.Addrs()...)
			for i := range records {
				size := []int{20_000, 2_000}[i%2]
				fixture.Check(t, p.SendAsync(e.ctx, record(slices.Repeat([]byte{byte(i)}, size)), nil))
			}
			n.thaw()
			fixture.Check(t, p.Flush(e.ctx))

			var order []byte
			for _, r := range e.stored()[before:] {
				order = append(order, r.Value[0])
			}
			if want := []byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}; !slices.Equal(order, want) {
				t.Errorf("stored records = %v, want %v", order, want)
			}
		})
	}
}
