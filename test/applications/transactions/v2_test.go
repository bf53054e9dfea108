//go:build interop

package transactions

import (
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bumping is a producer of transactions v2 on one partition.
type bumping struct {
	t         *testing.T
	c         *raw.Conn
	id, topic string
	producer  int64
}

func newBumping(t *testing.T, addr, id string) *bumping {
	raw.TransactionsCoordinated(t, addr, id)
	p := &bumping{t: t, id: id, topic: raw.NewTopic(t, addr, 1), c: raw.Dial(t, addr)}
	p.producer, _ = settledInit(t, p.c, id)
	return p
}

func (p *bumping) produce(what string, epoch int16, sequence int32, want wire.Code) {
	p.t.Helper()
	var got wire.Code
	real.Until(p.t, 30*time.Second, what, func() bool {
		got = wire.Code(produceTo(p.t, p.c, 12, p.id, p.topic, 0, p.producer, epoch, sequence).ErrorCode)
		return got != wire.ConcurrentTransactions && got != wire.NotEnoughReplicas
	})
	if got != want {
		p.t.Errorf("%s: produce code = %v, want %v", what, got, want)
	}
}

func (p *bumping) end(what string, epoch int16, commit bool, want wire.Code, next int16) {
	p.t.Helper()
	r := &kmsg.EndTxnRequest{Version: 5, TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: epoch, Commit: commit}
	var got *kmsg.EndTxnResponse
	real.Until(p.t, 30*time.Second, what, func() bool {
		got = raw.Do[*kmsg.EndTxnResponse](p.c, r)
		return wire.Code(got.ErrorCode) != wire.ConcurrentTransactions
	})
	if wire.Code(got.ErrorCode) != want || got.ProducerEpoch != next {
		p.t.Errorf("%s: %v with epoch %d, want %v with %d", what, wire.Code(got.ErrorCode), got.ProducerEpoch, want, next)
	}
}

func (p *bumping) marker(epoch int16) wire.Code {
	r := &kmsg.WriteTxnMarkersRequest{Version: 2, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.producer, ProducerEpoch: epoch, Committed: true, TransactionVersion: 2,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: p.topic, Partitions: []int32{0}}},
	}}}
	return wire.Code(raw.Do[*kmsg.WriteTxnMarkersResponse](p.c, r).Markers[0].Topics[0].Partitions[0].ErrorCode)
}

// Delayed copies of a transaction's requests must not affect the next one (KAFKA-17754).
func TestDelayedRequestsDoNotReachTheNextTransaction(t *testing.T) {
	raw.CurrentCase(t, func(t *testing.T, addr string) {
		p := newBumping(t, addr, "v2")
		p.end("commit without a transaction", 0, true, wire.InvalidTxnState, -1)
		p.produce("second batch before the first", 0, 1, wire.OutOfOrderSequenceNumber)
		p.produce("first batch", 0, 0, wire.None)
		p.end("commit", 0, true, wire.None, 1)
		p.end("commit again", 0, true, wire.None, 1)
		p.end("abort what is committed", 0, false, wire.InvalidTxnState, -1)
		p.produce("delayed batch", 0, 1, wire.InvalidProducerEpoch)

		p.produce("next transaction", 1, 0, wire.None)
		p.end("delayed commit", 0, true, wire.ProducerFenced, -1)
		if code := p.marker(1); code != wire.InvalidProducerEpoch {
			t.Errorf("delayed marker: %v", code)
		}
		p.end("abort", 1, false, wire.None, 2)
		p.end("abort again", 1, false, wire.None, 2)
		p.end("abort without a transaction", 2, false, wire.None, 3)

		real.Until(t, 30*time.Second, "the abort marker", func() bool { return latest(p.c, p.topic, 1) == 4 })
		if f := fetch(p.c, p.topic, 1); len(f.AbortedTransactions) != 1 || f.AbortedTransactions[0].FirstOffset != 2 {
			t.Errorf("aborted transactions: %+v, want one from offset 2", f.AbortedTransactions)
		}
	}, "transaction.state.log.num.partitions=1")
}

