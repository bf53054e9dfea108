package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// byTopicName keeps a client to the request versions without topic ids. Once kgo knows an
// id, it fails a topic that is deleted and recreated for good; Kafka's clients go on.
func byTopicName() kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9)
	return kgo.MaxVersions(versions)
}

// shrunkTopics knows the topics that were recreated with fewer partitions, since kgo goes on
// assigning records to those that are gone. Making kgo forget such a topic would restart its
// sequence numbers, and the broker could then take new records for duplicates. So the partitioner
// is given the smaller count instead.
//
// At most one goroutine checks a failure, and one for each shrunk topic keeps its count current.
// Producer.Close ends their context, and waits for running.
type shrunkTopics struct {
	refreshInterval time.Duration
	counts          sync.Map // topic to int32
	checking        atomic.Bool
	running         sync.WaitGroup
}

// partitionsOf returns the partition count of a topic that has shrunk, and 0 for any other.
func (s *shrunkTopics) partitionsOf(topic string) int32 {
	stored, _ := s.counts.Load(topic)
	count, _ := stored.(int32)
	return count
}

// afterFailure checks whether the partition of a record that has failed still exists.
func (s *shrunkTopics) afterFailure(ctx context.Context, kafka *kgo.Client, topic string, partition int32) {
	if partition <= 0 || ctx.Err() != nil || !s.checking.CompareAndSwap(false, true) {
		return
	}
	s.running.Go(func() {
		defer s.checking.Store(false)
		count, ok := countPartitions(ctx, kafka, topic)
		if !ok || partition < count {
			return
		}
		if _, known := s.counts.Swap(topic, count); !known {
			s.running.Go(func() { s.refresh(ctx, kafka, topic) })
		}
	})
}

// refresh lets a shrunk topic grow again.
func (s *shrunkTopics) refresh(ctx context.Context, kafka *kgo.Client, topic string) {
	for pacing.Sleep(ctx, s.refreshInterval) {
		if count, ok := countPartitions(ctx, kafka, topic); ok {
			s.counts.Store(topic, count)
		}
	}
}

func countPartitions(ctx context.Context, kafka *kgo.Client, topic string) (count int32, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()

	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, kafka)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return 0, false
	}
	return int32(len(resp.Topics[0].Partitions)), true
}
