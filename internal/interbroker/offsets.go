package interbroker

import (
	"context"
	"maps"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetReader asks leaders for the bounds of their logs. One goroutine at a time
// may use it.
type OffsetReader struct {
	c     *Client
	conns map[int32]*peer.Conn
}

// NewOffsetReader returns a reader without connections. Close must be called.
func (c *Client) NewOffsetReader() *OffsetReader {
	return &OffsetReader{c: c, conns: map[int32]*peer.Conn{}}
}

// HighWatermarks sends one ListOffsets request to each leader, in parallel. The
// result lacks the partitions that failed or were outstanding when ctx ended.
func (r *OffsetReader) HighWatermarks(ctx context.Context, byLeader map[int32][]wire.TopicPartition) map[wire.TopicPartition]int64 {
	const consumer, latest = -1, -1
	return r.list(ctx, byLeader, consumer, latest)
}

// StartOffsets is HighWatermarks for the log start offsets.
func (r *OffsetReader) StartOffsets(ctx context.Context, byLeader map[int32][]wire.TopicPartition) map[wire.TopicPartition]int64 {
	const observer, earliest = -2, -2 // a leader loads no idle log for this replica id
	return r.list(ctx, byLeader, observer, earliest)
}

func (r *OffsetReader) list(ctx context.Context, byLeader map[int32][]wire.TopicPartition,
	replicaID int32, timestamp int64) map[wire.TopicPartition]int64 {
	results := make(chan map[wire.TopicPartition]int64)
	for leader, partitions := range byLeader {
		conn := r.conns[leader]
		if conn == nil {
			conn = r.c.Route().To(leader, r.c.optionsFor("consumer-lag"))
			r.conns[leader] = conn
		}
		conn.Eager() // the caller's pace is the backoff
		go func() { results <- listOffsets(ctx, conn, partitions, replicaID, timestamp) }()
	}
	all := map[wire.TopicPartition]int64{}
	for range byLeader {
		maps.Copy(all, <-results)
	}
	return all
}

func listOffsets(ctx context.Context, conn *peer.Conn, partitions []wire.TopicPartition,
	replicaID int32, timestamp int64) map[wire.TopicPartition]int64 {
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, tp := range partitions {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], kmsg.ListOffsetsRequestTopicPartition{Partition: tp.Partition, Timestamp: timestamp})
	}
	request := &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: replicaID}
	for topic, list := range byTopic {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: list})
	}
	response, err := conn.Request(ctx, request)
	if err != nil {
		return nil
	}
	offsets := map[wire.TopicPartition]int64{}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if wire.Code(p.ErrorCode) == wire.None {
				offsets[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return offsets
}

// Close closes the connections.
func (r *OffsetReader) Close() {
	for _, conn := range r.conns {
		conn.Close()
	}
}
