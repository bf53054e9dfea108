package bank

import (
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionTimeout lets a held transaction outlast a restart on a busy machine.
const transactionTimeout = time.Minute

// producer is an idempotent or transactional producer. After an error it must not be used again.
type producer struct {
	*client
	transactionalID *string
	protocol        int // of transactions

	id        int64
	epoch     int16
	sequences map[wire.TopicPartition]int32
}

func (c *client) newProducer(transactionalID *string, protocol int, timeout time.Duration) (*producer, error) {
	request := &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: transactionalID, ProducerID: -1, ProducerEpoch: -1,
		TransactionTimeoutMillis: int32(timeout.Milliseconds()),
	}
	var response *kmsg.InitProducerIDResponse
	var err error
	if transactionalID != nil {
		code := func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode }
		response, err = coordinate(c, ofTransaction(*transactionalID), request, code)
	} else {
		err = c.retry(func() (err error) {
			response, err = toAny[*kmsg.InitProducerIDResponse](c, request)
			if err != nil {
				return err
			}
			return failure(request, c.name, response.ErrorCode)
		})
	}
	if err != nil {
		return nil, err
	}
	return &producer{
		client: c, transactionalID: transactionalID, protocol: protocol,
		id: response.ProducerID, epoch: response.ProducerEpoch, sequences: map[wire.TopicPartition]int32{},
	}, nil
}

// produce writes one batch, and returns the offset of its first record.
func (p *producer) produce(tp wire.TopicPartition, messages []message) (int64, error) {
	request := &kmsg.ProduceRequest{Version: 9, TransactionID: p.transactionalID}
	if p.protocol == 2 {
		request.Version = 12
	}
	options := record.BatchOptions{
		Transactional: p.transactionalID != nil,
		Producer:      &record.Producer{ID: p.id, Epoch: p.epoch, Sequence: p.sequences[tp]},
	}
	p.sequences[tp] += int32(len(messages))
	return p.sendBatch(request, tp, options, messages)
}

// write writes one batch without a producer id, so a retry may repeat it.
func (c *client) write(tp wire.TopicPartition, messages []message) error {
	_, err := c.sendBatch(&kmsg.ProduceRequest{Version: 9}, tp, record.BatchOptions{}, messages)
	return err
}

func (c *client) sendBatch(
	request *kmsg.ProduceRequest, tp wire.TopicPartition, options record.BatchOptions, messages []message,
) (offset int64, err error) {
	options.LeaderEpoch = record.NoLeaderEpoch
	builder := record.NewBuilder(options)
	for _, m := range messages {
		builder.Append(time.Now().UnixMilli(), m.key, m.value)
	}
	batch, err := builder.Build()
	if err != nil {
		return 0, err
	}
	request.Acks = -1
	request.TimeoutMillis = brokerTimeoutMillis
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      tp.Topic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: tp.Partition, Records: batch}},
	}}
	err = c.retry(func() error {
		leader, err := c.route(tp)
		if err != nil {
			return err
		}
		response, err := send[*kmsg.ProduceResponse](c, leader.address, request)
		if err != nil {
			return err
		}
		result := response.Topics[0].Partitions[0]
		offset = result.BaseOffset
		return failure(request, tp, result.ErrorCode)
	})
	return offset, err
}

// addPartitions adds partitions to the transaction. Under protocol 2, Produce does that.
func (p *producer) addPartitions(partitions []wire.TopicPartition) error {
	if p.protocol == 2 {
		return nil
	}
	byTopic := map[string][]int32{}
	for _, tp := range partitions {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], tp.Partition)
	}
	request := &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch,
	}
	for topic, numbers := range byTopic {
		request.Topics = append(request.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic, Partitions: numbers})
	}
	_, err := coordinate(p.client, ofTransaction(*p.transactionalID), request, firstCause)
	return err
}

// firstCause returns the code of the partition that made the request fail.
func firstCause(response *kmsg.AddPartitionsToTxnResponse) int16 {
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 && wire.Code(p.ErrorCode) != wire.OperationNotAttempted {
				return p.ErrorCode
			}
		}
	}
	return 0
}

// sendOffset commits a group's offset as a part of the transaction.
func (p *producer) sendOffset(group string, tp wire.TopicPartition, at position) error {
	request := &kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch,
		Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: tp.Topic,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: tp.Partition, Offset: at.offset, LeaderEpoch: at.leaderEpoch},
			},
		}},
	}
	if p.protocol == 1 {
		request.Version = 3
		add := &kmsg.AddOffsetsToTxnRequest{
			Version: 3, TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group,
		}
		code := func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }
		if _, err := coordinate(p.client, ofTransaction(*p.transactionalID), add, code); err != nil {
			return err
		}
	}
	code := func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	_, err := coordinate(p.client, ofGroup(group), request, code)
	return err
}

// end commits or aborts the transaction.
func (p *producer) end(commit bool) error {
	request := &kmsg.EndTxnRequest{
		Version: 3, TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit,
	}
	if p.protocol == 2 {
		request.Version = 5
	}
	code := func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode }
	response, err := coordinate(p.client, ofTransaction(*p.transactionalID), request, code)
	if err == nil && p.protocol == 2 {
		p.id = response.ProducerID
		p.epoch = response.ProducerEpoch
		clear(p.sequences)
	}
	return err
}
