package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	deadLetterTimeout = 15 * time.Second
	// deadLetterBatch is the size at which a batch of dead letters is sent.
	deadLetterBatch = 256 << 10
	// maxDeadLetterSource bounds a decompressed batch that dead letters are copied from.
	maxDeadLetterSource = 256 << 20
)

// deadLetters writes some dead letters of one share partition (KIP-1191).
type deadLetters struct {
	b       *Broker
	from    *delivery.Partition
	to      wire.TopicPartition
	config  *config.Topic // of to
	copies  bool
	pending []delivery.Letter // what is left, in order

	batch   *record.Builder
	inBatch []delivery.Range // the offsets that are done once batch is committed
	written []delivery.Range
	skipped error // why a record was left for the next attempt
}

// WriteDeadLetters is delivery.Options.DeadLetters.
func (b *Broker) WriteDeadLetters(ctx context.Context, p *delivery.Partition, c *config.Group, letters []delivery.Letter) ([]delivery.Range, error) {
	ctx, cancel := context.WithTimeout(ctx, deadLetterTimeout)
	defer cancel()
	d := &deadLetters{b: b, from: p, copies: c.DeadLetterCopy, pending: letters, batch: record.NewBuilder(deadLetterOptions)}
	err := d.findTopic(ctx, c.DeadLetterTopic)
	for err == nil && len(d.pending) > 0 {
		if err = d.collect(); err == nil {
			err = d.send(ctx)
		}
	}
	if err = errors.Join(err, d.skipped); err != nil {
		err = fmt.Errorf("topic %s: %w", c.DeadLetterTopic, err)
	}
	return d.written, err
}

var deadLetterOptions = record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch}

func (d *deadLetters) findTopic(ctx context.Context, name string) error {
	b, c := d.b, d.b.Config.Load()
	if err := c.CheckDeadLetterTopic(name); err != nil {
		return err
	}
	if b.Metadata.Topic(name) == nil && c.Bool("errors.deadletterqueue.auto.create.topics.enable") {
		w := topicRequest{name: name, partitions: -1, factor: -1, configs: map[string]string{config.DeadLetterTopicKey: "true"}}
		t, err := b.planTopic(ctx, w, b.topicNames(ctx))
		if err == nil {
			err = b.createTopics(ctx, []controller.NewTopic{t})[0]
		}
		if err != nil {
			return err
		}
		b.waitForLeaders(ctx, autoCreateTimeout, map[string]int{name: len(t.Assignment)})
	}
	topic := b.Metadata.Topic(name)
	if topic == nil || len(topic.Partitions) == 0 {
		return errors.New("it does not exist")
	}
	overrides, err := b.topicConfig(ctx, name)
	if err != nil {
		return err
	}
	if !strings.EqualFold(strings.TrimSpace(overrides[config.DeadLetterTopicKey]), "true") {
		return errors.New(config.DeadLetterTopicKey + " is not true")
	}
	d.config, _ = c.Topic(overrides) // invalid overrides do not apply there either
	d.to = wire.TopicPartition{Topic: name, Partition: d.from.Key.Partition % int32(len(topic.Partitions))}
	return nil
}

// advance drops the pending offsets up to last, which are done with the batch unless
// they are skipped.
func (d *deadLetters) advance(last int64, done bool) {
	for len(d.pending) > 0 && d.pending[0].First <= last {
		l := &d.pending[0]
		if done {
			d.inBatch = append(d.inBatch, delivery.Range{First: l.First, Last: min(l.Last, last)})
		}
		if l.First = last + 1; l.First > l.Last {
			d.pending = d.pending[1:]
		}
	}
}

var errBatchFull = errors.New("the batch is full")

// add adds the next pending record, which is nil if the log no longer has it.
func (d *deadLetters) add(r *record.Record) error {
	l := d.pending[0]
	cause := "Offset delivery count exceeded the threshold."
	if l.Rejected {
		cause = "Offset rejected by client."
	}
	var key, value []byte
	var headers []record.Header
	if d.copies && r != nil {
		key, value, headers = r.Key, r.Value, r.Headers.All()
	}
	for _, h := range [][2]string{
		{"topic", d.from.Replica.Topic}, {"partition", strconv.Itoa(int(d.from.Key.Partition))}, {"offset", strconv.FormatInt(l.First, 10)},
		{"group", d.from.Key.Group}, {"delivery.count", strconv.Itoa(int(l.Deliveries))}, {"message", cause},
	} {
		headers = append(headers, record.Header{Key: "__dlq.errors." + h[0], Value: []byte(h[1])})
	}
	size := record.BatchHeaderSize + 32 + len(key) + len(value)
	for _, h := range headers {
		size += len(h.Key) + len(h.Value) + 10
	}
	switch limit := int(d.config.MaxMessageBytes); {
	case size > limit:
		d.skipped = fmt.Errorf("the dead letter of offset %d has about %d bytes, more than max.message.bytes", l.First, size)
		d.advance(l.First, false)
	case d.batch.Count() > 0 && d.batch.Size()+size > min(limit, deadLetterBatch):
		return errBatchFull
	default:
		d.batch.Append(d.b.Now().UnixMilli(), key, value, headers...)
		d.advance(l.First, true)
	}
	return nil
}

