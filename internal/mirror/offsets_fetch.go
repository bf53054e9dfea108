package mirror

import (
	"cmp"
	"context"
	"errors"

	sharestate "barnabas/internal/coordinator/share"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FetchOffsets asks a group's coordinator for all of its offsets. A missing group has none.
func FetchOffsets(ctx context.Context, send command.Sender, group string,
	share bool) (map[wire.TopicPartition]plan.Committed, error) {
	var request kmsg.Request = &kmsg.OffsetFetchRequest{Version: 7, Group: group}
	if share {
		request = &kmsg.DescribeShareGroupOffsetsRequest{
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	}
	response, err := send(ctx, request)

	offsets := map[wire.TopicPartition]plan.Committed{}
	add := func(topic string, partition int32, offset int64, metadata *string, epoch int32, code int16) {
		tp := wire.TopicPartition{Topic: topic, Partition: partition}
		if err = cmp.Or(err, wire.Code(code).Err()); code == 0 && offset >= 0 {
			offsets[tp] = plan.Committed{Offset: Offset{TopicPartition: tp, Offset: offset, Metadata: *cmp.Or(metadata, new(""))}, LeaderEpoch: epoch}
		}
	}
	if err != nil {
		return nil, err
	}

	switch r := response.(type) {
	case *kmsg.OffsetFetchResponse:
		err = wire.Code(r.ErrorCode).Err()
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(t.Topic, p.Partition, p.Offset, p.Metadata, p.LeaderEpoch, p.ErrorCode)
			}
		}
	case *kmsg.DescribeShareGroupOffsetsResponse:
		for _, g := range r.Groups {
			err = wire.ResponseError(g.ErrorCode, g.ErrorMessage)
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					add(t.Topic, p.Partition, p.StartOffset, nil, -1, p.ErrorCode)
					tp := wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}
					if o, added := offsets[tp]; added {
						o.BehindFailed = sharestate.BehindFailedIn(&p.UnknownTags)
						offsets[tp] = o
					}
				}
			}
		}
	}

	if errors.Is(err, wire.GroupIDNotFound) {
		return nil, nil
	}
	return offsets, err
}
