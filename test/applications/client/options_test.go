//go:build interop

package client

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnExplicitPartitionOverridesARegisteredPartitioner(t *testing.T) {
	e := startEmbedded(t, 3)
	byNumber := client.PartitionerFunc(func(r *client.Record, _ []byte, _ int) int { return r.PartitionKey.(int) })
	p := e.producer(
		client.Classes(map[string]any{"ByNumber": byNumber}),
		client.ProducerProperties(map[string]string{"partitioner.class": "ByNumber"}),
		client.PartitionWith(client.RoundRobin()), // the property overrides it
	)
	results, _ := p.SendSync(e.ctx,
		&client.Record{Topic: "t", PartitionKey: 2},
		&client.Record{Topic: "t", PartitionKey: 3},
		&client.Record{Topic: "t", PartitionKey: 2, Partition: new(int32(1))},
		&client.Record{Topic: "t", Partition: new(int32(-1))},
	)
	for i, want := range []int32{2, -1, 1, -1} {
		failed := results[i].Err != nil
		if results[i].Partition != want || failed != (want < 0) {
			t.Errorf("record %d has the result %+v, want partition %d", i, results[i], want)
		}
	}
	if stats := p.Stats(); stats != (client.ProducerStats{Sent: 2, Failed: 2}) {
		t.Errorf("producer stats = %+v, want 2 sent and 2 failed", stats)
	}
}

func TestEachCodecKeepsNullsHeadersAndTimestamps(t *testing.T) {
	e := startEmbedded(t, 1)
	_, stream := e.join()
	headers := []client.Header{{Key: "null"}, {Key: "long", Value: make([]byte, 1000)}}
	created := time.UnixMilli(time.Now().UnixMilli() - 1000)
	for i, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		r := &client.Record{Topic: "t", Key: "", Headers: headers, Timestamp: created.Add(time.Microsecond)}
		fixture.Check(t, e.producer(client.Compression(codec)).Send(e.ctx, r))
		got, err := stream.Next(e.ctx)
		fixture.Check(t, err)
		want := client.Message{Topic: "t", Offset: int64(i), Key: []byte{}, Headers: headers, Timestamp: created}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("with %s, the message is %+v, want %+v", codec, got, want)
		}
	}
	for i, r := range e.stored() {
		if int(r.Attrs.CompressionType()) != i {
			t.Errorf("record %d has the codec %d", i, r.Attrs.CompressionType())
		}
	}
}

func TestAFullQueueEndsTheLingeringOfANewTopic(t *testing.T) {
	e := startEmbedded(t, 1)
	for _, mode := range []client.Mode{client.Sync, client.Async} {
		p := e.producer(client.SendMode(mode), client.Queue(2, 1000), client.Batches(0, 1000, time.Minute))
		fixture.Check(t, p.Send(within(t, 50*time.Second), record("a"), record("b"), record("c")))
		fixture.Check(t, p.Close(e.ctx))
	}
	e.wantValues("a", "b", "c", "a", "b", "c")
}

func TestTheRecordLimitOfBatchesEndsTheLingering(t *testing.T) {
	e := startEmbedded(t, 1)
	p := e.producer(client.SendMode(client.Async), client.Batches(2, 1000, time.Minute))
	_, err := p.SendSync(e.ctx, record("first"))
	fixture.Check(t, err)
	sent := make(chan error, 1)
	fixture.Check(t, p.Send(e.ctx, record("a")))
	fixture.Check(t, p.SendAsync(e.ctx, record("b"), func(r client.Result) { sent <- r.Err }))
	select {
	case err := <-sent:
		fixture.Check(t, err)
	case <-time.After(50 * time.Second):
		t.Error("the records still linger")
	}
}

func TestAConsumerNamesWhyItHasNoRecord(t *testing.T) {
	e := startEmbedded(t, 1)
	c, stream := e.join(client.OffsetReset(client.FailReset), client.NextTimeout(time.Millisecond))
	_, err := stream.Next(e.ctx)
	if err == nil || !strings.Contains(err.Error(), "has no offset") {
		t.Errorf("Next returned %v", err)
	}
	_, err = stream.Next(e.ctx)
	wantError(t, err, client.ErrTimeout)
	_, err = c.Streams(e.ctx, map[string]int{"t": 1})
	wantError(t, err, client.ErrStarted)
	c.Close()
	_, err = stream.Next(e.ctx)
	wantError(t, err, client.ErrClosed)
	wantError(t, c.Commit(e.ctx), client.ErrClosed)
}

