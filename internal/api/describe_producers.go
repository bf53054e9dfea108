package api

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 61, Name: "DescribeProducers", Min: 0, Max: 0, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{"active producers of partitions, used to find hanging transactions (KIP-664)"},
	Access:   needs(acl.Read, acl.Topic),
	Handle:   handleDescribeProducers,
})

func handleDescribeProducers(b *Broker, q *Request) {
	in := new(kmsg.DescribeProducersRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrDescribeProducersResponse()
	var named repeats[wire.TopicPartition]
	for _, t := range in.Topics {
		topic := kmsg.NewDescribeProducersResponseTopic()
		topic.Topic = t.Topic
		allowed := b.allows(q, acl.Read, acl.Topic, t.Topic)
		for _, index := range t.Partitions {
			if named.excess(wire.TopicPartition{Topic: t.Topic, Partition: index}) {
				continue
			}
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = index
			if allowed {
				p.ActiveProducers = b.activeProducers(t.Topic, index, &p)
			} else {
				p.ErrorCode, p.ErrorMessage = int16(wire.TopicAuthorizationFailed), text(explain(wire.TopicAuthorizationFailed))
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	q.Reply(r)
}

// activeProducers lists the producers of a partition, or sets the error.
func (b *Broker) activeProducers(topic string, index int32, result *kmsg.DescribeProducersResponseTopicPartition) []kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	fail := func(code wire.Code) {
		message := explain(code)
		result.ErrorCode, result.ErrorMessage = int16(code), &message
	}
	part := b.Replicas.Partition(wire.TopicPartition{Topic: topic, Partition: index})
	if part == nil {
		fail(b.Partitions.Missing([]byte(topic), index))
		return nil
	}
	log, code := part.Serving(-1) // followers too: their state is compared to find hanging transactions
	if code != wire.None {
		fail(code)
		return nil
	}
	producers, err := log.Producers()
	if err != nil {
		fail(storage.Code(err))
		return nil
	}
	var all []kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	for _, p := range producers {
		all = append(all, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: p.ID, ProducerEpoch: int32(p.Epoch), LastSequence: p.LastSequence, LastTimestamp: p.LastTimestamp,
			CoordinatorEpoch: p.CoordinatorEpoch, CurrentTxnStartOffset: p.TxnStart,
		})
	}
	return all
}
