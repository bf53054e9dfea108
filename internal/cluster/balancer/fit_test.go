package balancer

import (
	"maps"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"
)

func TestThePlannedSizeOfATopicIncludesThePartitionsThatStay(t *testing.T) {
	c := &balance.Cluster{Partitions: []balance.Partition{
		{TopicPartition: wire.TopicPartition{Topic: "lowered"}, Replicas: []int32{1, 2}},
		{TopicPartition: wire.TopicPartition{Topic: "raised"}, Replicas: []int32{1}},
		{TopicPartition: wire.TopicPartition{Topic: "raised", Partition: 1}, Replicas: []int32{2, 3}},
	}}
	plan := &balance.Plan{Moves: []balance.Move{
		{Topic: "lowered", From: []int32{1, 2}, To: []int32{1}},
		{Topic: "raised", From: []int32{1}, To: []int32{1, 2}},
	}}

	want := map[string]int{"raised": len(`{"removing_replicas":{},"partitions":{"0":[1,2],"1":[2,3]},"adding_replicas":{},"version":3}`)}
	if got := plannedSizes(plan, c, map[string]int{"lowered": 1, "raised": 2}); !maps.Equal(got, want) {
		t.Errorf("sizes = %v, want %v", got, want)
	}
}
