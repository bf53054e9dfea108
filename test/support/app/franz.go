package app

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/java/properties"
	"barnabas/internal/security"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franzTimeouts are those of docs/reference/clients.md.
var franzTimeouts = []kgo.Opt{
	kgo.RequestTimeoutOverhead(3 * time.Second),
	kgo.ProduceRequestTimeout(7 * time.Second),
	kgo.FetchMaxWait(500 * time.Millisecond),
	kgo.DialTimeout(time.Second),
	kgo.MetadataMinAge(250 * time.Millisecond),
	kgo.MetadataMaxAge(2 * time.Second),
}

// Franz returns a franz-go client with the address and the login of the settings, and the manual's timeouts.
func Franz(t testing.TB, o Options, more ...kgo.Opt) *kgo.Client {
	props, err := properties.Load(o.javaFile())
	fixture.Check(t, err)
	options := slices.Concat(franzTimeouts, more)
	options = append(options, kgo.SeedBrokers(strings.Split(props["bootstrap.servers"], ",")...), kgo.WithContext(t.Context()))
	if props["security.protocol"] == "SASL_SSL" {
		settings := security.Client{Properties: security.FromMap(props)}
		currentTLS, err := settings.FollowTLS()
		fixture.Check(t, err)
		login, err := settings.SASL()
		fixture.Check(t, err)
		options = append(options, kgo.DialTLSConfig(currentTLS()), kgo.SASL(login))
	}
	client, err := kgo.NewClient(options...)
	fixture.Check(t, err)
	t.Cleanup(client.Close)
	return client
}

func startFranz(t testing.TB, o Options, report func(string)) func(string) {
	ctx := t.Context()
	producer := Franz(t, o, kgo.DefaultProduceTopic(o.Topic))
	consumer := Franz(t, o, kgo.ConsumerGroup(o.Group), kgo.ConsumeTopics(o.Topic))
	transactor := Franz(t, o, kgo.DefaultProduceTopic(o.TransactionTopic),
		kgo.TransactionalID(o.TransactionalID), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	reportError := func(err error) {
		if err != nil {
			report(fmt.Sprint("failed ", err))
		}
	}

	var running sync.WaitGroup // these goroutines end with ctx
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx.Err() == nil {
			fetches := consumer.PollFetches(ctx)
			reportError(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { report("received " + string(r.Value)) })
		}
	})
	return func(line string) {
		verb, number, _ := strings.Cut(line, " ")
		if verb == "send" {
			producer.Produce(ctx, kgo.KeyStringRecord(number, number), func(_ *kgo.Record, err error) { reportError(err) })
			return
		}
		running.Go(func() {
			if err := transact(ctx, transactor, number); err != nil {
				reportError(fmt.Errorf("transaction %s: %w", number, err))
				return
			}
			report("committed " + number)
		})
	}
}

func transact(ctx context.Context, client *kgo.Client, number string) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for partition := range int32(Partitions) {
		records = append(records, &kgo.Record{Partition: partition, Key: []byte(number), Value: []byte(number)})
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}
