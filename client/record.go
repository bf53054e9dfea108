package client

import (
	"errors"
	"fmt"
	"time"
)

// ErrOutcomeUnknown is wrapped by the error of a record that the producer still held when its
// caller's context or its delivery timeout ended. Sending it again may duplicate it.
// It is also wrapped by the errors of Commit and Abort for a transaction that may be committed.
var ErrOutcomeUnknown = errors.New("client: the outcome is unknown")

func unconfirmedRecord(cause error) error {
	return fmt.Errorf("%w, and the record may still arrive: %w", ErrOutcomeUnknown, cause)
}

// Header is a record header (since 0.11).
type Header struct {
	Key   string
	Value []byte
}

// Record is a record to produce. The caller may reuse it and its memory once Send or SendSync
// returns. After SendAsync, it must not be modified until it has completed.
type Record struct {
	Topic string
	// Key and Value go through the producer's serializers; nil is null, and so is a nil []byte key.
	Key, Value any
	// PartitionKey, if not nil, replaces Key for [ScalaHash] and custom partitioners
	// (partKey of kafka.producer.KeyedMessage, 0.8).
	PartitionKey any
	// Partition, if not nil, overrides the partitioner.
	Partition *int32
	Headers   []Header
	// Timestamp is the create time, in millisecond precision. Zero means the time of
	// sending.
	Timestamp time.Time
}

// Result is the outcome of sending a record.
type Result struct {
	Record    *Record
	Partition int32 // -1 with an error
	Offset    int64 // -1 with an error, or when acks is 0
	Err       error
}

// SendError holds the records that were not acknowledged, in the order in which they
// were sent. They may still be in the log if a response was lost. The other records of
// the same call were acknowledged, or queued by an asynchronous Send.
type SendError struct {
	Failed []Result
}

// Error reports the number of failed records and the first error.
func (e *SendError) Error() string {
	if len(e.Failed) == 0 {
		return "client: no record failed"
	}
	first := e.Failed[0]
	if len(e.Failed) == 1 {
		return fmt.Sprintf("client: a record to topic %q was not acknowledged: %v", first.Record.Topic, first.Err)
	}
	return fmt.Sprintf("client: %d records were not acknowledged; the first, to topic %q: %v", len(e.Failed), first.Record.Topic, first.Err)
}

// Unwrap returns the errors of the records.
func (e *SendError) Unwrap() []error {
	errs := make([]error, len(e.Failed))
	for i, f := range e.Failed {
		errs[i] = f.Err
	}
	return errs
}

// Records returns the failed records, for example to retry them.
func (e *SendError) Records() []*Record {
	list := make([]*Record, len(e.Failed))
	for i, f := range e.Failed {
		list[i] = f.Record
	}
	return list
}
