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
			out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
			code := b.checkShareGroup(q, acl.Describe, g.GroupID)
			if code == wire.None && g.Topics == nil {
				g.Topics, code = b.sharedTopics(ctx, q, g.GroupID)
			}
			if out.ErrorCode = int16(code); code == wire.None {
				out.Topics = b.describeShareOffsets(ctx, q, g)
			}
			r.Groups = append(r.Groups, out)
		}
		q.Reply(r)
	})
}

// sharedTopics returns the partitions that a group has offsets of and the sender may see.
func (b *Broker) sharedTopics(ctx context.Context, q *Request, id string) (all []kmsg.DescribeShareGroupOffsetsRequestGroupTopic, code wire.Code) {
	r, code := routing.Await(ctx, func(c coordinator.Caller) {
		b.Coordinators.AtGroup(id, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.ShareTopics(id, c, out) })
	})
	topics, _ := r.([]groups.ShareTopic)
	for _, t := range topics {
		if b.Metadata.TopicByID(t.ID) != nil && b.allowsQuietly(q, acl.Describe, acl.Topic, t.Name) {
			all = append(all, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Name, Partitions: t.Partitions})
		}
	}
	return all, code
}

func (b *Broker) describeShareOffsets(ctx context.Context, q *Request, g kmsg.DescribeShareGroupOffsetsRequestGroup) (topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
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
				lookups = append(lookups, func() {
					b.describeShareOffset(ctx, t.Topic, delivery.Key{Group: g.GroupID, Topic: topic.ID, Partition: index}, p)
				})
			}
		}
		topics = append(topics, out)
	}
	service.InParallel(len(lookups), func(i int) { lookups[i]() })
	return topics
}

func (b *Broker) describeShareOffset(ctx context.Context, topic string, k delivery.Key, p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) {
	s := b.Shares.Apply(ctx, &share.Op{Kind: share.Summarize, Key: k})
	if p.ErrorCode = int16(s.Code); s.Code != wire.None {
		return
	}
	if p.StartOffset, p.LeaderEpoch = s.Start, s.LeaderEpoch; s.Start < 0 {
		return
	}
	if end, ok := b.Shares.HighWatermark(ctx, wire.TopicPartition{Topic: topic, Partition: k.Partition}); ok {
		p.Lag = share.Position{Start: s.Start, Complete: s.Complete}.Lag(end)
	}
}
