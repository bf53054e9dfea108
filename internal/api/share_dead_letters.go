package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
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

	// The sizes of a letter and of a batch of several. They shrink if the leader rejects a
	// batch, as it does when the topic's codec enlarges it.
	maxLetter, maxBatch int

	batch   *record.Builder
	bare    int              // the letters in batch that are without the record's copy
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
		before := slices.Clone(d.pending)
		d.collect()
		if err = d.send(ctx); d.shrink(err) {
			d.pending, err = before, nil
		}
		d.batch.Reset(deadLetterOptions)
		d.inBatch, d.bare = nil, 0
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
	d.maxLetter = int(min(d.config.MaxMessageBytes, d.config.SegmentBytes))
	d.maxBatch = min(d.maxLetter, deadLetterBatch)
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

// letter is a record for the dead-letter topic.
type letter struct {
	key, value []byte
	headers    []record.Header
}

// size is an upper bound for a batch of only this letter.
func (l *letter) size() int {
	size := record.BatchHeaderSize + 32 + len(l.key) + len(l.value)
	for _, h := range l.headers {
		size += len(h.Key) + len(h.Value) + 10
	}
	return size
}

// Why a letter lacks the copy of its record.
const (
	copyTooLarge = "The record is too large for the dead-letter topic."
	copyDeleted  = "The record was deleted from the log."
	copyInvalid  = "The record cannot be decoded."
)

// compose returns the letter of the next pending record, with a copy of r if it is not nil.
func (d *deadLetters) compose(r *record.Record, omitted string) (out letter) {
	l, from := d.pending[0], d.from
	if d.copies && r != nil {
		out = letter{r.Key, r.Value, r.Headers.All()}
	}
	if out.key == nil && d.config.Compact { // which rejects a record without a key
		out.key = fmt.Appendf(nil, "%s:%s:%d:%d", from.Key.Group, from.Replica.Topic, from.Key.Partition, l.First)
	}
	header := func(name, value string) {
		out.headers = append(out.headers, record.Header{Key: "__dlq.errors." + name, Value: []byte(value)})
	}
	header("topic", from.Replica.Topic)
	header("partition", strconv.Itoa(int(from.Key.Partition)))
	header("offset", strconv.FormatInt(l.First, 10))
	header("group", from.Key.Group)
	header("delivery.count", strconv.Itoa(int(l.Deliveries)))
	if l.Rejected {
		header("message", "Offset rejected by client.")
	} else {
		header("message", "Offset delivery count exceeded the threshold.")
	}
	if d.copies && r == nil {
		header("copy.omitted", omitted)
	}
	return out
}

// add adds the next pending record. If r is nil, omitted says why.
func (d *deadLetters) add(r *record.Record, omitted string) error {
	l, offset := d.compose(r, omitted), d.pending[0].First
	switch size := l.size(); {
	case size > d.maxLetter && d.copies && r != nil:
		return d.add(nil, copyTooLarge)
	case size > d.maxLetter:
		d.skipped = fmt.Errorf("max.message.bytes is too small even for the headers of a dead letter, about %d bytes", size)
		d.advance(offset, false)
	case d.batch.Count() > 0 && d.batch.Size()+size > d.maxBatch:
		return errBatchFull
	default:
		d.batch.Append(d.b.Now().UnixMilli(), l.key, l.value, l.headers...)
		if d.advance(offset, true); d.copies && r == nil {
			d.bare++
		}
	}
	return nil
}

// collect fills the batch. It holds one batch of the source at a time, and counts as a
// decompression for that long.
func (d *deadLetters) collect() {
	d.b.Limits.decompressions.Enter()
	defer d.b.Limits.decompressions.Leave()
	log := d.from.Replica.Records()
	for full := error(nil); full == nil && len(d.pending) > 0; {
		offset := d.pending[0].First
		if offset < log.StartOffset() {
			full = d.add(nil, copyDeleted)
			continue
		}
		switch source, err := d.readBatch(log, offset); {
		case err == nil:
			full = d.collectBatch(source, offset)
		case !d.copies && !errors.Is(err, replica.ErrPending):
			full = d.add(nil, "")
		default: // a repair may restore it
			d.skipped = fmt.Errorf("reading offset %d to copy it: %w", offset, err)
			d.advance(offset, false)
		}
	}
}

func (d *deadLetters) readBatch(log replica.Records, offset int64) (record.Batch, error) {
	s, err := log.Read(offset, 1, d.from.Replica.HighWatermark(), true)
	if err != nil {
		return nil, err
	}
	defer s.Release()
	set := make([]byte, s.Len)
	if _, err := s.ReadAt(set, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	split := record.Split(set)
	if !split.Next() {
		return nil, errors.New("it is not committed on this leader yet")
	}
	return split.Batch(), split.Batch().Check()
}

// collectBatch adds the pending records of source, from offset on. It fails only with errBatchFull.
func (d *deadLetters) collectBatch(source record.Batch, offset int64) (full error) {
	err := source.Each(maxDeadLetterSource, func(r *record.Record) error {
		if full = d.addCompacted(r.Offset - 1); full == nil && len(d.pending) > 0 && d.pending[0].First == r.Offset && !source.Control() {
			full = d.add(r, "")
		}
		return full
	})
	last := max(offset, source.LastOffset())
	if err == nil {
		return d.addCompacted(last)
	}
	for full == nil && len(d.pending) > 0 && d.pending[0].First <= last { // its checksum is right, so no retry helps
		full = d.add(nil, copyInvalid)
	}
	return full
}

// addCompacted handles the pending offsets up to last, whose records compaction has removed.
// Only rejected ones get a letter: the others may have been gaps at every delivery.
func (d *deadLetters) addCompacted(last int64) (err error) {
	for err == nil && len(d.pending) > 0 && d.pending[0].First <= last {
		if l := d.pending[0]; l.Rejected {
			err = d.add(nil, copyDeleted)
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
	}
	if d.bare > 0 {
		d.from.Warn("dead letters were written without the copy of their record", "topic", d.to.Topic, "letters", d.bare)
	}
	d.written = append(d.written, d.inBatch...)
	return nil
}

// shrink reports whether the batch was rejected for its size, and makes the next one smaller.
func (d *deadLetters) shrink(err error) bool {
	switch {
	case !errors.Is(err, wire.MessageTooLarge) && storage.Code(err) != wire.RecordListTooLarge:
		return false
	case d.batch.Count() > 1:
		d.maxBatch = d.batch.Size() / 2
	default:
		d.maxLetter = d.batch.Size() - 1
	}
	return true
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
