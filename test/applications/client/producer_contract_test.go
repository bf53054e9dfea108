//go:build interop

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/internal/sys/pacing"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// frozenProducer has stored the record "first", and then gets no response until the network thaws.
func (e *embedded) frozenProducer(options ...client.ProducerOption) (*client.Producer, *network) {
	n := newNetwork(e.t)
	p := e.producer(append(options, n.option())...)
	_, err := p.SendSync(e.ctx, record("first"))
	fixture.Check(e.t, err)
	n.freeze(e.Addrs()...)
	return p, n
}

// onAccept returns a context that ends once the producer has queued a record.
func onAccept(t *testing.T, p *client.Producer) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for p.Stats().Queued == 0 && ctx.Err() == nil {
			pacing.Sleep(ctx, time.Millisecond)
		}
	}()
	return ctx
}

func TestAsynchronousSendOutlivesItsContextAndItsMemory(t *testing.T) {
	e := startEmbedded(t, 1)
	p := e.producer(client.ProducerProperties(map[string]string{"producer.type": "async", "queue.buffering.max.ms": "60000"}))
	var want []string
	buffer := make([]byte, 0, 10)
	for i := range 100 {
		ctx, cancel := context.WithCancel(e.ctx)
		fixture.Check(t, p.Send(ctx, record(fmt.Append(buffer, i))))
		cancel()
		want = append(want, fmt.Sprint(i))
	}
	fixture.Check(t, p.Close(within(t, 50*time.Second)))
	e.wantValues(want...)
	wantError(t, p.Send(e.ctx, record("late")), client.ErrClosed)
}

func TestAReusedValueReachesThePartitionerOnFailedAndClose(t *testing.T) {
	type order struct{ Lines []int }
	describe := func(r *client.Record) string { return fmt.Sprint(r.Key, r.Value.(*order).Lines) }
	e := startEmbedded(t, 1)

	for _, hasCallback := range []bool{true, false} {
		var partitioned, failed []string
		noteFailed := func(err *client.SendError) {
			for _, r := range err.Records() {
				failed = append(failed, describe(r))
			}
		}
		n := newNetwork(t)
		options := []client.ProducerOption{
			n.option(), client.SendMode(client.Async),
			client.ValueSerializer(client.SerializerFunc(func(_ string, value any) ([]byte, error) { return json.Marshal(value) })),
			client.PartitionWith(client.PartitionerFunc(func(r *client.Record, _ []byte, _ int) int {
				partitioned = append(partitioned, describe(r))
				return -1 // fails the record
			})),
		}
		if hasCallback {
			options = append(options, client.OnFailed(noteFailed))
		}
		p := e.producer(options...)

		// The partitioner runs only once the topic's metadata has arrived.
		n.freeze(e.Addrs()...)
		key, value := []byte{0}, &order{Lines: []int{0}}
		for range 3 {
			fixture.Check(t, p.Send(e.ctx, &client.Record{Topic: "t", Key: key, Value: value}))
			key[0]++
			value.Lines[0]++
		}
		n.thaw()

		if err, ok := errors.AsType[*client.SendError](p.Close(e.ctx)); ok {
			noteFailed(err)
		}
		fixture.Equal(t, partitioned, "[0] [0]", "[1] [1]", "[2] [2]")
		fixture.Equal(t, failed, partitioned...)
	}
}

func TestFlushReturnsUnreportedFailuresOnceAndInBoundedMemory(t *testing.T) {
	e := startEmbedded(t, 1)
	e.Stop(0)
	var log bytes.Buffer
	p := e.producer(client.SendMode(client.Async), client.Logger(slog.New(slog.NewTextHandler(&log, nil))))
	for i := range 1500 {
		fixture.Check(t, p.Send(e.ctx, record(i)))
	}
	err := p.Flush(e.ctx)
	failure, ok := errors.AsType[*client.SendError](err)
	if !ok || len(failure.Failed) != 1000 || !strings.Contains(err.Error(), "1500 records") {
		t.Fatalf("Flush returned %v", err)
	}
	fixture.Check(t, p.Close(e.ctx))
	if !strings.Contains(log.String(), "failed to send records") {
		t.Errorf(`log = %q, want "failed to send records"`, &log)
	}
}

