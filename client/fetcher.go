package client

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// fetcher moves fetched records into the streams.
//
// Polling and partition removal exclude each other, so a record fetched under an
// earlier ownership of a partition is never delivered under a later one. The
// partitions of a full stream are paused, so that it does not block the others.
// Polling stops only if all streams are full.
//
// mu guards the partition table and the state of the current poll.
type fetcher struct {
	kafka   *kgo.Client
	turn    semaphore.Semaphore // held during a poll or a removal
	resumed wakeup.Signal       // a stream is no longer full
	done    chan struct{}
	// outOfRange has capacity 1, and asks the consumer to reset partitions. It is nil under FailReset.
	outOfRange wakeup.Signal

	logger  *slog.Logger
	failing map[string]bool // topics whose error is logged; owned by run

	mu struct {
		sync.Mutex
		parts   map[wire.TopicPartition]*ownedPartition
		waiting int                // removals waiting for the semaphore
		cancel  context.CancelFunc // cancels the current poll
	}
}

func newFetcher(kafka *kgo.Client, resets bool, logger *slog.Logger) *fetcher {
	f := &fetcher{kafka: kafka, turn: semaphore.New(1), resumed: wakeup.NewSignal(), done: make(chan struct{})}
	f.mu.parts = map[wire.TopicPartition]*ownedPartition{}
	f.logger = logger
	f.failing = map[string]bool{}
	if resets {
		f.outOfRange = wakeup.NewSignal()
	}
	return f
}

// byTopic groups partitions as kgo wants them.
func byTopic(parts []*ownedPartition) map[string][]int32 {
	m := map[string][]int32{}
	for _, o := range parts {
		m[o.Topic] = append(m[o.Topic], o.Partition)
	}
	return m
}

// add starts fetching partitions at their fetch offsets.
func (f *fetcher) add(parts []*ownedPartition) {
	offsets := map[string]map[int32]kgo.Offset{}
	f.mu.Lock()
	for _, o := range parts {
		f.mu.parts[o.TopicPartition] = o
	}
	f.mu.Unlock()
	for _, o := range parts {
		if offsets[o.Topic] == nil {
			offsets[o.Topic] = map[int32]kgo.Offset{}
		}
		at, _ := o.fetchOffset()
		offsets[o.Topic][o.Partition] = kgo.NewOffset().At(at)
	}
	f.kafka.ResumeFetchPartitions(byTopic(parts)) // an earlier ownership may have paused them
	f.kafka.AddConsumePartitions(offsets)
	f.signalResumed()
}

// remove stops fetching partitions. Once it returns, none of their records is in
// flight to a stream.
func (f *fetcher) remove(parts []*ownedPartition) {
	if len(parts) == 0 {
		return
	}
	f.mu.Lock()
	f.mu.waiting++
	if f.mu.cancel != nil {
		f.mu.cancel()
	}
	f.mu.Unlock()
	f.turn.Take()
	f.kafka.RemoveConsumePartitions(byTopic(parts))
	f.mu.Lock()
	f.mu.waiting--
	for _, o := range parts {
		if f.mu.parts[o.TopicPartition] == o {
			delete(f.mu.parts, o.TopicPartition)
		}
	}
	f.mu.Unlock()
	f.turn.Release()
}

func (f *fetcher) signalResumed() {
	f.resumed.Wake()
}

// streamPartsLocked returns the partitions of a stream.
func (f *fetcher) streamPartsLocked(s *Stream) (parts []*ownedPartition) {
	for _, o := range f.mu.parts {
		if o.stream == s {
			parts = append(parts, o)
		}
	}
	return parts
}

// resume is called when a stream is no longer full.
func (f *fetcher) resume(s *Stream) {
	f.mu.Lock()
	parts := f.streamPartsLocked(s)
	f.mu.Unlock()
	f.kafka.ResumeFetchPartitions(byTopic(parts))
	f.signalResumed()
}

// allFull reports whether every stream with a partition is full.
func (f *fetcher) allFull() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, o := range f.mu.parts {
		if !o.stream.isFull() {
			return false
		}
	}
	return len(f.mu.parts) > 0
}

// run fetches until ctx ends.
func (f *fetcher) run(ctx context.Context) {
	defer close(f.done)
	for ctx.Err() == nil {
		if f.allFull() {
			select {
			case <-f.resumed:
			case <-ctx.Done():
				return
			}
			continue
		}
		f.turn.Take()
		f.poll(ctx)
		f.turn.Release()
	}
}

func (f *fetcher) poll(ctx context.Context) {
	poll, cancel := context.WithCancel(ctx)
	defer cancel()
	f.mu.Lock()
	if f.mu.waiting > 0 {
		f.mu.Unlock()
		return
	}
	f.mu.cancel = cancel
	f.mu.Unlock()
	fetches := f.kafka.PollFetches(poll)
	f.mu.Lock()
	f.mu.cancel = nil
	f.mu.Unlock()

	full := map[*Stream]bool{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if p.Topic != "" && p.Partition < 0 {
			f.logTopicError(p.Topic, p.Err)
			return
		}
		f.mu.Lock()
		o := f.mu.parts[wire.TopicPartition{Topic: p.Topic, Partition: p.Partition}]
		f.mu.Unlock()
		if o == nil || o.outOfRange.Load() {
			return
		}
		if p.Err != nil && !errors.Is(p.Err, context.Canceled) {
			f.handleError(o, p.Err)
		}
		if len(p.Records) == 0 {
			return
		}
		delete(f.failing, p.Topic)
		// Leader epochs never decrease within a log, so the offset belongs to an earlier one.
		// kgo keeps such an offset, because it leaves resets to the consumer.
		epoch := p.Records[0].LeaderEpoch
		logReplaced := epoch >= 0 && epoch < o.leaderEpoch
		if logReplaced && f.outOfRange != nil {
			f.requestReset(o)
			return
		}
		o.leaderEpoch = p.Records[len(p.Records)-1].LeaderEpoch
		if o.stream.put(chunk{of: o, records: p.Records, bytes: sizeOf(p.Records)}) {
			full[o.stream] = true
		}
	})
	if len(full) == 0 || f.allFull() {
		return
	}
	for s := range full {
		f.mu.Lock()
		parts := f.streamPartsLocked(s)
		f.mu.Unlock()
		f.kafka.PauseFetchPartitions(byTopic(parts))
		if !s.isFull() { // it was emptied meanwhile
			f.kafka.ResumeFetchPartitions(byTopic(parts))
		}
	}
}

func (f *fetcher) handleError(o *ownedPartition, err error) {
	if errors.Is(err, kerr.OffsetOutOfRange) && f.outOfRange != nil {
		f.requestReset(o)
		return
	}
	if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok && loss.ResetTo >= 0 {
		o.stream.move(o, loss.ResetTo) // kgo resumes where the log was truncated
		o.leaderEpoch = 0
	}
	o.stream.fail(err)
}

// requestReset stops fetching a partition until the consumer has reset it.
func (f *fetcher) requestReset(o *ownedPartition) {
	f.kafka.PauseFetchPartitions(byTopic([]*ownedPartition{o})) // until add resumes it
	o.leaderEpoch = 0
	o.outOfRange.Store(true)
	f.outOfRange.Wake()
}

// logTopicError logs an error that names no partition, such as a denied topic. kgo keeps
// retrying, so the error is logged once until the topic delivers records again.
func (f *fetcher) logTopicError(topic string, err error) {
	if f.failing[topic] {
		return
	}
	f.failing[topic] = true
	f.logger.Warn("cannot fetch from a topic; retrying", "topic", topic, "err", err)
}
