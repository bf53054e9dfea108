//go:build interop

package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var quiet = slog.New(slog.DiscardHandler)

// embedded is a cluster in the test's process, which has the topic "t".
type embedded struct {
	*barnabastest.Cluster
	t     *testing.T
	ctx   context.Context
	admin *kadm.Client
	zk    *zookeeper.Client
}

func startEmbedded(t *testing.T, partitions int, options ...barnabastest.Option) *embedded {
	t.Helper()
	c := barnabastest.Start(t, append(options, barnabastest.WithTopic("t", partitions), barnabastest.WithLogger(quiet))...)
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.MetadataMinAge(10*time.Millisecond))
	fixture.Check(t, err)
	t.Cleanup(k.Close)
	return &embedded{c, t, within(t, 5*time.Minute), kadm.NewClient(k), zookeeperClient(t, c.ZooKeeper())}
}

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func record(value any) *client.Record { return &client.Record{Topic: "t", Value: value} }

func (e *embedded) producer(options ...client.ProducerOption) *client.Producer {
	e.t.Helper()
	defaults := []client.ProducerOption{client.Brokers(e.Addrs()...), client.Logger(quiet)}
	p, err := client.NewProducer(append(defaults, options...)...)
	fixture.Check(e.t, err)
	e.t.Cleanup(func() { _ = p.Close(ended()) })
	return p
}

// fill appends n records to a topic.
func (e *embedded) fill(topic string, n int) {
	e.t.Helper()
	p := e.producer(client.SendMode(client.Async), client.Idempotent(), client.Retries(1000, 20*time.Millisecond))
	for i := range n {
		fixture.Check(e.t, p.Send(e.ctx, &client.Record{Topic: topic, Value: fmt.Sprint(i)}))
	}
	fixture.Check(e.t, p.Close(e.ctx))
}

// join starts a member of the group "g" with one stream of "t".
func (e *embedded) join(options ...client.ConsumerOption) (*client.Consumer, *client.Stream) {
	e.t.Helper()
	return e.joinOn("t", options...)
}

func (e *embedded) joinOn(topic string, options ...client.ConsumerOption) (*client.Consumer, *client.Stream) {
	e.t.Helper()
	defaults := []client.ConsumerOption{
		client.ZooKeeper(e.ZooKeeper()), client.Group("g"), client.Logger(quiet),
		client.SessionTimeout(30 * time.Second), client.Rebalances(1000, 100*time.Millisecond),
	}
	c, err := client.NewConsumer(e.ctx, append(defaults, options...)...)
	fixture.Check(e.t, err)
	e.t.Cleanup(c.Close)
	streams, err := c.Streams(e.ctx, map[string]int{topic: 1})
	fixture.Check(e.t, err)
	return c, streams[topic][0]
}

// committed returns the offset of the group "g", or -1.
func (e *embedded) committed(topic string, partition int32) int64 {
	e.t.Helper()
	path := znode.ConsumerOffsetPath("g", topic, partition)
	_, exists, err := e.zk.Exists(e.ctx, path)
	fixture.Check(e.t, err)
	if !exists {
		return -1
	}
	data, _, err := e.zk.Get(e.ctx, path)
	fixture.Check(e.t, err)
	offset, err := znode.DecodeConsumerOffset(data)
	fixture.Check(e.t, err)
	return offset
}

func (e *embedded) awaitExpiry(c *client.Consumer) {
	e.t.Helper()
	real.Until(e.t, time.Minute, "the session expires", func() bool {
		_, exists, err := e.zk.Exists(e.ctx, znode.ConsumerIDPath("g", c.ID()))
		return err == nil && !exists
	})
}

// total adds up the end offsets of a topic.
func (e *embedded) total(topic string) (total int64) {
	e.t.Helper()
	real.Until(e.t, time.Minute, "the end offsets are listed", func() bool {
		ends, err := e.admin.ListEndOffsets(e.ctx, topic)
		total = 0
		ends.Each(func(end kadm.ListedOffset) { total += end.Offset })
		return err == nil && ends.Error() == nil
	})
	return total
}

// stored reads all of "t" with franz-go.
func (e *embedded) stored() (records []*kgo.Record) {
	e.t.Helper()
	drain(e.t, e.Addrs()[0], "t", int(e.total("t")), func(r *kgo.Record) { records = append(records, r) })
	return records
}

func (e *embedded) wantValues(want ...string) {
	e.t.Helper()
	var got []string
	for _, r := range e.stored() {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		e.t.Errorf("the topic has %q, want %q", got, want)
	}
}

func (e *embedded) deleteBefore(topic string, offset int64) {
	e.t.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	real.Until(e.t, time.Minute, "the records are deleted", func() bool {
		deleted, err := e.admin.DeleteRecords(e.ctx, offsets)
		return err == nil && deleted.Error() == nil
	})
}

// deleteTopic returns once ZooKeeper no longer has "t".
func (e *embedded) deleteTopic() {
	e.t.Helper()
	_, err := e.admin.DeleteTopic(e.ctx, "t")
	fixture.Check(e.t, err)

	real.Until(e.t, time.Minute, "the topic is deleted", func() bool {
		_, exists, err := e.zk.Exists(e.ctx, znode.TopicPath("t"))
		return err == nil && !exists
	})
}

func (e *embedded) createTopic(partitions int32) {
	e.t.Helper()
	real.Until(e.t, time.Minute, "the topic is created", func() bool {
		_, err := e.admin.CreateTopic(e.ctx, partitions, 1, nil, "t")
		return err == nil
	})
}

func wantError(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("the error is %v, want %v", err, target)
		}
	}
}

// logCounter counts the lines of a client's log that contain a text.
type logCounter struct {
	text  string
	lines atomic.Int64
}

func (l *logCounter) option() client.Option {
	return client.Logger(slog.New(slog.NewTextHandler(l, nil)))
}

func (l *logCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		l.lines.Add(1)
	}
	return len(line), nil
}
