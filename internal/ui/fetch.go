package ui

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	fetchBytes = 512 << 10 // a broker exceeds it only for a single larger batch
	// The largest batch that the UI decodes, before and after decompression.
	maxBatchBytes   = 100 << 20
	maxBatchRecords = 500_000

	// Positions in a record batch. Older message formats share the first two.
	lengthAt, magicAt, recordCountAt = 8, 16, 57
)

// fetch reads one Fetch response and visits the records in [from, to) until visit
// returns false. It returns the offset to continue at. A record refers to the
// whole response, so visit copies what it keeps. Meanwhile r.transactions describes it.
func (r *request) fetch(leader replicaID, from, to int64, visit func(*kgo.Record) bool) (next int64, err error) {
	next = from
	err = r.server.fetches.do(r.ctx, func() error {
		p, err := r.fetchPartition(leader, from, readCommitted)
		if p == nil {
			return err
		}
		if r.transactions = (transactionStates{aborted: p.AbortedTransactions}); len(p.RecordBatches) == 0 {
			if p, err = r.fetchPartition(leader, from, readUncommitted); p == nil {
				return err
			}
			r.transactions.open = sync.OnceValue(func() map[int64]int64 { return r.openTransactions(leader) })
		}
		decompressor := r.kafka.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
		next, err = visitBatches(p.RecordBatches, decompressor, from, to, func(record *kgo.Record) bool {
			if record.Attrs.IsControl() {
				r.transactions.pass(record)
				return true
			}
			return visit(record)
		})
		if next == from && err == nil {
			next = to // compaction has removed the rest
		}
		return err
	})
	return next, err
}

const readUncommitted, readCommitted int8 = 0, 1

// fetchPartition returns nil without an error if the request was throttled.
func (r *request) fetchPartition(leader replicaID, from int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = leader.partition, from, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxBytes, req.IsolationLevel = -1, fetchBytes, isolation
	req.Topics = []kmsg.FetchRequestTopic{{Topic: leader.topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	raw, err := r.kafka.Broker(int(leader.broker)).RetriableRequest(r.ctx, req)
	if err != nil {
		return nil, err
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
