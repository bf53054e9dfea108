package server

import (
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// followerFetch is a request of a follower in leader epoch 0. It lists partitions of t as
// pairs of index and offset.
func followerFetch(replica int32, mode wire.FetchMode, session, epoch int32, positions ...int) *kmsg.FetchRequest {
	r := incremental(session, epoch)
	r.ReplicaID = replica
	r.UnknownTags.Set(wire.PipelineTag, []byte{byte(mode)})
	for i := 0; i < len(positions); i += 2 {
		name(r, wire.UUID{}, int32(positions[i]), int64(positions[i+1]))
		r.Topics[i/2].Partitions[0].CurrentLeaderEpoch = 0
	}
	return r
}

// pipelinedLeader leads two partitions of t, with one record each and followers 2 and 3.
func pipelinedLeader(t *testing.T) (h *harness, highWatermark func(partition int32) int64) {
	h = start(t)
	h.lead("t", wire.NewUUID(), 2, 0, []int32{1, 2, 3}, []int32{1, 2, 3})
	for p := range int32(2) {
		h.dial().produce(9, "t", p, 1, set(record.None, "a"))
	}
	return h, func(p int32) int64 {
		return h.broker.Replicas.Partition(wire.TopicPartition{Topic: "t", Partition: p}).HighWatermark()
	}
}

// A follower that loses power leaves its requests queued, each for up to its maximum wait.
func TestQueuedFetchDoesNotOverruleARestartedFollower(t *testing.T) {
	h, highWatermark := pipelinedLeader(t)
	h.dial().fetch(12, followerFetch(3, wire.FetchPlain, 0, 0, 1, 1))
	old := h.dial()
	session := old.fetch(12, followerFetch(2, wire.FetchPlain, 0, 0, 0, 0, 1, 0)).SessionID
	equal(t, "records", told(t, old.fetch(12, followerFetch(2, wire.FetchAhead, session, 1))), "0 0:0[0:a] 1:0[0:a]")
	equal(t, "high watermark after sending", highWatermark(1), 0)
	waiting := followerFetch(2, wire.FetchAhead, session, 2)
	waiting.MaxWaitMillis = 60_000
	old.send(waiting, 12)
	old.send(followerFetch(2, wire.FetchAhead, session, 3, 0, 1, 1, 1), 12)
	eventually(t, "the queued offsets count on arrival", func() bool { return highWatermark(1) == 1 })

	h.dial().fetch(12, followerFetch(2, wire.FetchPlain, 0, 0, 0, 0)) // it has lost the record
	h.dial().produce(9, "t", 1, 1, set(record.None, "b"))
	old.next()
	old.next()
	h.dial().fetch(12, followerFetch(3, wire.FetchPlain, 0, 0, 0, 1))
	equal(t, "high watermark", highWatermark(0), 0)
}

func TestPipelinedFetchReportsWhatAFullResponseSkipped(t *testing.T) {
	h, highWatermark := pipelinedLeader(t)
	h.dial().fetch(12, followerFetch(3, wire.FetchPlain, 0, 0, 1, 1))
	c := h.dial()
	session := c.fetch(12, followerFetch(2, wire.FetchPlain, 0, 0, 0, 0, 1, 0)).SessionID
	full := followerFetch(2, wire.FetchPlain, session, 1, 0, 0, 1, 1)
	full.MaxBytes = 1
	equal(t, "full response", told(t, c.fetch(12, full)), "0 0:0[0:a]")
	c.fetch(12, followerFetch(2, wire.FetchAhead, session, 2))
	equal(t, "high watermark", highWatermark(1), 1)
}

func TestPipelinedFetchOfAnEndedEpochCountsForNothing(t *testing.T) {
	h, highWatermark := pipelinedLeader(t)
	h.dial().fetch(12, followerFetch(3, wire.FetchPlain, 0, 0, 0, 1))
	c := h.dial()
	session := c.fetch(12, followerFetch(2, wire.FetchPlain, 0, 0, 0, 0)).SessionID
	c.fetch(12, followerFetch(2, wire.FetchAhead, session, 1))
	log := h.broker.Replicas.Partition(wire.TopicPartition{Topic: "t"}).Log()
	h.lead("t", log.TopicID(), 2, 1, []int32{1, 2, 3}, []int32{1, 2, 3})
	equal(t, "fenced", told(t, c.fetch(12, followerFetch(2, wire.FetchAhead, session, 2, 0, 1))), "0 0:74[]")
	equal(t, "high watermark", highWatermark(0), 0)
}

func TestAFollowerMayContinueASessionThatAConsumerOpened(t *testing.T) {
	h, _ := pipelinedLeader(t)
	c := h.dial()
	session := c.fetch(12, followerFetch(-1, wire.FetchUntagged, 0, 0, 0, 0)).SessionID
	equal(t, "the follower's fetch", c.fetch(12, followerFetch(2, wire.FetchUntagged, session, 1, 0, 1)).ErrorCode, 0)
	c.produce(9, "t", 0, 1, set(record.None, "b")) // asks when the session of a caught-up follower was last used
	equal(t, "log end", h.broker.Replicas.Partition(wire.TopicPartition{Topic: "t"}).Log().EndOffset(), 2)
}
