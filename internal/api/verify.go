package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/storage"
)

// Verification asks which of the partitions belong to a producer's transaction.
type Verification struct {
	TransactionalID string
	coordinator.Producer
	Partitions []wire.TopicPartition
	Add        bool // the coordinator adds them first (transactions v2)
}

// ErrNotVerified reports that a transaction's coordinator predates KIP-890. All
// partitions then count as verified.
var ErrNotVerified = errors.New("the coordinator does not verify transactions")

// verdict is the result of verifying one partition.
type verdict struct {
	wire.TopicPartition
	code wire.Code
	// since is the log end offset before the verification, plus one: a later marker has
	// ended the transaction. It is 0 if nothing was verified, and storage.TransactionV2
	// if the epoch identifies the transaction.
	since int64
}

// verify checks whether a producer may write transactional records to partitions
// (KIP-890): its transaction must be open in the log, or include the partition at the
// coordinator. It fills in the codes. It blocks while a remote coordinator is queried,
// because later batches of the connection have higher sequence numbers and must not be
// appended first. With add, the coordinator adds the partitions that it lacks.
func (b *Broker) verify(id string, p coordinator.Producer, verdicts []verdict, add bool) {
	b.holdUnreconciled(p.ID, verdicts)
	if !add && !b.Config.Load().Bool("transaction.partition.verification.enable") {
		return
	}
	var ask []wire.TopicPartition
	for i := range verdicts {
		v := &verdicts[i]
		if v.code != wire.None {
			continue
		}
		part := b.Replicas.Partition(v.TopicPartition)
		if part == nil || part.Log() == nil {
			if add { // the append reports a better error, unless the replica appears meanwhile
				v.code = wire.CoordinatorLoadInProgress
			}
			continue
		}
		if v.since = part.Log().EndOffset() + 1; add {
			v.since = storage.TransactionV2
		}
		if part.Log().HasTransaction(p.ID, p.Epoch) {
			continue
		}
		code, known := b.OpenTransactions.Verify(p, v.TopicPartition)
		if add && code != wire.None {
			code = wire.NotCoordinator
		} else if !known {
			if code = b.unknownProducer(id); code == wire.TransactionAbortable {
				code, _ = b.OpenTransactions.Verify(p, v.TopicPartition) // it may have been added meanwhile
			}
		}
		if v.code = code; code == wire.NotCoordinator {
			ask = append(ask, v.TopicPartition)
		}
	}
	if len(ask) == 0 {
		return
	}
	consult := b.askVerification
	if add {
		consult = b.addToTransaction
	}
	codes := consult(Verification{id, p, ask, add})
	for i := range verdicts {
		if verdicts[i].code == wire.NotCoordinator {
			verdicts[i].code, codes = codes[0], codes[1:]
		}
	}
}

// addToTransaction has a transaction's coordinator, on any broker, add partitions.
// There is a code for each.
func (b *Broker) addToTransaction(v Verification) []wire.Code {
	partition, ok := b.transactionPartition(v.TransactionalID)
	if !ok {
		return slices.Repeat([]wire.Code{wire.InvalidProducerIDMapping}, len(v.Partitions))
	}
	if leads, _ := b.Transactions.Leads(partition); leads {
		added := make(chan wire.Code, 1)
		c := &callback{respond: func(r any) { added <- r.(wire.Code) }, fail: func(code wire.Code) { added <- code }}
		b.Transactions.Do(partition, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			m.Add(v.TransactionalID, v.Producer, v.Partitions, clientAddWait, c, now, out)
		})
		code := wire.CoordinatorNotAvailable
		select {
		case result := <-added:
			code = timeoutAs(result, code)
		case <-b.untilClose().Done():
		}
		return slices.Repeat([]wire.Code{code}, len(v.Partitions))
	}
	for waited := time.Duration(0); ; waited += brokerAddWait {
		if codes := b.askVerification(v); codes[0] != wire.ConcurrentTransactions || waited >= clientAddWait {
			return codes
		}
	}
}

// unknownProducer is the verdict for a producer without a local transaction:
// NOT_COORDINATOR if another broker must be queried.
func (b *Broker) unknownProducer(id string) wire.Code {
	partition, ok := b.transactionPartition(id)
	leads, _ := b.Transactions.Leads(partition)
	switch {
	case !ok:
		return wire.TransactionAbortable
	case !leads:
		return wire.NotCoordinator
	case !b.OpenTransactions.Settled(partition):
		return wire.CoordinatorLoadInProgress
	}
	return wire.TransactionAbortable
}

// askVerification asks the coordinator on another broker; there is a code for
// each partition.
func (b *Broker) askVerification(v Verification) []wire.Code {
	fail := func(code wire.Code) []wire.Code { return slices.Repeat([]wire.Code{code}, len(v.Partitions)) }
	partition, _ := b.transactionPartition(v.TransactionalID)
	at := b.Metadata.Partition(TransactionsTopic, partition)
	if at == nil || at.Leader < 0 || at.Leader == b.ID { // or this broker does not know yet that it is
		return fail(wire.CoordinatorNotAvailable)
	}
	ctx, cancel := context.WithTimeout(b.untilClose(), b.Config.Load().Duration("request.timeout.ms"))
	defer cancel()
	codes, err := b.VerifyTransaction(ctx, at.Leader, v)
	switch {
	case errors.Is(err, ErrNotVerified) && !v.Add:
		return fail(wire.None)
	case err != nil || len(codes) != len(v.Partitions):
		b.Log.Info("transaction verification request failed", "transactional_id", v.TransactionalID, "broker", at.Leader, "err", err)
		return fail(wire.NetworkException)
	}
	return codes
}

// codeForProducer adapts a verification error for Produce. abortable is whether the
// producer knows TRANSACTION_ABORTABLE.
func codeForProducer(code wire.Code, abortable bool) wire.Code {
	switch code {
	case wire.TransactionAbortable:
		if !abortable {
			return wire.InvalidTxnState
		}
	case wire.ProducerFenced:
		return wire.InvalidProducerEpoch
	case wire.ConcurrentTransactions, wire.NetworkException, wire.CoordinatorLoadInProgress, wire.CoordinatorNotAvailable, wire.NotCoordinator,
		wire.OperationNotAttempted:
		return wire.NotEnoughReplicas // every producer retries this
	}
	return code
}

// verifying holds the verdicts for the partitions of a transactional Produce.
type verifying []verdict

// of returns the verdict on a partition. Without one, the partition or the permission
// to write it appeared during the request, and the producer must retry.
func (v *verifying) of(topic []byte, index int32) verdict {
	if v == nil {
		return verdict{}
	}
	for i := range *v {
		if at := &(*v)[i]; at.Partition == index && at.Topic == string(topic) {
			return *at
		}
	}
	return verdict{code: wire.NotEnoughReplicas}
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
		if t != nil && b.allowsQuietly(q, acl.Write, acl.Topic, t.Name) && (!internalName(name) || q.ClientID == adminClientID) {
			v = append(v, verdict{TopicPartition: wire.TopicPartition{Topic: t.Name, Partition: index}})
		}
	})
	if several {
		return nil, requestError{wire.InvalidProducerIDMapping, &record.Error{Message: "Transactional records contained more than one producer ID"}}
	}
	b.verify(id, producer, v, q.Version >= 12)
	for i := range v {
		v[i].code = codeForProducer(v[i].code, q.Version >= 11)
	}
	return &v, requestError{}
}
