package records

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transaction is the state of a record's transaction.
type Transaction string

const (
	NoTransaction Transaction = ""
	Committed     Transaction = "committed"
	Aborted       Transaction = "aborted"
	Open          Transaction = "open"
	// Unknown is for a finished transaction beyond the last stable offset.
	Unknown Transaction = "unknown"
)

// transactionStates gives the outcome of the transactions in one fetch response.
type transactionStates struct {
	// aborted are those of a read_committed response whose markers have not been passed.
	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
	// open is set for a response beyond the last stable offset, for which brokers list no
	// aborted transactions. It returns the first offset of each producer's open one.
	open func() map[int64]int64
}

// pass notes a transaction marker.
func (s *transactionStates) pass(marker *kgo.Record) {
	s.aborted = slices.DeleteFunc(s.aborted, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return a.ProducerID == marker.ProducerID && a.FirstOffset <= marker.Offset
	})
}

// of returns the state of a record's transaction. Records and markers must be given in order.
func (s *transactionStates) of(r *kgo.Record) Transaction {
	switch {
	case !r.Attrs.IsTransactional():
		return NoTransaction
	case s.open != nil:
		if first, ok := s.open()[r.ProducerID]; ok && first <= r.Offset {
			return Open
		}
		return Unknown
	case slices.ContainsFunc(s.aborted, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return a.ProducerID == r.ProducerID && a.FirstOffset <= r.Offset
	}):
		return Aborted
	}
	return Committed
}

// openTransactions is empty if the broker does not serve DescribeProducers.
func (r Reader) openTransactions(ctx context.Context, s Span) map[int64]int64 {
	open := map[int64]int64{}
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: s.Topic, Partitions: []int32{s.Partition}}}}
	resp, err := req.RequestWith(ctx, r.Client.Broker(int(s.Leader)))
	if err != nil {
		return open
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, producer := range p.ActiveProducers {
				if producer.CurrentTxnStartOffset >= 0 {
					open[producer.ProducerID] = producer.CurrentTxnStartOffset
				}
			}
		}
	}
	return open
}