func (p *bumping) init(what string, timeoutMillis int32, want int16) {
	p.t.Helper()
	r := &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: &p.id, TransactionTimeoutMillis: timeoutMillis, ProducerID: -1, ProducerEpoch: -1}
	var got *kmsg.InitProducerIDResponse
	real.Until(p.t, 30*time.Second, what, func() bool {
		got = raw.Do[*kmsg.InitProducerIDResponse](p.c, r)
		return got.ErrorCode == 0
	})
	if got.ProducerEpoch != want {
		p.t.Errorf("%s: epoch %d, want %d", what, got.ProducerEpoch, want)
	}
}

func TestTheCoordinatorAbortsAV2Transaction(t *testing.T) {
	raw.CurrentCase(t, func(t *testing.T, addr string) {
		p := newBumping(t, addr, "aborted")
		p.produce("first batch", 0, 0, wire.None)
		p.init("a successor", 60_000, 2) // KAFKA-19367: the abort takes one epoch, not two
		p.produce("the predecessor's batch", 0, 1, wire.InvalidProducerEpoch)
		p.end("the predecessor's commit", 0, true, wire.ProducerFenced, -1)
		p.end("the predecessor's abort", 0, false, wire.ProducerFenced, -1)
		if code := p.marker(1); code != wire.None { // KAFKA-19999
			t.Errorf("repeated marker: %v", code)
		}

		p = newBumping(t, addr, "timeout")
		p.init("a short timeout", 1, 1)
		real.Until(t, 30*time.Second, "the new topic's leader", func() bool {
			code := produceTo(t, p.c, 12, p.id, p.topic, 0, p.producer, 1, 0).ErrorCode // the abort may overtake it
			return wire.Code(code) != wire.NotLeaderOrFollower
		})
		real.Until(t, 30*time.Second, "the abort marker", func() bool { return latest(p.c, p.topic, 1) > 0 })
		p.produce("batch after the timeout", 1, 1, wire.InvalidProducerEpoch)
		p.end("commit after the timeout", 1, true, wire.InvalidTxnState, -1)
		p.end("abort after the timeout", 1, false, wire.None, 2)
	}, "transaction.state.log.num.partitions=1", "transaction.abort.timed.out.transaction.cleanup.interval.ms=100")
}

func TestTxnOffsetCommitJoinsTheTransaction(t *testing.T) {
	raw.CurrentCase(t, func(t *testing.T, addr string) {
		p := newBumping(t, addr, "offsets")
		raw.Coordinated(t, addr, "g")
		id := raw.TopicID(t, addr, p.topic)
		commit := func(epoch int16, generation int32, topic wire.UUID, offset int64) (code wire.Code) {
			r := kmsg.NewPtrTxnOffsetCommitRequest()
			r.Version, r.TransactionalID, r.Group, r.ProducerID, r.ProducerEpoch, r.Generation = 6, p.id, "g", p.producer, epoch, generation
			r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{TopicID: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}}
			real.Until(t, 30*time.Second, "TxnOffsetCommit", func() bool {
				got := raw.Do[*kmsg.TxnOffsetCommitResponse](p.c, r).Topics[0]
				if got.TopicID != topic {
					t.Errorf("the response names topic %x, want %x", got.TopicID, topic)
				}
				code = wire.Code(got.Partitions[0].ErrorCode)
				return code != wire.ConcurrentTransactions && code != wire.CoordinatorLoadInProgress
			})
			return code
		}
		for _, c := range []struct {
			what      string
			got, want wire.Code
		}{
			{"unknown topic", commit(0, -1, wire.UUID{1}, 1), wire.UnknownTopicID},
			{"member of an unknown group", commit(0, 3, id, 1), wire.GroupIDNotFound},
			{"valid", commit(0, -1, id, 7), wire.None},
		} {
			if c.got != c.want {
				t.Errorf("%s: TxnOffsetCommit code = %v, want %v", c.what, c.got, c.want)
			}
		}
		p.end("commit", 0, true, wire.None, 1)
		p.end("commit again, after the markers", 0, true, wire.None, 1)
		if code := commit(0, -1, id, 8); code != wire.InvalidProducerEpoch {
			t.Errorf("delayed offsets: %v", code)
		}
		r := &kmsg.OffsetFetchRequest{Version: 10, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1}}}
		if got := raw.Do[*kmsg.OffsetFetchResponse](p.c, r).Groups[0].Topics; len(got) != 1 || got[0].TopicID != id || got[0].Partitions[0].Offset != 7 {
			t.Errorf("committed offsets: %+v, want 7", got)
		}
	}, "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1")
}
