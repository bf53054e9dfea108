//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// newClient returns an idempotent acks=all client that retries promptly.
func newClient(addr string, opts ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addr), kgo.DisableClientMetrics(), kgo.MetadataMinAge(10 * time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond }),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}, opts...)...))
}

// client returns a client of the system, which the caller closes.
func (s *system) client(opts ...kgo.Opt) *kgo.Client {
	return newClient(s.addr(), slices.Concat(s.clientOptions, opts)...)
}

// listsBrokers returns a check that a broker's metadata has at least n brokers.
func listsBrokers(n int, opts ...kgo.Opt) func(context.Context, string) error {
	return func(ctx context.Context, addr string) error {
		if err := accepts(ctx, addr); err != nil {
			return err
		}
		c := newClient(addr, opts...)
		defer c.Close()
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.SeedBrokers()[0])
		if err == nil && len(response.Brokers) < n {
			return fmt.Errorf("%d of %d brokers are registered", len(response.Brokers), n)
		}
		return err
	}
}

// namePrefix begins the names of topics, groups and transactional ids.
const namePrefix = "bench"

var names atomic.Int64

func newName() string { return fmt.Sprint(namePrefix, names.Add(1)) }

// topic has a replica on every broker. The brokers lead its partitions in turn.
type topic struct {
	system  *system
	name    string
	admin   *kgo.Client
	clients []*kgo.Client // closed with the topic
}

// createTopic returns once every partition has a record. Configs are name=value.
func createTopic(ctx context.Context, s *system, partitions int, configs ...string) (*topic, error) {
	t := &topic{system: s, name: newName()}
	t.admin = t.client()
	want := kmsg.CreateTopicsRequestTopic{Topic: t.name, NumPartitions: -1, ReplicationFactor: -1}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		want.Configs = append(want.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	var first []*kgo.Record
	for p := range partitions {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p)}
		for i := range s.brokers {
			assignment.Replicas = append(assignment.Replicas, int32(s.firstID+(p+i)%len(s.brokers)))
		}
		want.ReplicaAssignment = append(want.ReplicaAssignment, assignment)
		first = append(first, &kgo.Record{Partition: int32(p), Key: []byte("first"), Value: event(p)})
	}
	response, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{want}, TimeoutMillis: 60_000}).RequestWith(ctx, t.admin)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err == nil || errors.Is(err, kerr.RequestTimedOut) { // the creation continues, and the records wait for it
		err = t.admin.ProduceSync(ctx, first...).FirstErr()
	}
	if err != nil {
		t.admin.Close()
		return nil, fmt.Errorf("creating a topic: %w", err)
	}
	return t, nil
}

func (t *topic) client(opts ...kgo.Opt) *kgo.Client {
	c := t.system.client(append(opts, kgo.DefaultProduceTopic(t.name))...)
	t.clients = append(t.clients, c)
	return c
}

// close deletes the topic and waits until its records are gone, so that neither their
// writeback nor their deletion falls into another system's round.
func (t *topic) close(ctx context.Context) error {
	for _, c := range t.clients[1:] {
		c.Close()
	}
	request := &kmsg.DeleteTopicsRequest{TopicNames: []string{t.name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &t.name}}, TimeoutMillis: 60_000}
	_, err := request.RequestWith(ctx, t.admin)
	t.admin.Close()
	if err != nil {
		return err
	}
	const few = 12
	return await(ctx, func() error {
		for _, p := range t.system.brokers {
			left := must(filepath.Glob(filepath.Join(p.data(), t.name+"-*")))
			if len(left) > few || slices.ContainsFunc(left, func(dir string) bool { return !strings.HasSuffix(dir, "-delete") }) {
				return errors.New("the topic was not deleted")
			}
			// A broker may take a second to remove a renamed directory. A few empty ones do no harm.
			for _, segment := range must(filepath.Glob(filepath.Join(p.data(), t.name+"-*", "*.log"))) {
				_ = os.Truncate(segment, 0) // it may be gone
			}
		}
		return nil
	})
}

// closeInto is for defer: it adds the error of a close to *err.
func closeInto(ctx context.Context, err *error, c interface{ close(context.Context) error }) {
	if ctx.Err() != nil { // what a round leaves after its timeout would burden all later ones
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
	}
	*err = errors.Join(*err, c.close(ctx))
}

// produce sends records until next returns nil, and waits for their acknowledgements.
func produce(ctx context.Context, c *kgo.Client, next func(i int) *kgo.Record) (n int, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	acknowledged := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
	}
	for r := next(0); r != nil && ctx.Err() == nil; r = next(n) {
		c.Produce(ctx, r, acknowledged)
		n++
	}
	return n, errors.Join(c.Flush(ctx), context.Cause(ctx))
}

// readFrame reads a size-prefixed message, reusing the buffer.
func readFrame(r io.Reader, buffer []byte) ([]byte, error) {
	buffer = append(buffer[:0], 0, 0, 0, 0)
	if _, err := io.ReadFull(r, buffer); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(buffer))
	buffer = slices.Grow(buffer[:0], n)[:n]
	_, err := io.ReadFull(r, buffer)
	return buffer, err
}

// batchHeader is the size of the header of a v2 record batch.
const batchHeader = 61

// batchRecords reads the count in the header of a v2 record batch.
func batchRecords(b []byte) int { return int(binary.BigEndian.Uint32(b[57:])) }

type kafkaQueue struct {
	*topic
	producer *kgo.Client
}

func openKafka(ctx context.Context, s *system, o queueOptions) (queue, error) {
	var configs []string
	if o.fsync {
		configs = []string{"flush.messages=1"}
	}
	t, err := createTopic(ctx, s, 1, configs...)
	if err != nil {
		return nil, err
	}
	if o.batch > 1 { // ProduceSync ends the linger
		return kafkaQueue{t, t.client(kgo.ProducerLinger(5 * time.Millisecond))}, nil
	}
	return kafkaQueue{t, t.admin}, nil
}

func (q kafkaQueue) send(ctx context.Context, n int) error {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Value: event(i)}
	}
	return q.producer.ProduceSync(ctx, records...).FirstErr()
}

func (q kafkaQueue) receive(ctx context.Context, n int) error {
	return consume(ctx, q.client(kgo.ConsumeTopics(q.name)), n, func(*kgo.Record) {})
}
