// Package transactions is a partition leader's part in transactions. A [Verifier] admits a
// producer's records, and an [Appender] writes the markers that end them. The coordinator's part
// is in packages txn and markers. The package has no state, and starts no goroutine.
package transactions

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/producers"
	"barnabas/internal/coordinator/reconcile"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/service"
	"barnabas/internal/service/routing"
	"barnabas/internal/storage"
)

// Peers reaches the other brokers (*interbroker.Client).
type Peers interface {
	// VerifyTransaction asks a transaction's coordinator on another broker, and returns a code
	// for each partition. It returns ErrNotVerified if that broker does not support verification.
	VerifyTransaction(ctx context.Context, broker int32, v Verification) ([]wire.Code, error)
}

// VerifierOptions are the arguments of [NewVerifier].
type VerifierOptions struct {
	BrokerID         int32
	Config           *config.Dynamic
	Metadata         *metadata.Cache
	Replicas         *replica.Manager
	Transactions     *coordinator.Runtime[*txn.Machine]
	OpenTransactions *producers.OpenTransactions
	Reconciler       *reconcile.Reconciler // optional
	Coordinators     *routing.Coordinators
	Peers            Peers
	Tasks            *service.Tasks
	Logger           *slog.Logger
}

// Verifier is safe for concurrent use. Its waits end when Tasks is closed.
type Verifier struct {
	o VerifierOptions
}

// NewVerifier returns a Verifier.
func NewVerifier(o VerifierOptions) *Verifier { return &Verifier{o: o} }

// An addition waits for the markers of the previous transaction. Kafka returns
// CONCURRENT_TRANSACTIONS at once, after which a client backs off much longer than the
// markers take. A broker's request holds up other producers, so it waits less and is
// repeated.
const (
	ClientAddWait = time.Second
	BrokerAddWait = 25 * time.Millisecond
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

// Verdict is the result of verifying one partition.
type Verdict struct {
	wire.TopicPartition
	// Batch is what the producer wants to append. It is nil for offsets, which have no sequence.
	Batch record.Batch
	Code  wire.Code
	// Since is the log end offset before the verification, plus one: a later marker has
	// ended the transaction. It is 0 if nothing was verified, and storage.TransactionV2
	// if the epoch identifies the transaction.
	Since int64
}

// Verify checks whether a producer may write transactional records to partitions
// (KIP-890): its transaction must be open in the log, or include the partition at the
// coordinator. It fills in the codes. It blocks while a remote coordinator is queried,
// because later batches of the connection have higher sequence numbers and must not be
// appended first. With add, the coordinator adds the partitions that it lacks.
func (vr *Verifier) Verify(id string, p coordinator.Producer, verdicts []Verdict, add bool) {
	vr.holdUnreconciled(p.ID, verdicts)
	if !add && !vr.o.Config.Load().Bool("transaction.partition.verification.enable") {
		return
	}
	if !add { // such a producer must start at sequence 0 anyway
		vr.awaitBatches(verdicts)
	}

	var ask []wire.TopicPartition
	for i := range verdicts {
		v := &verdicts[i]
		if v.Code != wire.None {
			continue
		}
		part := vr.o.Replicas.Partition(v.TopicPartition)
		if part == nil || part.Log() == nil {
			if add { // the append reports a better error, unless the replica appears meanwhile
				v.Code = wire.CoordinatorLoadInProgress
			}
			continue
		}
		v.Since = part.Log().EndOffset() + 1
		if add {
			v.Since = storage.TransactionV2
		}
		if part.Log().HasTransaction(p.ID, p.Epoch) {
			continue
		}
		code, known := vr.o.OpenTransactions.Verify(p, v.TopicPartition)
		if add && code != wire.None {
			code = wire.NotCoordinator
		} else if !known {
			code = vr.unknownProducer(id)
			if code == wire.TransactionAbortable {
				code, _ = vr.o.OpenTransactions.Verify(p, v.TopicPartition) // it may have been added meanwhile
			}
		}
		v.Code = code
		if code == wire.NotCoordinator {
			ask = append(ask, v.TopicPartition)
		}
	}
	if len(ask) == 0 {
		return
	}
	consult := vr.askVerification
	if add {
		consult = vr.addToTransaction
	}
	codes := consult(Verification{id, p, ask, add})
	for i := range verdicts {
		if verdicts[i].Code == wire.NotCoordinator {
			verdicts[i].Code = codes[0]
			codes = codes[1:]
		}
	}
}

// awaitBatches keeps a producer's later batches from overtaking these, whose verification may fail.
func (vr *Verifier) awaitBatches(verdicts []Verdict) {
	for _, v := range verdicts {
		if v.Batch == nil {
			continue
		}
		if part := vr.o.Replicas.Partition(v.TopicPartition); part != nil && part.Log() != nil {
			part.Log().AwaitVerification(v.Batch)
		}
	}
}

// holdUnreconciled gives a retriable error to the partitions in which a producer id waits to be reconciled.
func (vr *Verifier) holdUnreconciled(producer int64, verdicts []Verdict) {
	for i := range verdicts {
		if _, waits := vr.o.Reconciler.Waits(verdicts[i].TopicPartition, producer); waits {
			verdicts[i].Code = wire.CoordinatorLoadInProgress
		}
	}
}

// addToTransaction has a transaction's coordinator, on any broker, add partitions.
// There is a code for each.
func (vr *Verifier) addToTransaction(v Verification) []wire.Code {
	partition, ok := vr.o.Coordinators.TransactionPartition(v.TransactionalID)
	if !ok {
		return slices.Repeat([]wire.Code{wire.InvalidProducerIDMapping}, len(v.Partitions))
	}
	if leads, _ := vr.o.Transactions.Leads(partition); leads {
		added := make(chan wire.Code, 1)
		c := &routing.Callback{
			OnResponse: func(r any) { added <- r.(wire.Code) },
			OnFailure:  func(code wire.Code) { added <- code },
		}
		vr.o.Transactions.Do(partition, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			m.Add(v.TransactionalID, v.Producer, v.Partitions, ClientAddWait, c, now, out)
		})
		code := wire.CoordinatorNotAvailable
		select {
		case result := <-added:
			code = routing.TimeoutAs(result, code)
		case <-vr.o.Tasks.Context().Done():
		}
		return slices.Repeat([]wire.Code{code}, len(v.Partitions))
	}
	for waited := time.Duration(0); ; waited += BrokerAddWait {
		if codes := vr.askVerification(v); codes[0] != wire.ConcurrentTransactions || waited >= ClientAddWait {
			return codes
		}
	}
}

