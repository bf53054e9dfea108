package api

import (
	"cmp"
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file describes Kafka's requests between brokers for the audit log.

func auditStopReplica(t *trail, in *kmsg.StopReplicaRequest, out *kmsg.StopReplicaResponse) {
	t.result(out.ErrorCode)
	replica.EachStop(in, func(topic string, partition, _ int32, deletes bool) {
		verb := "stop"
		if deletes {
			verb = "delete"
		}
		t.topic(topic).set(fmt.Sprint("replica.", partition), verb)
	})

	for _, p := range out.Partitions {
		t.topic(p.Topic).partResult(fmt.Sprint(p.Partition), p.ErrorCode)
	}
}

func (c *change) setLeadership(topic string, partition, leader int32, isr, replicas []int32) {
	c.set("state."+partitionName(topic, partition), fmt.Sprintf("leader %d, ISR %v, replicas %v", leader, isr, replicas))
}

func auditLeaderAndISR(t *trail, in *kmsg.LeaderAndISRRequest, out *kmsg.LeaderAndISRResponse) {
	t.result(out.ErrorCode)
	c := t.another("cluster", "")
	c.set("controller_epoch", in.ControllerEpoch)

	names := map[[16]byte]string{}
	for _, p := range in.PartitionStates {
		c.setLeadership(p.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
	}
	for _, topic := range in.TopicStates {
		names[topic.TopicID] = topic.Topic
		for _, p := range topic.PartitionStates {
			c.setLeadership(topic.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
		}
	}

	for _, p := range out.Partitions {
		c.partResult(partitionName(p.Topic, p.Partition), p.ErrorCode)
	}
	for _, topic := range out.Topics {
		for _, p := range topic.Partitions {
			c.partResult(partitionName(names[topic.TopicID], p.Partition), p.ErrorCode)
		}
	}
}

func auditUpdateMetadata(t *trail, in *kmsg.UpdateMetadataRequest, out *kmsg.UpdateMetadataResponse) {
	t.result(out.ErrorCode)
	c := t.another("cluster", "")
	c.set("controller_epoch", in.ControllerEpoch)

	for _, broker := range in.LiveBrokers {
		var addresses []string
		if in.Version == 0 {
			addresses = append(addresses, fmt.Sprint(broker.Host, ":", broker.Port))
		}
		for _, e := range broker.Endpoints {
			addresses = append(addresses, fmt.Sprint(e.Host, ":", e.Port))
		}
		c.set(fmt.Sprint("broker.", broker.ID), addresses)
	}

	for _, p := range in.PartitionStates {
		c.setLeadership(p.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
	}
	for _, topic := range in.TopicStates {
		for _, p := range topic.PartitionStates {
			c.setLeadership(topic.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
		}
	}
}

func auditControlledShutdown(t *trail, in *kmsg.ControlledShutdownRequest, out *kmsg.ControlledShutdownResponse) {
	t.result(out.ErrorCode)
	t.another("broker", fmt.Sprint(in.BrokerID))
}

func auditAllocateProducerIDs(t *trail, in *kmsg.AllocateProducerIDsRequest, out *kmsg.AllocateProducerIDsResponse) {
	t.result(out.ErrorCode)
	t.another("broker", fmt.Sprint(in.BrokerID))
}

// partitionByID is partitionName for a request that may have only the topic's id.
func partitionByID(topic string, id wire.UUID, index int32) string {
	return partitionName(cmp.Or(topic, id.String()), index)
}

func auditAlterPartition(t *trail, in *kmsg.AlterPartitionRequest, out *kmsg.AlterPartitionResponse) {
	t.result(out.ErrorCode)
	c := t.another("cluster", "")
	for _, topic := range in.Topics {
		for _, p := range topic.Partitions {
			var isr []int32
			for _, member := range p.NewEpochISR {
				isr = append(isr, member.BrokerID)
			}
			if in.Version < 3 {
				isr = p.NewISR
			}
			c.set("isr."+partitionByID(topic.Topic, topic.TopicID, p.Partition), isr)
		}
	}

	for _, topic := range out.Topics {
		for _, p := range topic.Partitions {
			c.partResult(partitionByID(topic.Topic, topic.TopidID, p.Partition), p.ErrorCode)
		}
	}
}

func auditInitializeShareState(t *trail, in *kmsg.InitializeShareGroupStateRequest, out *kmsg.InitializeShareGroupStateResponse) {
	c := t.group(in.GroupID)
	for _, topic := range in.Topics {
		for _, p := range topic.Partitions {
			c.set("offset."+partitionByID("", topic.TopicID, p.Partition), p.StartOffset)
		}
	}

	for _, topic := range out.Topics {
		for _, p := range topic.Partitions {
			c.partResult(partitionByID("", topic.TopicID, p.Partition), p.ErrorCode)
		}
	}
}

func auditWriteShareState(t *trail, in *kmsg.WriteShareGroupStateRequest, out *kmsg.WriteShareGroupStateResponse) {
	c := t.group(in.GroupID)
	for _, topic := range in.Topics {
		for _, p := range topic.Partitions {
			c.set("offset."+partitionByID("", topic.TopicID, p.Partition), p.StartOffset)
			for _, batch := range p.StateBatches {
				name := fmt.Sprintf("state.%s.%d-%d", partitionByID("", topic.TopicID, p.Partition), batch.FirstOffset, batch.LastOffset)
				c.set(name, batch.DeliveryState)
			}
		}
	}

	for _, topic := range out.Topics {
		for _, p := range topic.Partitions {
			c.partResult(partitionByID("", topic.TopicID, p.Partition), p.ErrorCode)
		}
	}
}

func auditDeleteShareState(t *trail, in *kmsg.DeleteShareGroupStateRequest, out *kmsg.DeleteShareGroupStateResponse) {
	c := t.group(in.GroupID)
	for _, topic := range in.Topics {
		for _, p := range topic.Partitions {
			c.set("offset."+partitionByID("", topic.TopicID, p.Partition), "delete")
		}
	}

	for _, topic := range out.Topics {
		for _, p := range topic.Partitions {
			c.partResult(partitionByID("", topic.TopicID, p.Partition), p.ErrorCode)
		}
	}
}
