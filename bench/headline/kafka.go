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

// listsItself checks that a broker is in its own metadata.
func listsItself(ctx context.Context, addr string) error {
	if err := accepts(ctx, addr); err != nil {
		return err
	}
	c := newClient(addr)
	defer c.Close()
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.SeedBrokers()[0])
	if err == nil && len(response.Brokers) == 0 {
		return errors.New("the broker is not registered")
	}
	return err
}

var names atomic.Int64

func newName() string { return fmt.Sprint("bench", names.Add(1)) }

// topic has one partition.
type topic struct {
	system  *system
	name    string
	admin   *kgo.Client
	clients []*kgo.Client // closed with the topic
}

// createTopic returns once the topic has a record. Configs are name=value.
func createTopic(ctx context.Context, s *system, configs ...string) (*topic, error) {
	t := &topic{system: s, name: newName()}
	t.admin = t.client()
	want := kmsg.CreateTopicsRequestTopic{Topic: t.name, NumPartitions: -1, ReplicationFactor: -1}
	want.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{0}}}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		want.Configs = append(want.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	response, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{want}, TimeoutMillis: 60_000}).RequestWith(ctx, t.admin)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err == nil || errors.Is(err, kerr.RequestTimedOut) { // the creation continues, and the records wait for it
		err = t.admin.ProduceSync(ctx, &kgo.Record{Key: []byte("first"), Value: event(0)}).FirstErr()
	}
	if err != nil {
		t.admin.Close()
		return nil, fmt.Errorf("creating a topic: %w", err)
	}
	return t, nil
}

func (t *topic) client(opts ...kgo.Opt) *kgo.Client {
	c := newClient(t.system.addr(), append(opts, kgo.DefaultProduceTopic(t.name))...)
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
	t, err := createTopic(ctx, s, configs...)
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
	c := q.client(kgo.ConsumeTopics(q.name))
	for n > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		n -= fetches.NumRecords()
	}
	return nil
}
