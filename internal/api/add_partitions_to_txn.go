package api

import (
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/transactions"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 24, Name: "AddPartitionsToTxn", Min: 0, Max: 5, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{
		"adds partitions to a transaction (KIP-98)",
		"throttling starts after the response (KIP-219)",
		"PRODUCER_FENCED (KIP-588)",
		"flexible encoding",
		"batched and verify-only requests, sent by brokers (KIP-890)",
		"TRANSACTION_ABORTABLE (KIP-890)",
	},
	Access: needs(acl.Write, acl.TransactionalID).note("v0-3").
		and(acl.Write, acl.Topic).note("v0-3").
		and(acl.ClusterAction, acl.Cluster).note("v4+"),
	Handle: handleAddPartitionsToTxn,
})

// txnAddition is the part of a request that concerns one transaction.
type txnAddition struct {
	id         string
	producer   coordinator.Producer
	verify     bool
	partitions []wire.TopicPartition
	codes      []wire.Code
}

func handleAddPartitionsToTxn(b *Broker, q *Request) {
	in := new(kmsg.AddPartitionsToTxnRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	if q.Version >= 4 && !b.allowsCluster(q, acl.ClusterAction) {
		q.Reply(&kmsg.AddPartitionsToTxnResponse{ErrorCode: clusterDenied})
		return
	}

	var all []*txnAddition
	if q.Version < 4 {
		a := &txnAddition{id: in.TransactionalID, producer: coordinator.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch}}
		for _, t := range in.Topics {
			a.add(t.Topic, t.Partitions)
		}
		all = append(all, a)
	}
	for i := range in.Transactions {
		t := &in.Transactions[i]
		a := &txnAddition{id: t.TransactionalID, producer: coordinator.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch}, verify: t.VerifyOnly}
		for _, topic := range t.Topics {
			a.add(topic.Topic, topic.Partitions)
		}
		all = append(all, a)
	}

	g := gatherOf(q, len(all), func() { replyAdded(q, all) })
	for _, a := range all {
		b.addPartitions(g, a, q.Version)
	}
}

func (a *txnAddition) add(topic string, partitions []int32) {
	for _, p := range partitions {
		a.partitions = append(a.partitions, wire.TopicPartition{Topic: topic, Partition: p})
	}
	a.codes = make([]wire.Code, len(a.partitions))
}

// addPartitions asks the coordinator. If one partition is unknown or denied, none is added.
func (b *Broker) addPartitions(g *gather, a *txnAddition, version int16) {
	setAll := func(code wire.Code) {
		for i := range a.codes {
			a.codes[i] = wire.Code(transactionCode(code, version >= 2))
		}
	}
	c := g.call(func(result any) {
		switch result := result.(type) {
		case wire.Code:
			setAll(result)
		case []wire.Code:
			a.codes = result
		}
	}, setAll)

	if a.verify {
		b.Coordinators.AtTransaction(a.id, c, func(m *txn.Machine, _ time.Time, out *coordinator.Effects) {
			m.Verify(a.id, a.producer, a.partitions, c, out)
		})
		return
	}

	fromClient := version < 4
	if fromClient && !b.allows(g.q, acl.Write, acl.TransactionalID, a.id) {
		c.Respond(wire.TransactionalIDAuthorizationFailed)
		return
	}

	// Until the controller has sent the topics, every partition would be reported as unknown.
	if b.Partitions.AwaitsTopics() {
		c.Respond(wire.CoordinatorLoadInProgress)
		return
	}

	codes, valid := make([]wire.Code, len(a.partitions)), 0
	for i, p := range a.partitions {
		switch {
		case fromClient && (topicname.IsInternal(p.Topic) || !b.allows(g.q, acl.Write, acl.Topic, p.Topic)):
			codes[i] = wire.TopicAuthorizationFailed
		case b.Metadata.Partition(p.Topic, p.Partition) == nil:
			codes[i] = wire.UnknownTopicOrPartition
		default:
			codes[i] = wire.OperationNotAttempted
			valid++
		}
	}
	if valid < len(codes) {
		c.Respond(codes)
		return
	}

	wait := transactions.BrokerAddWait
	if fromClient {
		wait = transactions.ClientAddWait
	}
	b.Coordinators.AtTransaction(a.id, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
		m.Add(a.id, a.producer, a.partitions, wait, c, now, out)
	})
}

func replyAdded(q *Request, all []*txnAddition) {
	r := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, a := range all {
		t := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: a.id}
		for i, p := range a.partitions {
			if n := len(t.Topics); n == 0 || t.Topics[n-1].Topic != p.Topic {
				t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: p.Topic})
			}
			last := &t.Topics[len(t.Topics)-1]
			last.Partitions = append(last.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p.Partition, ErrorCode: int16(a.codes[i])})
		}
		r.Transactions = append(r.Transactions, t)
	}
	if q.Version < 4 {
		for _, t := range r.Transactions[0].Topics {
			topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
			}
			r.Topics = append(r.Topics, topic)
		}
	}
	q.Reply(r)
}
