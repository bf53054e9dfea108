package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kerr"
)

// errRecalled is the error with which kgo returns the records that loweredLimit takes back.
var errRecalled = fmt.Errorf("the record is sent again in a smaller batch: %w", context.Canceled)

// loweredLimit collects the records of a sender's batches above batch.size, once a broker has rejected
// one of those: the topic's limit is lower than when the producer read it. The sender's drain sends
// them again, and keeps to batch.size from then on.
//
// It is also the context of those records, so that kgo returns the unsent ones before they overtake
// the rejected. Its Done channel is nil until then, because a request in flight must complete.
type loweredLimit struct {
	seen   atomic.Bool
	resent bool // belongs to the drain

	mu struct {
		sync.Mutex
		records []*inFlightRecord
		// overtaken has each partition of records, and reports whether a later record was stored there.
		overtaken map[wire.TopicPartition]bool
	}
}

func (*loweredLimit) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*loweredLimit) Value(any) any               { return nil }

func (l *loweredLimit) Done() <-chan struct{} {
	if l.seen.Load() {
		return canceledCtx.Done()
	}
	return nil
}

func (l *loweredLimit) Err() error {
	if l.seen.Load() {
		return errRecalled
	}
	return nil
}

// keep takes the result of a record of a large batch, and reports whether it will be sent again.
func (l *loweredLimit) keep(s *inFlightRecord, err error) bool {
	rejected := err != nil && (errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, errRecalled))
	if !rejected && !l.seen.Load() {
		return false
	}
	l.seen.Store(true)

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.overtaken == nil {
		l.mu.overtaken = map[wire.TopicPartition]bool{}
	}

	tp := s.topicPartition()
	overtaken, hasRejected := l.mu.overtaken[tp]
	switch {
	case rejected:
		l.mu.records = append(l.mu.records, s)
		l.mu.overtaken[tp] = overtaken
	case hasRejected:
		l.mu.overtaken[tp] = true
	}
	return rejected
}

// isDue reports whether the drain has yet to call take.
func (l *loweredLimit) isDue() bool { return !l.resent && l.seen.Load() }

// take returns the records to send again, and those that would then be out of order. No client may
// hold a large batch any more.
func (l *loweredLimit) take() (again, overtaken []*inFlightRecord) {
	l.resent = true

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.mu.records {
		if l.mu.overtaken[s.topicPartition()] {
			overtaken = append(overtaken, s)
			continue
		}

		if s.kafka.Partition >= 0 { // in another partition, it would follow later records
			s.partition = s.kafka.Partition
			s.explicit = true
		}
		s.prepareResend()
		again = append(again, s)
	}

	l.mu.records = nil
	return again, overtaken
}
