//go:build interop

package transactions

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
)

func TestABatchThatFailedVerificationIsNotOvertaken(t *testing.T) {
	raw.Case(t, func(t *testing.T, addr string) {
		const id = "in-order"
		raw.TransactionsCoordinated(t, addr, id)
		topic, c := raw.NewTopic(t, addr, 2), raw.Dial(t, addr)
		producer, epoch := settledInit(t, c, id)
		send := func(what string, partition, sequence int32, want wire.Code) {
			t.Helper()
			if got := wire.Code(produceTo(t, c, 9, id, topic, partition, producer, epoch, sequence).ErrorCode); got != want {
				t.Errorf("%s: produce code = %v, want %v", what, got, want)
			}
		}

		send("the first batch, outside the transaction", 0, 0, wire.InvalidTxnState)
		for partition := range int32(2) {
			if code := addPartition(c, 2, id, producer, epoch, topic, partition); code != 0 {
				t.Fatalf("AddPartitionsToTxn: got error %d, want none", code)
			}
		}
		send("the second batch", 0, 1, wire.OutOfOrderSequenceNumber)
		send("a start at a later sequence in another partition", 1, 7, wire.None)
		send("the retry of the first batch", 0, 0, wire.None)
		send("the retry of the second batch", 0, 1, wire.None)
	}, "transaction.state.log.num.partitions=1")
}
