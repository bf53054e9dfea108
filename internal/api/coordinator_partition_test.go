package api

import (
	"fmt"
	"testing"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestGroupsStayWhenAKafkaControllerGrowsTheirTopic(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "offsets.topic.num.partitions": "3"})
	if err != nil {
		t.Fatal(err)
	}
	for _, counts := range [][]int32{{3, 10}, {2, 3}} { // grown; learned during its creation
		b := &Broker{Config: config.NewDynamic(c), Metadata: metadata.New()}
		for _, n := range counts {
			topic := kmsg.UpdateMetadataRequestTopicState{Topic: OffsetsTopic}
			for p := range n {
				topic.PartitionStates = append(topic.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: p, Leader: 1})
			}
			b.Metadata.Update(&kmsg.UpdateMetadataRequest{Version: 7, TopicStates: []kmsg.UpdateMetadataRequestTopicState{topic}})
		}
		for i := range 20 {
			id := fmt.Sprint("group-", i)
			if got, _ := b.groupPartition(id); got != coordinator.PartitionOf(id, 3) {
				t.Errorf("counts %v: %s maps to partition %d", counts, id, got)
			}
		}
	}
}
