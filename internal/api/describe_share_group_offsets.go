package api

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security/acl"
	"barnabas/internal/service"
	"barnabas/internal/service/routing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 90, Name: "DescribeShareGroupOffsets", Min: 0, Max: 1, MaxFrame: 1 << 20, Expansion: 64,
	Versions: []string{"the start offsets of share groups (KIP-932)", "lag (KIP-1226)"},
	Access:   needs(acl.Describe, acl.Group).and(acl.Describe, acl.Topic),
	Handle:   handleDescribeShareGroupOffsets,
})

// describeSharesTimeout bounds the wait for share coordinators and leaders.
const describeSharesTimeout = 10 * time.Second

func handleDescribeShareGroupOffsets(b *Broker, q *Request) {
	in := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	if !q.Decode(in) {
		return
	}
	var named repeats[string]
	in.Groups = slices.DeleteFunc(in.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) bool { return named.excess(g.GroupID) })
	b.backgroundWait(q, func(_, ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, describeSharesTimeout)
		defer cancel()
		r := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		for _, g := range in.Groups {
			topics, code := b.describeShareGroup(ctx, q, g)
			r.Groups = append(r.Groups, kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: int16(code), Topics: topics})
		}
		q.Reply(r)
	})
}

// describeShareGroup describes the requested partitions, or else all that the group has a
// position in and the sender may see.
func (b *Broker) describeShareGroup(
	ctx context.Context, q *Request, g kmsg.DescribeShareGroupOffsetsRequestGroup,
) ([]kmsg.DescribeShareGroupOffsetsResponseGroupTopic, wire.Code) {
	if code := b.checkShareGroup(q, acl.Describe, g.GroupID); code != wire.None {
		return nil, code
	}

	// Any broker serves a request that names its partitions.
	all := g.Topics == nil
	r, code := routing.Await(ctx, func(c coordinator.Caller) {
		b.Coordinators.AtGroup(g.GroupID, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.ShareTopics(g.GroupID, c, out) })
	})
	if all && code != wire.None {
		return nil, code
	}

	topics, _ := r.([]groups.ShareTopic)
	known := map[wire.UUID][]int32{}
	for _, t := range topics {
		known[t.ID] = t.Partitions
		if all && b.Metadata.TopicByID(t.ID) != nil && b.allowsQuietly(q, acl.Describe, acl.Topic, t.Name) {
			g.Topics = append(g.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Name, Partitions: t.Partitions})
		}
	}
	return b.describeShareOffsets(ctx, q, g, known), wire.None
}

// describeShareOffsets takes the sorted partitions that the group has a position in.
func (b *Broker) describeShareOffsets(
	ctx context.Context, q *Request, g kmsg.DescribeShareGroupOffsetsRequestGroup, known map[wire.UUID][]int32,
) (topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	var lookups []func()
	for _, t := range g.Topics {
		out := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic}
		out.Partitions = make([]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, len(t.Partitions))
		allowed, topic := b.allows(q, acl.Describe, acl.Topic, t.Topic), b.Metadata.Topic(t.Topic)
		if allowed && topic != nil {
			out.TopicID = topic.ID
		}
		for i, index := range t.Partitions {
			p := &out.Partitions[i]
			p.Partition, p.StartOffset, p.Lag = index, -1, -1
			if !allowed {
				p.ErrorCode = int16(wire.TopicAuthorizationFailed)
			} else if topic != nil && topic.Partition(index) != nil && b.Metadata.Topic(topicname.ShareState) != nil {
				_, isKnown := slices.BinarySearch(known[topic.ID], index)
				lookups = append(lookups, func() {
					b.describeShareOffset(ctx, t.Topic, delivery.Key{Group: g.GroupID, Topic: topic.ID, Partition: index}, isKnown, p)
				})
			}
		}
		topics = append(topics, out)
	}
	service.InParallel(len(lookups), func(i int) { lookups[i]() })
	return topics
}

func (b *Broker) describeShareOffset(ctx context.Context, topic string, k delivery.Key, isKnown bool, p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) {
	s := b.Shares.Apply(ctx, &share.Op{Kind: share.Summarize, Key: k})
	if p.ErrorCode = int16(s.Code); s.Code != wire.None {
		return
	}

	// The partition was added or its state was lost, and the next member reads all of it.
	// Without an offset, a backup or a standby of the group would skip those records.
	if isKnown && s.Missing() {
		s.Start = 0
	}

	if p.StartOffset, p.LeaderEpoch = s.Start, s.LeaderEpoch; s.Start < 0 {
		return
	}
	s.BehindFailed.NoTopic = b.GroupConfigs.Of(k.Group).KeepsFailed
	s.BehindFailed.AddTo(&p.UnknownTags)

	if end, ok := b.Shares.HighWatermark(ctx, wire.TopicPartition{Topic: topic, Partition: k.Partition}); ok {
		p.Lag = share.Position{Start: s.Start, Complete: s.Complete}.Lag(end)
	}
}