// collect fills the batch. It holds one batch of the source at a time, and counts as a
// decompression for that long.
func (d *deadLetters) collect() (err error) {
	d.b.Limits.decompressions.Enter()
	defer d.b.Limits.decompressions.Leave()
	log := d.from.Replica.Log()
	for err == nil && len(d.pending) > 0 {
		if first := d.pending[0].First; first < log.StartOffset() {
			err = d.add(nil)
		} else {
			err = d.collectBatch(log, first)
		}
	}
	if err == errBatchFull {
		return nil
	}
	return err
}

func (d *deadLetters) collectBatch(log *storage.Log, offset int64) error {
	s, err := log.Read(offset, 1, d.from.Replica.HighWatermark(), true)
	if err != nil {
		return err
	}
	defer s.Release()
	set := make([]byte, s.Len)
	if _, err := s.ReadAt(set, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	split := record.Split(set)
	if !split.Next() {
		return fmt.Errorf("offset %d cannot be read yet", offset)
	}
	source := split.Batch()
	if err := source.Check(); err != nil {
		return err
	}
	var full error
	err = source.Each(maxDeadLetterSource, func(r *record.Record) error {
		if full = d.addCompacted(r.Offset - 1); full == nil && len(d.pending) > 0 && d.pending[0].First == r.Offset && !source.Control() {
			full = d.add(r)
		}
		return full
	})
	if full != nil {
		return full
	}
	if err == nil {
		err = d.addCompacted(max(offset, source.LastOffset()))
	}
	return err
}

// addCompacted handles the pending offsets up to last, whose records compaction has removed.
// Only rejected ones get a letter: the others may have been gaps at every delivery.
func (d *deadLetters) addCompacted(last int64) (err error) {
	for err == nil && len(d.pending) > 0 && d.pending[0].First <= last {
		if l := d.pending[0]; l.Rejected {
			err = d.add(nil)
		} else {
			d.advance(min(l.Last, last), true)
		}
	}
	return err
}

// send commits the batch on all in-sync replicas.
func (d *deadLetters) send(ctx context.Context) error {
	if d.batch.Count() > 0 {
		set, err := d.batch.Build()
		if err != nil {
			return err
		}
		if leader, _ := d.b.currentLeader(d.to.Topic, d.to.Partition); leader == d.b.ID {
			err = d.appendHere(ctx, set)
		} else {
			err = d.produce(ctx, leader, set)
		}
		if err != nil {
			return err
		}
		d.batch.Reset(deadLetterOptions)
	}
	d.written, d.inBatch = append(d.written, d.inBatch...), nil
	return nil
}

// deadLetterVersion is the version of Produce that dead letters are written with.
const deadLetterVersion = 9

// ackChannel is a replica.AckWaiter of capacity 1.
type ackChannel chan wire.Code

func (c ackChannel) Acked(_ int, code wire.Code) { c <- code }

func (d *deadLetters) appendHere(ctx context.Context, set []byte) error {
	p := d.b.Replicas.Partition(d.to)
	if p == nil {
		return wire.NotLeaderOrFollower
	}
	checked, err := d.b.Limits.validate(set, validateOptions(d.config, deadLetterVersion, d.b.Now().UnixMilli()))
	if err != nil {
		return err
	}
	info, err := p.Append(storage.AppendRequest{Records: checked.Set, LogAppendTime: checked.LogAppendTime}, true)
	if err != nil {
		return err
	}
	p.CountAppend(&info, len(set))
	acked := make(ackChannel, 1)
	if code, done := p.Await(info.LastOffset+1, acked, 0); done {
		return code.Err()
	}
	select {
	case code := <-acked:
		return code.Err()
	case <-ctx.Done():
		p.CancelAwait(acked)
		return ctx.Err()
	}
}

func (d *deadLetters) produce(ctx context.Context, leader int32, set []byte) error {
	response, err := d.b.Shares.Produce(ctx, leader, &kmsg.ProduceRequest{
		Version: deadLetterVersion, Acks: -1, TimeoutMillis: int32(deadLetterTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: d.to.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: d.to.Partition, Records: set}}}},
	})
	if err != nil {
		return err
	}
	if topics := response.(*kmsg.ProduceResponse).Topics; len(topics) == 1 && len(topics[0].Partitions) == 1 {
		return wire.Code(topics[0].Partitions[0].ErrorCode).Err()
	}
	return wire.UnknownServerError
}
