package simulation

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// markerHold outlasts a checkpoint of the high watermarks. A coordinator acts only on committed records.
const markerHold = 7 * time.Second

// The coordinator returns without the CompleteCommit that its followers have. Under the older
// protocol, nothing tells a repeated marker from that of the producer's next transaction.
func TestARestartedCoordinatorRepeatsNoMarkerOfACompletedTransaction(t *testing.T) {
	onBackedUpCluster(t, func(x backedUp) error {
		const coordinator, leader = 1, 2
		w, tp := x.w, wire.TopicPartition{Topic: "solo"}
		if x.transactional() == nil || !x.reassignTo(topicname.Transactions, coordinator, 2, 3) || !x.create(tp.Topic, 1, leader) {
			return errReported
		}

		s, first := x.transactional(), &transaction{}
		if err := x.commitWithHeldMarker(s, tp, first); err != nil {
			return err
		}
		wait(x.ctx, markerHold-time.Second)
		m := w.machines[coordinator-1]
		w.mu.Lock()
		prepared := m.imageLocked().disk
		w.mu.Unlock()
		if !x.awaitTransactionState("CompleteCommit") {
			return errReported
		}

		// The followers report their logs only after the partition's leader could have got a marker,
		// and later than a leader waits for them before an append with acks=1.
		const followersDown, reports, markerArrives = 10 * time.Second, 14 * time.Second, 18 * time.Second
		w.killAllAndRollBack(m, prepared, func() time.Duration { return followersDown })
		w.net.holdRequests(reports, kmsg.Fetch, kmsg.OffsetForLeaderEpoch)
		w.net.holdRequests(markerArrives, kmsg.WriteTxnMarkers)
		arrival := time.Now().Add(markerArrives)
		wait(x.ctx, reports)
		if !x.awaitTransactionState("CompleteCommit") {
			return errReported
		}

		if err := x.produceInTransaction(s, tp, &transaction{}); err != nil {
			return err
		}
		if x.coordinators[x.name] != coordinator || time.Now().After(arrival) {
			return fmt.Errorf("broker %d has begun the next transaction %v before a marker would arrive, want broker %d and a positive time",
				x.coordinators[x.name], time.Until(arrival), coordinator)
		}
		wait(x.ctx, time.Until(arrival)+time.Second)
		abort := &kmsg.EndTxnRequest{Version: 3, TransactionalID: x.name, ProducerID: s.id, ProducerEpoch: s.epoch}
		_, code := coordinate(x.client, transactionCoordinator, x.name, abort, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
		if code != wire.None {
			return fmt.Errorf("aborting: %w", code)
		}
		if !x.awaitTransactionState("CompleteAbort") {
			return errReported
		}

		v, err := x.readAll(w.tree.id(tp), readCommitted)
		if err == nil && len(v.visible) != len(first.messages) {
			err = fmt.Errorf("%d records are visible, want the %d of the committed transaction; the log is %+v", len(v.visible), len(first.messages), v.log)
		}
		return err
	})
}

// produceInTransaction adds a partition to a transaction of the older protocol, and writes to it.
func (x backedUp) produceInTransaction(s *session, tp wire.TopicPartition, txn *transaction) error {
	add := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: x.name, ProducerID: s.id, ProducerEpoch: s.epoch}
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: tp.Topic, Partitions: []int32{tp.Partition}}}
	_, code := coordinate(x.client, transactionCoordinator, x.name, add, func(r *kmsg.AddPartitionsToTxnResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if code != wire.None {
		return fmt.Errorf("adding %v: %w", tp, code)
	}
	return x.produce(s, tp, txn).Err()
}

// commitWithHeldMarker leaves a transaction in PrepareCommit for markerHold. The coordinator must not lead tp.
func (x backedUp) commitWithHeldMarker(s *session, tp wire.TopicPartition, txn *transaction) error {
	if err := x.produceInTransaction(s, tp, txn); err != nil {
		return err
	}
	x.w.net.holdRequests(markerHold, kmsg.WriteTxnMarkers)
	_, err := x.commit(s)
	return err
}

func (x backedUp) awaitTransactionState(want string) bool {
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{x.name}}
	return x.eventually(func() error {
		r, code := coordinate(x.client, transactionCoordinator, x.name, describe, func(r *kmsg.DescribeTransactionsResponse) int16 {
			return r.TransactionStates[0].ErrorCode
		})
		if code == wire.None && r.TransactionStates[0].State != want {
			return fmt.Errorf("the transaction is in %s, want %s", r.TransactionStates[0].State, want)
		}
		return code.Err()
	})
}
