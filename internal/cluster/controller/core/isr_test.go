package core

import (
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// proposeV0 has broker 2 propose an ISR for each partition of topic t, as Kafka 2.7 to 3.1 do.
func (w *world) proposeV0(change func(*kmsg.AlterPartitionRequestTopicPartition), isrs ...[]int32) *kmsg.AlterPartitionResponse {
	leader := w.brokers[2]
	topic := kmsg.AlterPartitionRequestTopic{Topic: "t"}
	for i, isr := range isrs {
		known := leader.leaders[wire.TopicPartition{Topic: "t", Partition: int32(i)}]
		proposal := kmsg.AlterPartitionRequestTopicPartition{
			Partition: int32(i), LeaderEpoch: known.LeaderEpoch, PartitionEpoch: known.ZKVersion, NewISR: isr,
		}
		if change != nil {
			change(&proposal)
		}
		topic.Partitions = append(topic.Partitions, proposal)
	}
	req := &kmsg.AlterPartitionRequest{BrokerID: 2, BrokerEpoch: leader.epoch, Topics: []kmsg.AlterPartitionRequestTopic{topic}}
	return w.call(AlterPartition{req}).(*kmsg.AlterPartitionResponse)
}

// codesOf returns the top-level error code, and then that of each partition.
func codesOf(resp *kmsg.AlterPartitionResponse) []wire.Code {
	codes := []wire.Code{wire.Code(resp.ErrorCode)}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes = append(codes, wire.Code(p.ErrorCode))
		}
	}
	return codes
}

func TestAlterPartitionV0WithAnIneligibleReplicaGetsANewLeaderEpoch(t *testing.T) {
	for _, stop := range []string{"shutdown 3", "down 3"} {
		t.Run(stop, func(t *testing.T) {
			w := play(t, "create t 2,1,3 2,1,3", "isr t-0 2", "isr t-1 2", stop)
			first := wire.TopicPartition{Topic: "t"}
			before := w.brokers[2].leaders[first].LeaderEpoch

			got := codesOf(w.proposeV0(nil, []int32{2, 3}, []int32{2, 1}))
			if want := []wire.Code{wire.None, wire.FencedLeaderEpoch, wire.None}; !slices.Equal(got, want) {
				t.Fatalf("error codes = %v, want %v", got, want)
			}
			if s := w.brokers[2].leaders[first]; s.LeaderEpoch != before+1 || !slices.Equal(s.ISR, []int32{2}) {
				t.Errorf("the leader has epoch %d and ISR %v, want %d and [2]", s.LeaderEpoch, s.ISR, before+1)
			}

			got = codesOf(w.proposeV0(nil, []int32{2, 1}))
			if want := []wire.Code{wire.None, wire.None}; !slices.Equal(got, want) {
				t.Errorf("error codes of the next proposal = %v, want %v", got, want)
			}
		})
	}
}

func TestAlterPartitionV0LetsAStoppingLeaderAddItsSuccessor(t *testing.T) {
	w := play(t, "create t 2,1", "isr t-0 2", "shutdown 2")

	got := codesOf(w.proposeV0(nil, []int32{2, 1}))
	if want := []wire.Code{wire.None, wire.None}; !slices.Equal(got, want) {
		t.Fatalf("error codes = %v, want %v", got, want)
	}
	command(t, &w, "shutdown 2")
	if leader := w.m.topics["t"].partitions[0].lead.Leader; leader != 1 {
		t.Errorf("leader = %d, want 1", leader)
	}
}

func TestAlterPartitionV0GetsNotControllerAtTopLevel(t *testing.T) {
	w := play(t, "create t 2,1")
	fromLaterController := func(p *kmsg.AlterPartitionRequestTopicPartition) { p.LeaderEpoch++ }

	got := codesOf(w.proposeV0(fromLaterController, []int32{2}))
	if want := []wire.Code{wire.NotController}; !slices.Equal(got, want) {
		t.Errorf("error codes = %v, want %v", got, want)
	}
}
