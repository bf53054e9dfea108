package mirror

import (
	"testing"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

//problem:causes mirror-topic-too-large two clusters of 6,001 partitions take minutes
func TestALinkWarnsOfATopicThatMayBeTooLargeToFailOver(t *testing.T) {
	status := LinkStatus{Name: "east", Kind: KafkaKind, Topics: []TopicStatus{
		{Name: "fits", State: Mirroring, Partitions: make([]PartitionStatus, safePartitions)},
		{Name: "large", State: Paused, Partitions: make([]PartitionStatus, safePartitions+1)},
		{Name: "writable", State: Finished, Partitions: make([]PartitionStatus, safePartitions+1)},
	}}
	got := findTooLarge(status)
	if len(got) != 1 || got[0].Code != "mirror-topic-too-large" || got[0].Resource.Name != "large" {
		t.Errorf("warnings = %+v, want one for topic large", got)
	}
}

func TestWhichTopicsFitAfterAFailover(t *testing.T) {
	for _, c := range []struct {
		partitions int32
		offset     int64
		want       bool
	}{{safePartitions, 999e9, true}, {8000, 5e9, true}, {9300, 5e9, false}, {15_000, 0, true}, {17_000, 0, false}} {
		node, reports := state.TopicNode{}, plan.Reports{}
		for index := range c.partitions {
			node.Failover = append(node.Failover, state.Shortfall{SourceEnd: c.offset, Lag: 10, LagSeconds: 1})
			reports[wire.TopicPartition{Topic: "t", Partition: index}] = plan.Report{Start: c.offset, End: c.offset}
		}
		if size := finishedSize("t", node, c.partitions, reports); (size <= maxTransaction) != c.want {
			t.Errorf("%+v: size = %d, limit = %d", c, size, maxTransaction)
		}
	}
}
