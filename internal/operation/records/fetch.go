package records

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	fetchBytes = 512 << 10 // a broker exceeds it only for a single larger batch
	// The largest batch that is decoded, before and after decompression.
	maxBatchBytes   = 100 << 20
	maxBatchRecords = 500_000

	// Positions in a record batch. Older message formats share the first two.
	lengthAt, magicAt, recordCountAt = 8, 16, 57
)

const readUncommitted, readCommitted int8 = 0, 1

// A response without records is retried emptyRetries times, and each retry may wait for emptyWait.
const (
	emptyRetries = 4
	emptyWait    = 500 * time.Millisecond
)

var errNoRecords = errors.New("the leader returns no records; its remote store may be slow")

// connectionError is the failure of a request that got no response.
type connectionError struct{ error }

func (e connectionError) Unwrap() error { return e.error }

// ClientOptions are the options that the client of a Reader needs.
func ClientOptions() []kgo.Opt {
	// Later fetch versions need topic ids, which an older inter-broker protocol lacks.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.BrokerMaxReadBytes(maxBatchBytes),
		kgo.MaxDecompressBatchBytes(maxBatchBytes),
	}
}

// Span is the offsets [From, To) of a partition.
type Span struct {
	Topic     string
	Partition int32
	Leader    int32
	From, To  int64
	// MaxBytes, if set, replaces the usual size of a response. A broker still returns one whole batch.
	MaxBytes int32
}

// Reader fetches records from leaders.
type Reader struct {
	Client *kgo.Client
	// PastStable allows reads beyond the last stable offset.
	PastStable bool
	// Turn, if set, is held while a response is decoded and visited, but not while it is awaited.
	Turn semaphore.Semaphore

	// probedBytes, if set, limits each response to one batch, and sums their sizes.
	probedBytes *int
}

// Fetch reads one Fetch response and visits its records within a span until visit returns
// false. It returns the offset to continue at. A record refers to the whole response, so
// visit copies what it keeps.
func (r Reader) Fetch(ctx context.Context, s Span, visit func(Record) bool) (next int64, err error) {
	isolation := readCommitted
	var wait time.Duration
	for retries := 0; retries <= emptyRetries; {
		p, err := r.fetchPartition(ctx, s, isolation, wait)
		switch {
		case p == nil:
			return s.From, err
		case len(p.RecordBatches) > 0:
			transactions := transactionStates{aborted: p.AbortedTransactions}
			if isolation == readUncommitted {
				transactions.open = sync.OnceValue(func() map[int64]int64 { return r.openTransactions(ctx, s) })
			}
			return r.visitResponse(ctx, p.RecordBatches, s, &transactions, visit)
		case s.From >= p.HighWatermark: // as for a while after a change of leader
			return s.From, kerr.OffsetNotAvailable
		case s.From >= p.LastStableOffset && isolation == readCommitted:
			if !r.PastStable {
				return s.From, kerr.OffsetNotAvailable
			}
			isolation = readUncommitted
		default:
			// A download from the remote store is pending, or the leader is about to close a gap
			// at the end of its log. Neither is the end of the records (invariant 3).
			retries++
			wait = emptyWait
		}
	}
	return s.From, errNoRecords
}

func (r Reader) visitResponse(ctx context.Context, batches []byte, s Span, transactions *transactionStates, visit func(Record) bool) (next int64, err error) {
	if r.Turn != nil {
		if err := r.Turn.Acquire(ctx); err != nil {
			return s.From, err
		}
		defer r.Turn.Release()
	}

	decompressor := r.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
	next, err = visitBatches(batches, decompressor, s.From, s.To, func(record *kgo.Record) bool {
		if record.Attrs.IsControl() {
			transactions.pass(record)
			return true
		}
		record.Topic = s.Topic
		record.Partition = s.Partition
		return visit(Record{Record: record, Transaction: transactions.of(record)})
	})
	if next == s.From && err == nil {
		err = errors.New("the fetch response has no whole batch")
	}
	return next, err
}

// fetchPartition returns nil without an error if the request was throttled.
func (r Reader) fetchPartition(ctx context.Context, s Span, isolation int8, wait time.Duration) (*kmsg.FetchResponseTopicPartition, error) {
	if s.Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}

	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition = s.Partition
	partition.FetchOffset = s.From
	partition.PartitionMaxBytes = cmp.Or(s.MaxBytes, fetchBytes)
	if r.probedBytes != nil {
		partition.PartitionMaxBytes = 1 // the broker still returns the first batch
	}

	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = -1
	req.MinBytes = 1
	req.MaxBytes = fetchBytes
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.IsolationLevel = isolation
	req.Topics = []kmsg.FetchRequestTopic{{Topic: s.Topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}

	raw, err := r.Client.Broker(int(s.Leader)).RetriableRequest(ctx, req)
	if err != nil {
		return nil, connectionError{err}
	}

	resp := raw.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		if resp.ThrottleMillis > 0 {
			return nil, nil // the client delays the next request
		}
		return nil, errors.New("the fetch response has no partition")
	}

	p := &resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return nil, err
	}
	if r.probedBytes != nil {
		*r.probedBytes += len(p.RecordBatches)
	}
	return p, nil
}

// visitBatches decodes one batch at a time, since each may expand to maxBatchBytes.
func visitBatches(data []byte, decompressor kgo.Decompressor, from, to int64, visit func(*kgo.Record) bool) (next int64, err error) {
	for next = from; len(data) > magicAt && next < to; {
		size := lengthAt + 4 + int64(binary.BigEndian.Uint32(data[lengthAt:]))
		if size > int64(len(data)) {
			break // a response may end within a batch
		}
		if size >= recordCountAt+4 && data[magicAt] == 2 && binary.BigEndian.Uint32(data[recordCountAt:]) > maxBatchRecords {
			return next, fmt.Errorf("the batch at offset %d has more than %d records", next, maxBatchRecords)
		}
		batch, after := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: next, KeepControlRecords: true},
			&kmsg.FetchResponseTopicPartition{RecordBatches: data[:size]}, decompressor, nil)
		if batch.Err != nil {
			return next, fmt.Errorf("the batch at offset %d: %w", next, batch.Err)
		}
		for _, record := range batch.Records {
			if record.Offset >= to || !visit(record) {
				return min(record.Offset+1, to), nil
			}
		}
		next, data = after, data[size:]
	}
	return min(next, to), nil
}
