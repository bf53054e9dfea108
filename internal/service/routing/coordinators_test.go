package routing

import (
	"fmt"
	"math"
	"testing"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestGroupsStayWhenAKafkaControllerGrowsTheirTopic(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "offsets.topic.num.partitions": "3"})
	if err != nil {
		t.Fatal(err)
	}
	for _, counts := range [][]int32{{3, 10}, {2, 3}} { // grown; learned during its creation
		cache := metadata.New()
		r := NewCoordinators(CoordinatorOptions{Config: config.NewDynamic(c), Metadata: cache})
		for _, n := range counts {
			topic := kmsg.UpdateMetadataRequestTopicState{Topic: topicname.Offsets}
			for p := range n {
				topic.PartitionStates = append(topic.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: p, Leader: 1})
			}
			cache.Update(&kmsg.UpdateMetadataRequest{Version: 7, TopicStates: []kmsg.UpdateMetadataRequestTopicState{topic}})
		}
		for i := range 20 {
			id := fmt.Sprint("group-", i)
			if got, _ := r.GroupPartition(id); got != coordinator.PartitionOf(id, 3) {
				t.Errorf("counts %v: %s maps to partition %d", counts, id, got)
			}
		}
	}
}

// The hashes are those of Java's String.hashCode, made positive by Utils.abs.
func TestCoordinatorHash(t *testing.T) {
	for key, want := range map[string]uint32{"": 0, "a": 97, "gr5": 102570, "polygenelubricants": 0, "my-group": 1906497762, "é😀": 1996812} {
		if got := uint32(coordinator.PartitionOf(key, math.MaxInt32)); got != want {
			t.Errorf("coordinator partition of %q = %d, want %d", key, got, want)
		}
	}
}
