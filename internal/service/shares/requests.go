package shares

import (
	"encoding/binary"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stateRequest returns the request for an operation on another broker.
func stateRequest(op *share.Op) kmsg.Request {
	k := op.Key
	switch op.Kind {
	case share.Initialize:
		return &kmsg.InitializeShareGroupStateRequest{GroupID: k.Group, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: k.Topic,
			Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: k.Partition, StateEpoch: op.StateEpoch, StartOffset: op.Start}}}}}
	case share.Read:
		p := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: k.Partition, LeaderEpoch: op.LeaderEpoch}
		setLogEpochs(&p.UnknownTags, op.Epochs)
		return &kmsg.ReadShareGroupStateRequest{GroupID: k.Group, Topics: []kmsg.ReadShareGroupStateRequestTopic{{TopicID: k.Topic,
			Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{p}}}}
	case share.Delete:
		r := &kmsg.DeleteShareGroupStateRequest{GroupID: k.Group, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{TopicID: k.Topic,
			Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{Partition: k.Partition}}}}}
		r.UnknownTags.Set(wire.ExtensionTag, binary.BigEndian.AppendUint32(nil, uint32(op.StateEpoch)))
		return r
	case share.Summarize:
		return &kmsg.ReadShareGroupStateSummaryRequest{Version: 1, GroupID: k.Group, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{TopicID: k.Topic,
			Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: k.Partition}}}}}
	}

	p := kmsg.WriteShareGroupStateRequestTopicPartition{
		Partition: k.Partition, StateEpoch: op.StateEpoch, LeaderEpoch: op.LeaderEpoch, StartOffset: op.Start, DeliveryCompleteCount: op.Complete,
	}
	setLogEpochs(&p.UnknownTags, op.Epochs)
	for _, r := range op.Ranges {
		p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: r.First, LastOffset: r.Last, DeliveryState: int8(r.State), DeliveryCount: r.Deliveries,
		})
	}
	return &kmsg.WriteShareGroupStateRequest{Version: 1, GroupID: k.Group, Topics: []kmsg.WriteShareGroupStateRequestTopic{{TopicID: k.Topic,
		Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{p}}}}
}

// setLogEpochs adds the leader's epochs to a partition of a request. Brokers that do not
// know the field ignore it.
func setLogEpochs(tags *kmsg.Tags, e delivery.Epochs) {
	if len(e) > 0 {
		tags.Set(wire.ExtensionTag, e.Encode())
	}
}

// LogEpochs returns the leader's epochs in a partition of a request, if it has them.
func LogEpochs(tags *kmsg.Tags) (e delivery.Epochs) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == wire.ExtensionTag {
			e = delivery.DecodeEpochs(value)
		}
	})
	return e
}

// stateResult reads the response to a stateRequest.
func stateResult(response kmsg.Response) share.Result {
	result := share.Result{Code: wire.UnknownServerError}
	switch r := response.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			result.Code = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.WriteShareGroupStateResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			result.Code = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.DeleteShareGroupStateResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			result.Code = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			p := r.Topics[0].Partitions[0]
			result.Code = wire.Code(p.ErrorCode)
			result.Stored = delivery.Stored{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, Start: p.StartOffset, Complete: p.DeliveryCompleteCount}
			result.BehindFailed = share.BehindFailedIn(&p.UnknownTags)
		}
	case *kmsg.ReadShareGroupStateResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			p := r.Topics[0].Partitions[0]
			result.Code = wire.Code(p.ErrorCode)
			result.StateEpoch = p.StateEpoch
			result.Start = p.StartOffset
			for _, s := range p.StateBatches {
				result.Ranges = append(result.Ranges, delivery.Range{First: s.FirstOffset, Last: s.LastOffset, State: delivery.State(s.DeliveryState), Deliveries: s.DeliveryCount})
			}
		}
	}
	return result
}
