package mirror

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATopicThatCouldNotBecomeWritableIsRejected(t *testing.T) {
	tree, reports := state.NewTree(), plan.Reports{}
	update := &kmsg.UpdateMetadataRequest{Version: 8}
	for name, partitions := range map[string]int32{"fits": safePartitions + 1, "huge": 20_000} {
		topic := kmsg.UpdateMetadataRequestTopicState{Topic: name, TopicID: wire.NewUUID()}
		for index := range partitions {
			topic.PartitionStates = append(topic.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: index, Replicas: []int32{0}})
			reports[wire.TopicPartition{Topic: name, Partition: index}] = plan.Report{Start: 5e11, End: 5e11}
		}
		update.TopicStates = append(update.TopicStates, topic)
		tree.Topics[name] = state.TopicNode{ID: state.TopicID(topic.TopicID), State: Mirroring}
	}
	s := &Manager{view: &view{o: Options{Broker: &Broker{Metadata: metadata.New()}}}}
	s.o.Broker.Metadata.Update(update)

	if err := s.checkCanFinish(tree, []string{"fits"}, reports); err != nil {
		t.Errorf("without the huge topic: error = %v, want none", err)
	}
	const want = "topic huge cannot become writable"
	if err := s.checkCanFinish(tree, []string{"fits", "huge"}, reports); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("with it: error = %v, want %q", err, want)
	}
}

func TestAnOversizedStateIsRejectedBeforeAnyWrite(t *testing.T) {
	next := state.NewTree()
	next.Topics["small"] = state.TopicNode{}
	next.Topics["huge"] = state.TopicNode{Ends: make([]int64, maxTransaction/2)}

	// This store has no ZooKeeper to write to.
	err := new(store).write(t.Context(), next, diff(znode.MirrorTopics, nil, next.Topics))
	if want := "topic huge would exceed"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}
