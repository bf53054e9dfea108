package simulation

import (
	"slices"
	"testing"
	"time"

	"barnabas/internal/bucket/memory"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A follower that truncated only to the leader's local start would keep diverged records below it.
func TestTierReportsDivergenceBelowTheLocalStart(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.assign(0, 1, 2, 3)
		shared := x.write(2)
		epoch := x.read().log[shared-1].leaderEpoch
		x.assign(0, 2, 3, 1)
		localStart := x.write(2)
		x.untilRemote()

		query := kmsg.OffsetForLeaderEpochRequestTopic{Topic: x.p.Topic,
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}}
		ends := call[*kmsg.OffsetForLeaderEpochResponse](x.client, 2, &kmsg.OffsetForLeaderEpochRequest{
			Version: 3, ReplicaID: 1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{query}})
		x.expect(ends != nil && ends.Topics[0].Partitions[0].EndOffset == shared, "want end %d, got %+v", shared, ends)

		for _, followerEnd := range []int64{localStart, localStart + 1} {
			request, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			part.FetchOffset, part.LastFetchedEpoch, part.CurrentLeaderEpoch = followerEnd, epoch, x.state().LeaderEpoch
			request.Version, request.ReplicaID = 12, 1
			request.Topics = []kmsg.FetchRequestTopic{{Topic: x.p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
			r := call[*kmsg.FetchResponse](x.client, 2, request)
			x.expect(r != nil && r.Topics[0].Partitions[0].DivergingEpoch.EndOffset == shared,
				"from offset %d: want divergence at %d, got %+v", followerEnd, shared, r)
		}
	})
}

func TestTierAdmitsNoFollowerThatOnlyTheCatalogCanCheck(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.assign(0, 1, 2, 3)
		shared := x.write(2)
		epoch := x.read().log[shared-1].leaderEpoch
		x.assign(0, 2, 3, 1)
		localStart := x.write(2)
		x.untilRemote()
		x.fail("", "", memory.Fault{Err: errStore})
		x.assign(0, 3, 2, 1)
		x.w.machines[0].process.exit(time.Minute)
		x.until("broker 1 has left the ISR", func() bool { return !slices.Contains(x.state().ISR, 1) })
		x.write(1)

		fetch := func() kmsg.FetchResponseTopicPartition { // as broker 1 would, had it written on in its own epoch
			request, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			part.FetchOffset, part.LastFetchedEpoch, part.CurrentLeaderEpoch = localStart, epoch, x.state().LeaderEpoch
			request.Version, request.ReplicaID, part.LogStartOffset = 12, 1, 0
			request.Topics = []kmsg.FetchRequestTopic{{Topic: x.p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
			r := call[*kmsg.FetchResponse](x.client, 3, request)
			x.expect(r != nil, "no response to a fetch")
			return r.Topics[0].Partitions[0]
		}
		code := wire.Code(fetch().ErrorCode)
		x.expect(code == wire.UnknownLeaderEpoch, "without the catalog, a diverged follower got %v", code)
		x.store.SetFaults(nil)
		x.until("the divergence is reported", func() bool { return fetch().DivergingEpoch.EndOffset == shared })
	})
}

func TestTierReportsNoDivergenceAfterDeletingRecordsThatWereOnlyLocal(t *testing.T) {
	onTieredCluster(t, func(x *tiered) {
		x.assign(0, 1, 2, 3)
		x.write(2)
		x.untilRemote()
		x.set("segment.ms=3600000", "local.retention.ms=3600000")
		x.assign(0, 2, 3, 1)
		end := x.write(1)
		epoch := x.read().log[end-1].leaderEpoch
		code := x.deleteRecords(end)
		x.expect(code == wire.None, "deleting the records: %v", code)

		query := kmsg.OffsetForLeaderEpochRequestTopic{Topic: x.p.Topic,
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}}
		r := call[*kmsg.OffsetForLeaderEpochResponse](x.client, 2, &kmsg.OffsetForLeaderEpochRequest{
			Version: 3, ReplicaID: 1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{query}})
		x.expect(r != nil, "no response")
		got := r.Topics[0].Partitions[0]
		x.expect(got.LeaderEpoch == epoch && got.EndOffset == end, "want epoch %d to end at %d, got %+v", epoch, end, got)
	})
}