// unknownProducer is the code for a producer without a local transaction:
// NOT_COORDINATOR if another broker must be queried.
func (vr *Verifier) unknownProducer(id string) wire.Code {
	partition, ok := vr.o.Coordinators.TransactionPartition(id)
	leads, _ := vr.o.Transactions.Leads(partition)
	switch {
	case !ok:
		return wire.TransactionAbortable
	case !leads:
		return wire.NotCoordinator
	case !vr.o.OpenTransactions.Settled(partition):
		return wire.CoordinatorLoadInProgress
	}
	return wire.TransactionAbortable
}

// askVerification asks the coordinator on another broker; there is a code for
// each partition.
func (vr *Verifier) askVerification(v Verification) []wire.Code {
	fail := func(code wire.Code) []wire.Code { return slices.Repeat([]wire.Code{code}, len(v.Partitions)) }
	partition, _ := vr.o.Coordinators.TransactionPartition(v.TransactionalID)
	at := vr.o.Metadata.Partition(topicname.Transactions, partition)
	if at == nil || at.Leader < 0 || at.Leader == vr.o.BrokerID { // or this broker does not know yet that it is
		return fail(wire.CoordinatorNotAvailable)
	}
	ctx, cancel := context.WithTimeout(vr.o.Tasks.Context(), vr.o.Config.Load().Duration("request.timeout.ms"))
	defer cancel()
	ctx, stop := WhileLeading(ctx, vr.o.Metadata, at.Leader, wire.TopicPartition{Topic: topicname.Transactions, Partition: partition})
	defer stop()
	codes, err := vr.o.Peers.VerifyTransaction(ctx, at.Leader, v)
	switch {
	case errors.Is(err, ErrNotVerified) && !v.Add:
		return fail(wire.None)
	case err != nil || len(codes) != len(v.Partitions):
		vr.o.Logger.Info("transaction verification request failed", "transactional_id", v.TransactionalID, "broker", at.Leader, "err", err)
		return fail(wire.NetworkException)
	}
	return codes
}

// CodeForProducer adapts a verification error for Produce. abortable is whether the
// producer knows TRANSACTION_ABORTABLE.
func CodeForProducer(code wire.Code, abortable bool) wire.Code {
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
