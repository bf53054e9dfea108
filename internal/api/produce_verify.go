package api

import (
	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/transactions"
)

// verifying holds the verdicts for the partitions of a transactional Produce.
type verifying []transactions.Verdict

// of returns the verdict on a partition. Without one, the partition or the permission
// to write it appeared during the request, and the producer must retry.
func (v *verifying) of(topic []byte, index int32) transactions.Verdict {
	if v == nil {
		return transactions.Verdict{}
	}
	for i := range *v {
		if at := &(*v)[i]; at.Partition == index && at.Topic == string(topic) {
			return *at
		}
	}
	return transactions.Verdict{Code: wire.NotEnoughReplicas}
}

// verifyProduce verifies all partitions of a transactional request at once. It rejects
// records of several producers, which cannot belong to one transaction.
func (b *Broker) verifyProduce(q *Request, id string) (*verifying, requestError) {
	var producer coordinator.Producer
	var v verifying
	seen, several := false, false
	walkProduce(q, func(topic []byte, index int32, records []byte) {
		r := record.Batch(records)
		if !ofTransaction(records) || !r.HasProducerID() {
			return
		}
		p := coordinator.Producer{ID: r.ProducerID(), Epoch: r.ProducerEpoch()}
		several = several || seen && p != producer
		producer, seen = p, true
		name, t := b.producedTopic(q, topic)
		if t != nil && b.allowsQuietly(q, acl.Write, acl.Topic, t.Name) && (!topicname.IsInternal(name) || q.ClientID == adminClientID) {
			v = append(v, transactions.Verdict{Topic: t.Name, Partition: index, Batch: r})
		}
	})
	if several {
		return nil, requestError{wire.InvalidProducerIDMapping, &record.Error{Message: "Transactional records contained more than one producer ID"}}
	}
	b.Verifier.Verify(id, producer, v, q.Version >= 12)
	for i := range v {
		v[i].Code = transactions.CodeForProducer(v[i].Code, q.Version >= 11)
	}
	return &v, requestError{}
}