func TestARebalanceReleasesOnlyThePartitionsThatMove(t *testing.T) {
	e := startEmbedded(t, 2)
	released := make(chan []int32, 2)
	listener := client.Listener{BeforeRelease: func(partitions map[string][]int32, commit func(context.Context) error) {
		if err := commit(context.Background()); err != nil {
			t.Error(err)
		}
		released <- partitions["t"]
	}}
	_, stream := e.join(client.ConsumerID("a"), client.AutoCommit(0), client.OnRebalance(listener))
	fixture.Check(t, e.producer().Send(e.ctx, &client.Record{Topic: "t", Partition: new(int32(1))}))
	e.wantNext(stream, 0)
	_, _ = stream.Next(ended()) // finishes that record
	e.join(client.ConsumerID("b"))
	if got := <-released; !slices.Equal(got, []int32{1}) {
		t.Errorf("the released partitions are %v", got)
	}
	if kept, moved := e.committed("t", 0), e.committed("t", 1); kept != -1 || moved != 1 {
		t.Errorf("the committed offsets are %d and %d", kept, moved)
	}
}

func TestAConsumerKeepsRetryingAFailedRebalance(t *testing.T) {
	e := startEmbedded(t, 1)
	owner := znode.ConsumerOwnerPath("g", "t", 0)
	_, _, err := e.zk.CreateRecursive(e.ctx, owner, []byte("other"), zookeeper.Ephemeral)
	fixture.Check(t, err)
	started := make(chan struct{})
	c, err := client.NewConsumer(e.ctx,
		client.ZooKeeper(e.ZooKeeper()), client.Group("g"), client.Logger(quiet), client.SessionTimeout(30*time.Second),
		client.Rebalances(1, 10*time.Millisecond),
		client.OnRebalance(client.Listener{BeforeStart: func(map[string][]int32) { close(started) }}),
	)
	fixture.Check(t, err)
	defer c.Close()
	_, err = c.Streams(e.ctx, map[string]int{"t": 1})
	wantError(t, err, client.ErrRebalance)
	fixture.Check(t, e.zk.Delete(e.ctx, owner, zookeeper.AnyVersion))
	select {
	case <-started:
	case <-e.ctx.Done():
		t.Error("the consumer never claimed the partition")
	}
}

func TestDualStorageStartsAtTheLargerOffset(t *testing.T) {
	e := startEmbedded(t, 1, barnabastest.WithProperty("offsets.topic.num.partitions", "1"))
	e.fill("t", 5)
	for offset, storage := range []client.Storage{client.InKafka, client.InBoth, client.InZooKeeper, client.InBoth, client.InKafka} {
		c, stream := e.join(client.OffsetStorage(storage))
		e.wantNext(stream, int64(offset))
		_, _ = stream.Next(ended()) // finishes that record
		c.Close()
	}
}

func TestEachConcurrentCloseWaitsUntilTheConsumerHasLeft(t *testing.T) {
	e := startEmbedded(t, 1)
	c, _ := e.join()
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			c.Close()
			_, registered, err := e.zk.Exists(e.ctx, znode.ConsumerIDPath("g", c.ID()))
			if registered || err != nil {
				t.Errorf("after Close, registered is %v: %v", registered, err)
			}
		})
	}
	callers.Wait()
}

func TestAConsumerNamesAWrongTopicOrPort(t *testing.T) {
	e := startEmbedded(t, 1)
	log := &logCounter{text: "topic=misspelled"}
	e.joinOn("misspelled", log.option())
	if lines := log.lines.Load(); lines != 1 {
		t.Errorf("%d lines name the topic", lines)
	}
	_, err := client.NewConsumer(e.ctx, client.ZooKeeper(e.Addrs()[0]), client.Group("g"),
		client.ConsumerProperties(map[string]string{"zookeeper.connection.timeout.ms": "100"}))
	if err == nil || !strings.Contains(err.Error(), "not a broker's") {
		t.Errorf("NewConsumer returned %v", err)
	}
}

func TestAProducerFlushesByItselfUnderManualFlushing(t *testing.T) {
	e := startEmbedded(t, 1)
	p := e.producer(client.Native(kgo.ManualFlushing()))
	fixture.Check(t, p.Send(e.ctx, record("waited for")))
	fixture.Check(t, p.SendAsync(e.ctx, record("flushed"), nil))
	fixture.Check(t, p.Flush(e.ctx))
}
