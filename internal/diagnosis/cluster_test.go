package diagnosis

import (
	"fmt"
	"maps"
	"runtime"
	"testing"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/problem"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicOn returns a topic whose partitions all have these replicas, of which the first leads.
func topicOn(name string, partitions int32, replicas ...int32) kmsg.UpdateMetadataRequestTopicState {
	topic := kmsg.UpdateMetadataRequestTopicState{Topic: name}
	for i := range partitions {
		topic.PartitionStates = append(topic.PartitionStates,
			kmsg.UpdateMetadataRequestTopicPartition{Partition: i, Leader: replicas[0], Replicas: replicas, ISR: replicas})
	}
	return topic
}

func brokerThatSees(live []int32, topics []kmsg.UpdateMetadataRequestTopicState) *Broker {
	update := &kmsg.UpdateMetadataRequest{Version: 7, TopicStates: topics}
	for _, id := range live {
		update.LiveBrokers = append(update.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id})
	}
	b := &Broker{Metadata: metadata.New()}
	b.Metadata.Update(update)
	return b
}

func TestTheClustersProblemsDoNotDependOnTheBatches(t *testing.T) {
	// Only the last batch shows that the cluster has a second broker.
	b := brokerThatSees([]int32{1}, []kmsg.UpdateMetadataRequestTopicState{
		topicOn("a", batchSize-1, 1), topicOn("b", 3*batchSize, 1), topicOn("c", 1, 1), topicOn("d", 2, 1, 3), topicOn("e", 2, 2, 1),
	})

	got := map[problem.Code]int{}
	for _, f := range survey.Merge(survey.NewFindings(b.clusterProblems(), nil)) {
		got[f.Code]++
	}
	want := map[problem.Code]int{survey.SingleCopy.Code: 3, survey.Offline.Code: 1, survey.BrokerDown.Code: 2}
	if !maps.Equal(got, want) {
		t.Errorf("findings by code = %v, want %v", got, want)
	}
}

func TestCheckingTheClusterDoesNotCopyAllPartitions(t *testing.T) {
	const topics, perTopic, mostPerPartition = 100, 200, 50
	var all []kmsg.UpdateMetadataRequestTopicState
	for i := range topics {
		all = append(all, topicOn(fmt.Sprint("t", i), perTopic, 1))
	}
	b := brokerThatSees([]int32{1, 2}, all)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	found := b.clusterProblems()
	runtime.ReadMemStats(&after)

	if len(found) != topics {
		t.Errorf("problems = %d, want %d", len(found), topics)
	}
	if got := (after.TotalAlloc - before.TotalAlloc) / (topics * perTopic); got > mostPerPartition {
		t.Errorf("allocated %d bytes for each partition, want at most %d", got, mostPerPartition)
	}
}
