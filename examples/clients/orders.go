// Orders produces a record, reads it in a consumer group, and takes it from a queue. Then it uses a schema.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers("localhost:9092"))...)
	check(err)
	return client
}

func next(ctx context.Context, client *kgo.Client) *kgo.Record {
	for {
		fetches := client.PollRecords(ctx, 1)
		check(fetches.Err())
		if records := fetches.Records(); len(records) > 0 {
			return records[0]
		}
	}
}

func produce(ctx context.Context, topic string, value []byte) {
	producer := connect()
	defer producer.Close()
	check(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("ann"), Value: value}).FirstErr())
}

func consume(ctx context.Context, topic string) []byte {
	consumer := connect(kgo.ConsumerGroup("bakery"), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer consumer.Close()
	record := next(ctx, consumer)
	check(consumer.CommitRecords(ctx, record))
	return record.Value
}

func work(ctx context.Context, topic string) {
	worker := connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic))
	defer worker.Close()
	record := next(ctx, worker)
	fmt.Println("accepted", string(record.Value))
	record.Ack(kgo.AckAccept) // AckRelease would deliver it again
	check(worker.FlushAcks(ctx))
}

type payment struct {
	Amount int32 `avro:"amount"`
}

func pay(ctx context.Context, topic string) {
	const text = `{"type": "record", "name": "Payment", "fields": [{"name": "amount", "type": "int"}]}`
	schema, err := avro.Parse(text)
	check(err)
	registry, err := sr.NewClient(sr.URLs("http://localhost:8081"))
	check(err)
	registered, err := registry.CreateSchema(ctx, topic+"-value", sr.Schema{Schema: text})
	check(err)
	var serde sr.Serde
	serde.Register(registered.ID, payment{},
		sr.EncodeFn(func(v any) ([]byte, error) { return schema.Encode(v) }),
		sr.DecodeFn(func(data []byte, v any) error { _, err := schema.Decode(data, v); return err }))

	produce(ctx, topic, serde.MustEncode(payment{Amount: 120}))
	var paid payment
	check(serde.Decode(consume(ctx, topic), &paid))
	fmt.Println("paid", paid.Amount)
}

func main() {
	ctx := context.Background()
	produce(ctx, "orders", []byte("two loaves"))
	fmt.Println("consumed", string(consume(ctx, "orders")))
	work(ctx, "orders")
	pay(ctx, "payments")
}
