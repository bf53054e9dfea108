package simulation

import (
	"testing"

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
