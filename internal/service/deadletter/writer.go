// Package deadletter writes the records that a share group has given up on to its dead-letter topic
// (KIP-1191). It keeps no state between calls: package delivery retries what was not written.
//
// Invariants:
//  1. A letter is reported as written only once all in-sync replicas have it.
package deadletter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service/clients"
	"barnabas/internal/service/configstore"
	"barnabas/internal/service/creation"
	"barnabas/internal/service/limits"
	"barnabas/internal/service/routing"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Options are the arguments of [New].
type Options struct {
	BrokerID   int32
	Config     *config.Dynamic
	Metadata   *metadata.Cache
	Replicas   *replica.Manager
	Partitions *routing.Partitions
	Creator    *creation.Creator
	Configs    *configstore.Store
	Limits     limits.Limits
	TopicUsers *clients.Topics
	Now        func() time.Time // the cluster's clock
	// Send reaches another broker. It needs connections of its own, so that a slow dead-letter
	// topic does not delay acknowledgements.
	Send func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
}

// Writer is safe for concurrent use.
type Writer struct {
	o Options
}

// New returns a Writer.
func New(o Options) *Writer { return &Writer{o: o} }

const (
	writeTimeout = 15 * time.Second
	// batchSize is the size at which a batch of dead letters is sent.
	batchSize = 256 << 10
	// maxSource bounds a decompressed batch that dead letters are copied from.
	maxSource = 256 << 20
)

// attempt writes some dead letters of one share partition.
type attempt struct {
	o       *Options
	from    *delivery.Partition
	to      wire.TopicPartition
	config  *config.Topic // of to
	copies  bool
	pending []delivery.Letter // what is left, in order

	// The sizes of a letter and of a batch of several. They shrink if the leader rejects a
	// batch, as it does when the topic's codec enlarges it.
	maxLetter, maxBatch int
	// unfit has the offsets whose letter the leader has rejected although it was compressed.
	unfit []int64

	codec        record.Codec // of the source's batch that is being read
	batch        *record.Builder
	packed       record.Batch     // if not nil, it is sent in place of batch, and has one compressed letter
	packedOffset int64            // of that letter's record
	bare         int              // the letters in batch that are without the record's copy
	inBatch      []delivery.Range // the offsets that are done once batch is committed
	written      []delivery.Range
	skipped      error // why a record was left for the next attempt
}

// Write is delivery.Options.DeadLetters.
func (w *Writer) Write(ctx context.Context, p *delivery.Partition, c *config.Group, letters []delivery.Letter) ([]delivery.Range, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	d := &attempt{o: &w.o, from: p, copies: c.DeadLetterCopy, pending: letters, batch: record.NewBuilder(batchOptions)}
	err := d.findTopic(ctx, c.DeadLetterTopic)
	for err == nil && len(d.pending) > 0 {
		before := slices.Clone(d.pending)
		d.collect()
		err = d.send(ctx)
		if d.shrink(err) {
			d.pending = before
			err = nil
		}
		d.batch.Reset(batchOptions)
		d.packed = nil
		d.inBatch = nil
		d.bare = 0
	}
	err = errors.Join(err, d.skipped)
	if err != nil {
		err = fmt.Errorf("topic %s: %w", c.DeadLetterTopic, err)
	}
	return d.written, err
}

var batchOptions = record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch}

func (d *attempt) findTopic(ctx context.Context, name string) error {
	c := d.o.Config.Load()
	if err := c.CheckDeadLetterTopic(name); err != nil {
		return err
	}
	if d.o.Metadata.Topic(name) == nil && c.Bool("errors.deadletterqueue.auto.create.topics.enable") {
		wanted := creation.Request{Name: name, Partitions: -1, Factor: -1, Configs: map[string]string{config.DeadLetterTopicKey: "true"}}
		if err := d.o.Creator.CreateAndWait(ctx, wanted); err != nil {
			return err
		}
	}
	topic := d.o.Metadata.Topic(name)
	if topic == nil || len(topic.Partitions) == 0 {
		return errors.New("it does not exist")
	}
	overrides, err := d.o.Configs.ReadTopic(ctx, name)
	if err != nil {
		return err
	}
	if !strings.EqualFold(strings.TrimSpace(overrides[config.DeadLetterTopicKey]), "true") {
		return errors.New(config.DeadLetterTopicKey + " is not true")
	}
	d.config, _ = c.Topic(overrides) // invalid overrides do not apply there either
	d.maxLetter = int(min(d.config.MaxMessageBytes, d.config.SegmentBytes))
	d.maxBatch = min(d.maxLetter, batchSize)
	d.to = wire.TopicPartition{Topic: name, Partition: d.from.Key.Partition % int32(len(topic.Partitions))}
	return nil
}