func TestCloseReportsEveryRecordAfterItsDeadline(t *testing.T) {
	e := startEmbedded(t, 1)
	reported := 0
	p, _ := e.frozenProducer(client.SendMode(client.Async), client.OnFailed(func(err *client.SendError) {
		if errors.Is(err, client.ErrClosed) {
			reported += len(err.Failed)
		}
	}))
	for i := range 1000 {
		fixture.Check(t, p.Send(e.ctx, record(i)))
	}
	wantError(t, p.Close(within(t, 50*time.Millisecond)), context.DeadlineExceeded)
	if reported != 1000 {
		t.Errorf("%d of 1000 records were reported", reported)
	}
}

func TestCloseGivesUpOnABlockedCallback(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	p := e.producer()
	results := make(chan client.Result)
	fixture.Check(t, p.SendAsync(e.ctx, record("v"), func(r client.Result) { results <- r }))
	if err := p.Close(ended()); !strings.Contains(fmt.Sprint(err), "a callback is blocked") {
		t.Errorf("Close returned %v", err)
	}
	<-results
}

func TestACallbackCanSendFlushAndClose(t *testing.T) {
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	p := e.producer(client.Queue(1, 1000), n.option())
	errs := make(chan error, 2)
	fixture.Check(t, p.SendAsync(e.ctx, record("a"), func(client.Result) {
		errs <- errors.Join(
			p.Send(e.ctx, record("b")),
			p.SendAsync(e.ctx, record("c"), nil),
			p.SendAsync(e.ctx, record("d"), nil), // the queue is full
			p.Flush(e.ctx),
		)
		n.freeze(e.Addrs()...)
		errs <- errors.Join(p.SendAsync(e.ctx, record("e"), nil), p.Close(within(t, 50*time.Millisecond)))
	}))
	fixture.Check(t, <-errs)
	wantError(t, <-errs, context.DeadlineExceeded, client.ErrClosed)
	e.wantValues("a", "b", "c", "d")
}

func TestAnAbandonedRecordStaysQueuedWithinTheBound(t *testing.T) {
	e := startEmbedded(t, 1)
	p, n := e.frozenProducer(client.Idempotent(), client.Queue(1, 1000))
	wantError(t, p.Send(onAccept(t, p), record("abandoned")), client.ErrOutcomeUnknown, context.Canceled)
	err := p.Send(within(t, 50*time.Millisecond), record("no room"))
	if err == nil || errors.Is(err, client.ErrOutcomeUnknown) {
		t.Errorf("a full queue returns %v", err)
	}
	n.thaw()
	fixture.Check(t, p.Close(e.ctx))
	e.wantValues("first", "abandoned")
}

func TestSendAsyncFailsOnlyTheCanceledRecordOfANewTopic(t *testing.T) {
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	n.freeze(e.Addrs()...)
	p := e.producer(n.option())
	ctx, cancel := context.WithCancel(e.ctx)
	canceled := record("canceled")
	var result client.Result
	fixture.Check(t, p.SendAsync(ctx, canceled, func(r client.Result) { result = r }))
	fixture.Check(t, p.SendAsync(e.ctx, record("kept"), nil))
	cancel()
	n.thaw()
	fixture.Check(t, p.Close(e.ctx))
	if result.Record != canceled || !errors.Is(result.Err, context.Canceled) {
		t.Errorf("result = %+v, want context.Canceled for the canceled record", result)
	}
	e.wantValues("kept")
}

