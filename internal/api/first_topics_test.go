package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/placement"
	"barnabas/internal/service/routing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// activeController is the controller of a broker that has just been elected.
type activeController struct{ inactive }

func (activeController) IsActive() bool { return true }

func (activeController) ListReassignments(context.Context, []wire.TopicPartition) ([]controller.OngoingReassignment, error) {
	return nil, nil
}

func (activeController) Reassign(context.Context, []controller.Reassignment) ([]controller.PartitionError, error) {
	return nil, nil
}

func TestAStartingBrokerRespondsWithCodesThatClientsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokerOn(t, storedTopics{n: 1}, map[string]string{"group.coordinator.rebalance.protocols": "classic,consumer,share"})
		b.Controller = activeController{}
		b.Placer = placement.New(placement.Options{Config: b.Config, Metadata: metadata.New()})
		b.Peers = knownPeers{allBarnabas: true}
		b.Metadata.Update(&kmsg.UpdateMetadataRequest{LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}}})
		id := wire.NewUUID()
		want := func(what string, got int16, want wire.Code) {
			t.Helper()
			if wire.Code(got) != want {
				t.Errorf("%s: %v, want %v", what, wire.Code(got), want)
			}
		}

		byID := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
		want("Metadata", call[*kmsg.MetadataResponse](t, b, 12, byID).Topics[0].ErrorCode, wire.LeaderNotAvailable)
		deletion := &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
		want("DeleteTopics", call[*kmsg.DeleteTopicsResponse](t, b, 6, deletion).Topics[0].ErrorCode, wire.NotController)
		move := &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "absent", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}},
		}}
		reassign := func() int16 {
			return call[*kmsg.AlterPartitionAssignmentsResponse](t, b, 1, move).Topics[0].Partitions[0].ErrorCode
		}
		want("AlterPartitionReassignments", reassign(), wire.NotController)

		const loading = wire.CoordinatorLoadInProgress
		fetch := &kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		want("OffsetFetch v0", call[*kmsg.OffsetFetchResponse](t, b, 0, fetch).Topics[0].Partitions[0].ErrorCode, loading)
		// The topics may never come, so the client must look for the coordinator elsewhere.
		want("OffsetFetch v7", call[*kmsg.OffsetFetchResponse](t, b, 7, fetch).ErrorCode, wire.NotCoordinator)
		commit := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
		}}
		want("OffsetCommit v0", call[*kmsg.OffsetCommitResponse](t, b, 0, commit).Topics[0].Partitions[0].ErrorCode, loading)
		describe := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
			{GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}},
		}}
		want("DescribeShareGroupOffsets", call[*kmsg.DescribeShareGroupOffsetsResponse](t, b, 0, describe).Groups[0].ErrorCode, loading)

		cluster(b.Metadata, wire.NewUUID())
		want("Metadata afterwards", call[*kmsg.MetadataResponse](t, b, 12, byID).Topics[0].ErrorCode, wire.UnknownTopicID)
		want("AlterPartitionReassignments afterwards", reassign(), wire.UnknownTopicOrPartition)
		want("DeleteTopics afterwards", call[*kmsg.DeleteTopicsResponse](t, b, 6, deletion).Topics[0].ErrorCode, wire.UnknownTopicID)
	})
}

// countingClock counts the calls that would wait for other brokers.
type countingClock struct{ waits int }

func (c *countingClock) Await() { c.waits++ }

func (*countingClock) Stamp(at time.Time) time.Time { return at }

func (*countingClock) IsValid(time.Time) bool { return true }

// The goroutine that handles a commit may serve many connections.
func TestACommitToAStartingBrokerDoesNotWaitForTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokerOn(t, storedTopics{n: 1}, nil)
		clock := &countingClock{}
		b.Clock = clock
		commit := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
		}}

		code := wire.Code(call[*kmsg.OffsetCommitResponse](t, b, 8, commit).Topics[0].Partitions[0].ErrorCode)
		if code != wire.CoordinatorLoadInProgress || clock.waits != 0 {
			t.Errorf("got %v after %d waits, want %v at once", code, clock.waits, wire.CoordinatorLoadInProgress)
		}
	})
}

// The first UpdateMetadata is applied one topic at a time, and the offsets topic may come first.
func TestACoordinatorCallsNoTopicUnknownDuringTheFirstUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCoordinators(t)
		c.commit(t, "g")
		fetch := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: wire.NewUUID(), Partitions: []int32{0}}}},
			{Group: "g", MemberEpoch: -1}, // all topics
		}}
		deletion := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: "later", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
		}}
		unfinished := routing.NewPartitions(routing.PartitionOptions{Metadata: metadata.New(), StartedWithTopics: true})
		for partitions, want := range map[*routing.Partitions]wire.Code{unfinished: wire.CoordinatorLoadInProgress, c.Partitions: wire.None} {
			c.Partitions = partitions
			for _, g := range call[*kmsg.OffsetFetchResponse](t, c.Broker, 10, fetch).Groups {
				if wire.Code(g.ErrorCode) != want {
					t.Errorf("OffsetFetch: %+v, want %v", g, want)
				}
			}
			// Without the topic's id, the offset of an earlier topic would pass for its own.
			if r := call[*kmsg.OffsetFetchResponse](t, c.Broker, 7, &kmsg.OffsetFetchRequest{Group: "g"}); wire.Code(r.ErrorCode) != want {
				t.Errorf("OffsetFetch v7: %+v, want %v", r, want)
			}
			if r := call[*kmsg.OffsetDeleteResponse](t, c.Broker, 0, deletion); wire.Code(r.ErrorCode) != want {
				t.Errorf("OffsetDelete: %+v, want %v", r, want)
			}
		}
	})
}