// advance drops the pending offsets up to last, which are done with the batch unless
// they are skipped.
func (d *attempt) advance(last int64, done bool) {
	for len(d.pending) > 0 && d.pending[0].First <= last {
		l := &d.pending[0]
		if done {
			d.inBatch = append(d.inBatch, delivery.Range{First: l.First, Last: min(l.Last, last)})
		}
		l.First = last + 1
		if l.First > l.Last {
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
func (d *attempt) compose(r *record.Record, omitted string) (out letter) {
	l := d.pending[0]
	from := d.from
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
func (d *attempt) add(r *record.Record, omitted string) error {
	l := d.compose(r, omitted)
	offset := d.pending[0].First
	switch size := l.size(); {
	case d.packed != nil:
		return errBatchFull
	case size > d.maxLetter && d.copies && r != nil:
		return d.addLarge(l)
	case size > d.maxLetter:
		d.skipped = fmt.Errorf("max.message.bytes is too small even for the headers of a dead letter, about %d bytes", size)
		d.advance(offset, false)
	case d.batch.Count() > 0 && d.batch.Size()+size > d.maxBatch:
		return errBatchFull
	default:
		d.batch.Append(d.o.Now().UnixMilli(), l.key, l.value, l.headers...)
		d.advance(offset, true)
		if d.copies && r == nil {
			d.bare++
		}
	}
	return nil
}

// addLarge adds a letter that can fit only with compression, as its record did. It gets a batch of
// its own. If that is still too large, the letter goes without the copy.
func (d *attempt) addLarge(l letter) error {
	offset := d.pending[0].First
	if slices.Contains(d.unfit, offset) {
		return d.add(nil, copyTooLarge)
	}
	if d.batch.Count() > 0 {
		return errBatchFull
	}

	// Another codec may not find the repetitions that the producer's has found.
	options := batchOptions
	options.Codec = d.codec
	if d.codec == record.None {
		options.Codec = record.Gzip
	}
	alone := record.NewBuilder(options)
	alone.Append(d.o.Now().UnixMilli(), l.key, l.value, l.headers...)
	packed, err := alone.Build()
	if err != nil || len(packed) > int(min(d.config.MaxMessageBytes, d.config.SegmentBytes)) {
		return d.add(nil, copyTooLarge)
	}

	d.packed = packed
	d.packedOffset = offset
	d.advance(offset, true)
	return nil
}

// collect fills the batch. It holds one batch of the source at a time, and counts as a
// decompression for that long.
func (d *attempt) collect() {
	d.o.Limits.Decompressions.Enter()
	defer d.o.Limits.Decompressions.Leave()
	log := d.from.Replica.Records()
	for full := error(nil); full == nil && d.packed == nil && len(d.pending) > 0; {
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

func (d *attempt) readBatch(log replica.Records, offset int64) (record.Batch, error) {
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
func (d *attempt) collectBatch(source record.Batch, offset int64) (full error) {
	d.codec = source.Codec()
	err := source.Each(maxSource, func(r *record.Record) error {
		full = d.addCompacted(r.Offset - 1)
		isNext := len(d.pending) > 0 && d.pending[0].First == r.Offset
		if full == nil && isNext && !source.Control() {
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
func (d *attempt) addCompacted(last int64) (err error) {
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
func (d *attempt) send(ctx context.Context) (err error) {
	set := d.packed
	if d.batch.Count() > 0 {
		if set, err = d.batch.Build(); err != nil {
			return err
		}
	}

	if set != nil {
		letters := set.Count()
		if leader, _ := d.o.Partitions.Leader(d.to.Topic, d.to.Partition); leader == d.o.BrokerID {
			err = d.appendHere(ctx, set)
		} else {
			err = d.produce(ctx, leader, set)
		}
		if err != nil {
			return err
		}
		d.from.CountLetters(int(letters), d.bare)
	}
	if d.bare > 0 {
		d.from.Warn("dead letters were written without the copy of their record", "topic", d.to.Topic, "letters", d.bare)
	}
	d.written = append(d.written, d.inBatch...)
	return nil
}

// shrink reports whether the batch was rejected for its size, and makes the next one smaller.
func (d *attempt) shrink(err error) bool {
	isTooLarge := errors.Is(err, wire.MessageTooLarge) || storage.Code(err) == wire.RecordListTooLarge

	// A leader calls a batch invalid if it has too little memory to decompress it for the topic's codec.
	isInvalid := errors.Is(err, wire.InvalidRecord) || errors.Is(err, wire.CorruptMessage)

	switch {
	case d.packed != nil && (isTooLarge || isInvalid):
		d.unfit = append(d.unfit, d.packedOffset)
	case !isTooLarge:
		return false
	case d.batch.Count() > 1:
		d.maxBatch = d.batch.Size() / 2
	default:
		d.maxLetter = d.batch.Size() - 1
	}
	return true
}

// produceVersion is the version of Produce that dead letters are written with.
const produceVersion = 9

// ackChannel is a replica.AckWaiter of capacity 1.
type ackChannel chan wire.Code

func (c ackChannel) Acked(_ int, code wire.Code) { c <- code }

func (d *attempt) appendHere(ctx context.Context, set []byte) error {
	p := d.o.Replicas.Partition(d.to)
	if p == nil {
		return wire.NotLeaderOrFollower
	}

	// As for a produced batch, a LogAppendTime is never earlier than this broker's own clock.
	now := d.o.Now().UnixMilli()
	if d.config.LogAppendTime {
		now = max(now, time.Now().UnixMilli())
	}
	checked, err := d.o.Limits.Validate(set, d.config, produceVersion, now)
	if err != nil {
		return err
	}
	info, err := p.Append(storage.AppendRequest{Records: checked.Set, LogAppendTime: checked.LogAppendTime}, true)
	if err != nil {
		return err
	}
	p.CountAppend(&info, len(set))
	visit := d.o.TopicUsers.Visit(nil, clients.Writes, time.Now())
	visit.Note(p.Hosted(), len(set))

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

func (d *attempt) produce(ctx context.Context, leader int32, set []byte) error {
	response, err := d.o.Send(ctx, leader, &kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: int32(writeTimeout.Milliseconds()),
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
