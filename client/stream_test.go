package client

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/internal/protocol/record"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetched decodes a batch of n records as a fetch does.
func fetched(t *testing.T, pool *slabs, o *ownedPartition, base int64, n int) chunk {
	t.Helper()
	b := record.NewBuilder(record.BatchOptions{BaseOffset: base})
	for i := range int64(n) {
		b.Append(1000+base+i, fmt.Append(nil, "k", base+i), fmt.Append(nil, "v", base+i), record.Header{Key: "h", Value: fmt.Append(nil, base+i)})
	}
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	opts := kgo.ProcessFetchPartitionOpts{Topic: o.Topic, Offset: base, Pools: []kgo.Pool{pool}}
	p, next := kgo.ProcessFetchPartition(opts, &kmsg.FetchResponseTopicPartition{Partition: o.Partition, RecordBatches: set}, nil, nil)
	if p.Err != nil || next != base+int64(n) || len(p.Records) != n {
		t.Fatalf("decoded fetch has %d records, next offset %d, error %v; want %d records from offset %d", len(p.Records), next, p.Err, n, base)
	}
	return chunk{of: o, records: p.Records, bytes: sizeOf(p.Records)}
}

func TestMessagesOutliveTheMemoryOfTheirRecords(t *testing.T) {
	pool := new(slabs)
	resumed := make(chan struct{})
	s := newStream(0, -1, 2000, func() { resumed <- struct{}{} })
	s.lease = newSessionLease(nil, nil)
	s.lease.until.Store(math.MaxInt64)
	o := &ownedPartition{Topic: "t", Partition: 3, stream: s}
	const total = 10000
	got := make([]Message, total)
	var taken atomic.Int64
	var all sync.WaitGroup
	for range 3 {
		all.Go(func() {
			for {
				m, err := s.Next(t.Context())
				if err != nil {
					return
				}
				got[m.Offset] = m
				if taken.Add(1) == total {
					s.close()
				}
			}
		})
	}
	for base, n := 0, 1; base < total; base, n = base+n, min(n%40+1, total-base-n) {
		if s.put(fetched(t, pool, o, int64(base), n)) {
			<-resumed
		}
	}
	all.Wait()
	for i, m := range got {
		if want := fmt.Sprintf("t 3 %d k%d v%d h %d %d", i, i, i, i, 1000+i); fmt.Sprintf("%s %d %d %s %s %s %s %d", m.Topic, m.Partition, m.Offset, m.Key, m.Value, m.Headers[0].Key, m.Headers[0].Value, m.Timestamp.UnixMilli()) != want {
			t.Fatalf("message = %+v, want %s", m, want)
		}
	}
}

func TestSlabsAreReusedBySize(t *testing.T) {
	pool := new(slabs)
	for _, n := range []int{0, 1, 2, 3, 4, 5, 1000, 1024, 1025} {
		r := pool.GetRecords(n)
		if cap(r) < n || cap(r) > max(1, 2*n) {
			t.Errorf("%d records get room for %d", n, cap(r))
		}
		pool.PutRecords(r)
		if again := pool.GetRecords(n); cap(again) != cap(r) {
			t.Errorf("%d records get room for %d, then for %d", n, cap(r), cap(again))
		}
	}
}

func TestEachPartitionsDataLossIsReportedBesideOtherErrors(t *testing.T) {
	s := newStream(0, 0, 2000, nil)
	loss := func(topic string, partition int32, consumedTo, resetTo int64) error {
		return &kgo.ErrDataLoss{Topic: topic, Partition: partition, ConsumedTo: consumedTo, ResetTo: resetTo}
	}
	denied := errors.New("denied")

	s.fail(errors.New("an earlier failure"))
	s.fail(loss("a", 0, 50, 10))
	s.fail(loss("a", 1, 60, 20))
	s.fail(loss("b", 0, 70, 30))
	s.fail(loss("a", 0, 12, 5))
	s.fail(loss("a", 1, 90, 80))
	s.fail(denied)
	s.close()

	for i, want := range []error{loss("a", 0, 50, 5), loss("a", 1, 90, 20), loss("b", 0, 70, 30), denied, ErrClosed} {
		if _, err := s.Next(t.Context()); !reflect.DeepEqual(err, want) {
			t.Errorf("error %d = %v, want %v", i, err, want)
		}
	}
}
