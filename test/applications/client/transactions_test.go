//go:build interop

package client

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// transactionalProducer has a batch.size of 1,000, and a topic named after the
// mode that accepts 5,000 bytes.
func transactionalProducer(t *testing.T, broker, mode string) *client.Producer {
	t.Helper()
	createTopic(t, broker, mode, 1, map[string]*string{"max.message.bytes": new("5000")})
	p, err := client.NewProducer(client.ProducerProperties(map[string]string{
		"bootstrap.servers": broker, "batch.size": "1000", "producer.type": mode, "acks": "all", "transactional.id": mode}))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestATransactionWithAFailedRecordDoesNotCommit(t *testing.T) {
	broker, ctx := real.Barnabas(t, 1).Addr, within(t, 2*time.Minute)
	for _, mode := range []string{"sync", "async"} {
		p := transactionalProducer(t, broker, mode)
		if err := p.Begin(); err != nil {
			t.Fatal(err)
		}
		_ = p.Send(ctx, &client.Record{Topic: mode, Value: "partial"}, &client.Record{Topic: mode, Value: make([]byte, 6000)})
		if err := p.Commit(ctx); !errors.Is(err, kerr.MessageTooLarge) {
			t.Fatalf("%s: Commit returned %v", mode, err)
		}
		if err := errors.Join(p.Abort(ctx), p.Begin(), p.Send(ctx, &client.Record{Topic: mode, Value: "whole"}), p.Commit(ctx), p.Close(ctx)); err != nil {
			t.Fatal(err)
		}
		c, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(mode), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		var got []*kgo.Record
		for len(got) == 0 && ctx.Err() == nil {
			got = c.PollFetches(ctx).Records()
		}
		if len(got) != 1 || string(got[0].Value) != "whole" {
			t.Errorf("%s: committed records: %v", mode, got)
		}
	}
}

func TestATransactionTakesRecordsLargerThanABatch(t *testing.T) {
	broker, ctx := real.Barnabas(t, 1).Addr, within(t, 2*time.Minute)
	for _, mode := range []string{"sync", "async"} {
		p := transactionalProducer(t, broker, mode)
		var records []*client.Record
		for i := range 200 {
			records = append(records, &client.Record{Topic: mode, Value: make([]byte, 2400+i/2)})
		}
		if err := errors.Join(p.Begin(), p.Send(ctx, records...), p.Commit(ctx), p.Close(ctx)); err != nil {
			t.Fatalf("%s: the transaction failed: %v", mode, err)
		}
		drain(t, broker, mode, len(records), func(r *kgo.Record) {
			if len(r.Value) != 2400+int(r.Offset)/2 {
				t.Errorf("%s: offset %d has %d bytes", mode, r.Offset, len(r.Value))
			}
		})
	}
}

func TestADeferredAbortWorksWithAnEndedContext(t *testing.T) {
	e := startEmbedded(t, 1)
	p := e.producer(client.Transactional("id", time.Minute))
	fixture.Check(t, p.Abort(ended()))

	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("aborted")), p.SendAsync(e.ctx, record("queued"), nil)))
	_ = p.Abort(ended()) // it need not have finished
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("committed")), p.Commit(e.ctx), p.Abort(ended())))

	fixture.Check(t, p.SendAsync(e.ctx, record("without Begin"), nil))
	fixture.Contains(t, fmt.Sprint(p.Commit(e.ctx)), "not in a transaction")

	_, stream := e.join(client.ConsumerProperties(map[string]string{"isolation.level": "read_committed"}))
	m, err := stream.Next(e.ctx)
	fixture.Check(t, err)
	fixture.Equal(t, []string{string(m.Value)}, "committed")
}

func TestCloseEndsACommitWhoseOutcomeStaysUnknown(t *testing.T) {
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	p := e.producer(client.Transactional("id", 15*time.Minute), n.option())
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("v"))))

	n.freeze(e.Addrs()...)
	real.Until(t, time.Minute, "the commit begins", func() bool {
		return errors.Is(p.Commit(within(t, 20*time.Millisecond)), client.ErrOutcomeUnknown)
	})
	fixture.Check(t, p.Close(ended()))
	wantError(t, p.Commit(e.ctx), client.ErrOutcomeUnknown, client.ErrClosed)
	wantError(t, p.Abort(e.ctx), client.ErrOutcomeUnknown)
}

func TestAbortRepeatsACommitThatGotNoResponse(t *testing.T) {
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	p := e.producer(client.Transactional("id", 10*time.Second), client.RequestTimeout(time.Second), n.option())
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("first"))))

	// The request arrives on an open connection, and no later connection gets any response.
	n.losesResponses.Store(true)
	wantError(t, p.Commit(e.ctx), client.ErrOutcomeUnknown)
	n.losesResponses.Store(false)

	wantError(t, p.Abort(e.ctx), client.ErrCommitted)
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("second")), p.Commit(e.ctx)))

	_, stream := e.join(client.ConsumerProperties(map[string]string{"isolation.level": "read_committed"}))
	for _, want := range []string{"first", "second"} {
		m, err := stream.Next(e.ctx)
		fixture.Check(t, err)
		fixture.Equal(t, []string{string(m.Value)}, want)
	}
}
