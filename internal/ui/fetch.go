package ui

import (
	"encoding/binary"
	"errors"
	"fmt"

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

// fetch makes one Fetch request and visits the records in [from, to) until visit
// returns false. It returns the offset to continue at. A record refers to the
// whole response, so visit copies what it keeps.
func (r *request) fetch(leader replicaID, from, to int64, visit func(*kgo.Record) bool) (next int64, err error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = leader.partition, from, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxBytes = -1, fetchBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: leader.topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	next = from
	err = r.server.fetches.do(r.ctx, func() error {
		raw, err := r.kafka.Broker(int(leader.broker)).RetriableRequest(r.ctx, req)
		if err != nil {
			return err
		}
		resp := raw.(*kmsg.FetchResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
			if resp.ThrottleMillis > 0 {
				return nil // the client delays the next request
			}
			return errors.New("the fetch response has no partition")
		}
		p := resp.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
		decompressor := r.kafka.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
		if next, err = visitBatches(p.RecordBatches, decompressor, from, to, visit); next == from && err == nil {
			next = to // compaction has removed the rest
		}
		return err
	})
	return next, err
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
		batch, after := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: next},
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
