//go:build interop

package transactions

import (
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// untilAccepted repeats a request while its coordinator is not ready, and ends the test on any other error.
func untilAccepted(t *testing.T, what string, ask func() int16) {
	t.Helper()
	real.Until(t, time.Minute, what, func() bool {
		switch code := wire.Code(ask()); code {
		case wire.None:
			return true
		case wire.NotCoordinator, wire.CoordinatorNotAvailable, wire.CoordinatorLoadInProgress, wire.ConcurrentTransactions:
		default:
			t.Fatalf("%s: code = %v, want NONE or a retriable error of the coordinator", what, code)
		}
		return false
	})
}

func TestAProducerOutlivesARestartAndTheDeletionOfItsInput(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.Run("topics create --topic in")
	c.Run("topics create --topic kept")
	c.Await("features describe", "FinalizedVersionLevel: 2")
	find := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorType: 1, CoordinatorKey: "x"}
	untilAccepted(t, "FindCoordinator", func() int16 { return raw.Ask[*kmsg.FindCoordinatorResponse](t, c.Bootstrap, find).ErrorCode })
	initialize := func(id int64, epoch int16) (r *kmsg.InitProducerIDResponse) {
		untilAccepted(t, "InitProducerId", func() int16 {
			r = raw.Ask[*kmsg.InitProducerIDResponse](t, c.Bootstrap, &kmsg.InitProducerIDRequest{
				Version: 4, TransactionalID: new("x"), TransactionTimeoutMillis: 600_000, ProducerID: id, ProducerEpoch: epoch,
			})
			return r.ErrorCode
		})
		return r
	}
	first := initialize(-1, -1)
	id := first.ProducerID
	epoch := initialize(id, first.ProducerEpoch).ProducerEpoch
	c.Roll("")
	if retried := initialize(id, first.ProducerEpoch); retried.ProducerEpoch != epoch {
		t.Fatalf("the retry got epoch %d, want %d", retried.ProducerEpoch, epoch)
	}

	// No client has looked up a group's coordinator, so __consumer_offsets does not exist yet.
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: id, ProducerEpoch: epoch, Group: "g"}
	untilAccepted(t, "AddOffsetsToTxn", func() int16 { return raw.Ask[*kmsg.AddOffsetsToTxnResponse](t, c.Bootstrap, add).ErrorCode })
	offsets := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7}}
	stage := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: "x", ProducerID: id, ProducerEpoch: epoch, Group: "g",
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "in", Partitions: offsets}, {Topic: "kept", Partitions: offsets}},
	}
	untilAccepted(t, "TxnOffsetCommit", func() int16 {
		return raw.Ask[*kmsg.TxnOffsetCommitResponse](t, c.Bootstrap, stage).Topics[0].Partitions[0].ErrorCode
	})
	c.Run("topics delete --topic in")
	c.Await("topics create --topic in", "Created")
	end := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: id, ProducerEpoch: epoch, Commit: true}
	untilAccepted(t, "EndTxn", func() int16 { return raw.Ask[*kmsg.EndTxnResponse](t, c.Bootstrap, end).ErrorCode })
	real.Until(t, time.Minute, "the commit", func() bool { return c.Committed("g", "kept", 0) == 7 })
	if offset := c.Committed("g", "in", 0); offset != -1 {
		t.Errorf("the new topic has the offset %d", offset)
	}
}