func TestTheDeliveryTimeoutHoldsWithoutAResponse(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	p, n := e.frozenProducer(client.Idempotent(), client.DeliveryTimeout(8*time.Second))
	fixture.Check(t, p.SendAsync(e.ctx, record("async"), nil))
	wantError(t, p.Send(e.ctx, record("sync")), client.ErrOutcomeUnknown, kgo.ErrRecordTimeout)
	wantError(t, p.Flush(e.ctx), client.ErrOutcomeUnknown, kgo.ErrRecordTimeout)
	n.thaw()
	real.Until(t, time.Minute, "the queue is empty", func() bool { return p.Stats().Queued == 0 })
	fixture.Check(t, p.Close(e.ctx))
	if stats := p.Stats(); stats.Sent != 1 || stats.Failed != 2 {
		t.Errorf("records were counted twice: %+v", stats)
	}
}

func TestBatchesStayWithinTheLimitOfTheirTopic(t *testing.T) {
	e := startEmbedded(t, 1, barnabastest.WithTopicConfig("t", "max.message.bytes", "100000"))
	records := slices.Repeat([]*client.Record{record(make([]byte, 500))}, 2000)
	fixture.Check(t, e.producer().Send(e.ctx, records...))
	fitsCompressed := record(make([]byte, 200000))
	fixture.Check(t, e.producer(client.Compression("gzip")).Send(e.ctx, fitsCompressed))
	if total := e.total("t"); total != 2001 {
		t.Errorf("%d of 2001 records are stored", total)
	}
	p := e.producer(client.Transactional("id", time.Minute), client.Retries(100, 100*time.Millisecond))
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, records...), p.Commit(e.ctx)))
}

func TestAMissingTopicIsWaitedForOnce(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1, barnabastest.WithProperty("auto.create.topics.enable", "false"))
	p := e.producer(client.Retries(1, 10*time.Millisecond))
	records := slices.Repeat([]*client.Record{{Topic: "missing"}}, 10)
	ctx := within(t, time.Minute) // too short for a wait in each call, or for each record
	for range 10 {
		err := p.Send(ctx, records...)
		wantError(t, err, kerr.UnknownTopicOrPartition)
	}
}

func TestANilKeyIsNoKeyAndNoAcksGivesNoOffset(t *testing.T) {
	e := startEmbedded(t, 2)
	p := e.producer(client.PartitionWith(client.ScalaHash()), client.RequiredAcks(client.NoAcks))
	r := &client.Record{Topic: "t", Key: []byte(nil)}
	results, err := p.SendSync(e.ctx, r, r)
	fixture.Check(t, err)
	if results[0].Partition == results[1].Partition || results[0].Offset != -1 || results[1].Offset != -1 {
		t.Errorf("results = %+v, want different partitions, both with offset -1", results)
	}
}

func TestAnyErrorOfARecordFailsItsTransaction(t *testing.T) {
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	p := e.producer(client.Transactional("id", time.Minute), client.Retries(100, 100*time.Millisecond),
		client.Queue(1, 1000), client.WhenFull(0), n.option())
	for want, send := range map[error]func() error{
		client.ErrSerialize:      func() error { return p.Send(e.ctx, record(struct{}{})) },
		context.Canceled:         func() error { return p.SendAsync(ended(), record("v"), nil) },
		client.ErrOutcomeUnknown: func() error { return p.Send(onAccept(t, p), record("v")) },
		client.ErrQueueFull: func() error {
			return errors.Join(p.SendAsync(e.ctx, record("v"), nil), p.SendAsync(e.ctx, record("v"), nil))
		},
	} {
		fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("aborted"))))
		n.freeze(e.Addrs()...)
		wantError(t, send(), want)
		n.thaw()
		wantError(t, p.Commit(e.ctx), want)
		fixture.Check(t, p.Abort(e.ctx))
	}
	tooLarge := record(make([]byte, 2<<20))
	fixture.Check(t, errors.Join(p.Begin(), p.SendAsync(e.ctx, tooLarge, nil), p.Abort(e.ctx)))
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("committed")), p.Commit(e.ctx), p.Close(e.ctx)))

	_, stream := e.join(client.ConsumerProperties(map[string]string{"isolation.level": "read_committed"}))
	m, err := stream.Next(e.ctx)
	if err != nil || string(m.Value) != "committed" {
		t.Errorf("a read_committed consumer got %q, %v", m.Value, err)
	}
}
