package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 9, Name: "OffsetFetch", Min: 0, Max: 10, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{
		"offsets from ZooKeeper, under /consumers, for consumers of 0.8",
		"offsets from __consumer_offsets",
		"all topics of a group; top-level error code",
		"throttle time",
		"throttling starts after the response (KIP-219)",
		"leader epochs (KIP-320)",
		"flexible encoding",
		"require_stable (KIP-447)",
		"several groups at once (KIP-709)",
		"member ids and epochs of the consumer protocol (KIP-848)",
		"topic ids",
	},
	Access: needs(acl.Describe, acl.Group).and(acl.Describe, acl.Topic),
	Handle: handleOffsetFetch,
})

// handleOffsetFetch asks the coordinators of the groups.
func handleOffsetFetch(b *Broker, q *Request) {
	in := new(kmsg.OffsetFetchRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	if q.Version == 0 {
		b.fetchFromZooKeeper(q, in)
		return
	}

	asked := in.Groups
	if q.Version < 8 {
		asked = []kmsg.OffsetFetchRequestGroup{{Group: in.Group, MemberEpoch: -1}}
		if in.Topics != nil { // nil is all
			asked[0].Topics = make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(in.Topics))
		}
		for i := range in.Topics {
			asked[0].Topics = append(asked[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: in.Topics[i].Topic, Partitions: in.Topics[i].Partitions})
		}
	}

	// Read before the lookups, which the topics may overtake. A topic whose id is not known yet
	// would be called unknown, left out of a listing, or given the offsets of an earlier topic.
	lacksIDs := b.Partitions.AwaitsTopics()
	if q.Version >= 10 {
		b.nameOffsetTopics(asked)
	}
	asked = limitOffsetRepeats(asked)

	results := make([]*kmsg.OffsetFetchResponseGroup, len(asked))
	presumed := make([][]groups.Presumed, len(asked))
	all := gatherOf(q, len(asked), func() { b.replySettledOffsets(q, asked, results, presumed) })
	for i := range asked {
		g := &asked[i]
		c := all.call(
			func(result any) {
				results[i] = result.(*kmsg.OffsetFetchResponseGroup)
				b.hideOffsets(q, results[i], g.Topics == nil)
				if q.Version >= 10 && g.Topics == nil {
					b.identifyOffsetTopics(results[i])
				}
			},
			func(code wire.Code) {
				results[i] = &kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: int16(code)}
			})

		if !b.allows(q, acl.Describe, acl.Group, g.Group) {
			c.Fail(wire.GroupAuthorizationFailed)
			continue
		}
		b.Coordinators.AtGroup(g.Group, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) {
			// Only the coordinator may say this, because the client then asks the same broker again.
			if lacksIDs {
				out.ReplyNow(c, &kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: int16(wire.CoordinatorLoadInProgress)})
				return
			}
			presumed[i] = m.Fetch(g, in.RequireStable, c, out)
		})
	}
}

// replySettledOffsets replies once each presumed offset is confirmed or withdrawn. presumed is by group,
// like results. A group whose offsets ZooKeeper cannot settle in time gets an error that clients retry.
func (b *Broker) replySettledOffsets(q *Request, asked []kmsg.OffsetFetchRequestGroup,
	results []*kmsg.OffsetFetchResponseGroup, presumed [][]groups.Presumed) {
	var doubtful []int
	for i, r := range results {
		isPlan := wire.HasTag(&asked[i].UnknownTags, wire.PlannedTag)
		if r.ErrorCode == 0 && !isPlan && slices.ContainsFunc(presumed[i], isShown) {
			doubtful = append(doubtful, i)
		}
	}
	if len(doubtful) == 0 {
		replyOffsets(q, asked, results)
		return
	}

	started := b.Tasks.Go(func(ctx context.Context) {
		defer b.recoverPanic(q)
		ctx, cancel := context.WithTimeout(ctx, defaultRequestTimeout)
		defer cancel()

		var all []groups.Presumed
		for _, i := range doubtful {
			all = append(all, presumed[i]...)
		}
		if err := b.withdrawAbsent(ctx, all); err != nil {
			for _, i := range doubtful {
				results[i] = &kmsg.OffsetFetchResponseGroup{Group: asked[i].Group, ErrorCode: int16(wire.CoordinatorLoadInProgress)}
			}
		}
		replyOffsets(q, asked, results)
	})
	if !started {
		q.Fail(ErrClosing)
	}
}

// isShown is false for an offset that hideOffsets has removed.
func isShown(p groups.Presumed) bool { return p.Result.ErrorCode == 0 }

// withdrawAbsent removes the presumed offsets of partitions that do not exist. It needs a barrier: after a
// stale read, a consumer that has heard of a growth would find no offset, and skip the first records.
func (b *Broker) withdrawAbsent(ctx context.Context, presumed []groups.Presumed) error {
	if err := b.ZooKeeper.Barrier(ctx); err != nil {
		return err
	}

	topics := map[string]znode.Topic{}
	for _, p := range presumed {
		topic, isRead := topics[p.Topic]
		if !isRead {
			data, _, err := b.ZooKeeper.Get(ctx, znode.TopicPath(p.Topic))
			if err == nil {
				topic, err = znode.DecodeTopic(data)
			}
			if err != nil && !errors.Is(err, jute.ErrNoNode) {
				return err
			}
			topics[p.Topic] = topic
		}

		if _, exists := topic.Partitions[p.Result.Partition]; !exists {
			p.Result.Offset = -1
		}
	}
	return nil
}

// nameOffsetTopics fills in the names of topics that are given by id. An unknown
// topic keeps the empty name.
func (b *Broker) nameOffsetTopics(asked []kmsg.OffsetFetchRequestGroup) {
	for _, g := range asked {
		for i := range g.Topics {
			if t := b.Metadata.TopicByID(g.Topics[i].TopicID); t != nil {
				g.Topics[i].Topic = t.Name
			}
		}
	}
}

// identifyOffsetTopics fills in the ids in a listing of all topics, and drops the
// topics that have none.
func (b *Broker) identifyOffsetTopics(g *kmsg.OffsetFetchResponseGroup) {
	for i := range g.Topics {
		if t := b.Metadata.Topic(g.Topics[i].Topic); t != nil {
			g.Topics[i].TopicID = t.ID
		}
	}
	g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool { return wire.UUID(t.TopicID).IsZero() })
}

// hideOffsets removes the offsets of topics that the sender may not describe:
// silently from a listing of all topics, otherwise with an error.
func (b *Broker) hideOffsets(q *Request, g *kmsg.OffsetFetchResponseGroup, allTopics bool) {
	if allTopics {
		g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
			return !b.allowsQuietly(q, acl.Describe, acl.Topic, t.Topic)
		})
		return
	}
	for _, t := range g.Topics {
		code := wire.TopicAuthorizationFailed
		if q.Version >= 10 && t.Topic == "" {
			code = wire.UnknownTopicID
		} else if b.allows(q, acl.Describe, acl.Topic, t.Topic) {
			continue
		}
		for i, p := range t.Partitions {
			t.Partitions[i] = kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: p.Partition, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: int16(code)}
		}
	}
}

func replyOffsets(q *Request, asked []kmsg.OffsetFetchRequestGroup, results []*kmsg.OffsetFetchResponseGroup) {
	r := kmsg.NewPtrOffsetFetchResponse()
	if q.Version >= 8 {
		for _, g := range results {
			r.Groups = append(r.Groups, *g)
		}
		q.Reply(r)
		return
	}

	g := results[0]
	r.ErrorCode = g.ErrorCode
	// Version 1 has errors only on partitions. Kafka omits them for a denied group.
	if q.Version < 2 && g.ErrorCode != 0 && g.ErrorCode != int16(wire.GroupAuthorizationFailed) {
		none := ""
		for _, t := range asked[0].Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
					Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: &none, ErrorCode: g.ErrorCode})
			}
			g.Topics = append(g.Topics, topic)
		}
	}

	for _, t := range g.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode})
		}
		r.Topics = append(r.Topics, topic)
	}
	q.Reply(r)
}

// fetchFromZooKeeper reads the offsets of version 0 from ZooKeeper. One that was
// never committed is -1 with UNKNOWN_TOPIC_OR_PARTITION: later versions say no
// error.
func (b *Broker) fetchFromZooKeeper(q *Request, in *kmsg.OffsetFetchRequest) {
	b.background(q, func(ctx context.Context) {
		r := kmsg.NewPtrOffsetFetchResponse()
		none := ""
		groupAllowed := b.allows(q, acl.Describe, acl.Group, in.Group)
		for _, t := range in.Topics {
			denied := wire.None
			if !groupAllowed {
				denied = wire.GroupAuthorizationFailed
			} else if !b.allows(q, acl.Describe, acl.Topic, t.Topic) {
				denied = wire.TopicAuthorizationFailed
			}
			topic := kmsg.NewOffsetFetchResponseTopic()
			topic.Topic = t.Topic
			for _, p := range t.Partitions {
				result := kmsg.NewOffsetFetchResponseTopicPartition()
				result.Partition, result.Metadata = p, &none
				if result.Offset, result.ErrorCode = -1, int16(denied); denied == wire.None {
					offset, err := b.committedOffset(ctx, in.Group, t.Topic, p)
					result.Offset, result.ErrorCode = offset, int16(b.oldClientCode("fetching an offset", err))
				}
				topic.Partitions = append(topic.Partitions, result)
			}
			r.Topics = append(r.Topics, topic)
		}
		q.Reply(r)
	})
}

func (b *Broker) committedOffset(ctx context.Context, group, topic string, partition int32) (int64, error) {
	if b.Partitions.AwaitsTopics() { // the consumer would take an unknown topic for no offset, and reset
		return -1, reject(wire.CoordinatorLoadInProgress, "")
	}
	if b.Metadata.Partition(topic, partition) == nil {
		return -1, reject(wire.UnknownTopicOrPartition, "")
	}
	if !groupInPath(group) {
		return -1, reject(wire.UnknownServerError, "")
	}
	data, _, err := b.ZooKeeper.Get(ctx, znode.ConsumerOffsetPath(group, topic, partition))
	if errors.Is(err, jute.ErrNoNode) || err == nil && len(data) == 0 {
		return -1, reject(wire.UnknownTopicOrPartition, "")
	}
	if err != nil {
		return -1, err
	}
	offset, err := znode.DecodeConsumerOffset(data)
	if err != nil {
		return -1, err
	}
	return offset, nil
}

// limitOffsetRepeats applies maxRepeats to whole groups and to single partitions.
func limitOffsetRepeats(asked []kmsg.OffsetFetchRequestGroup) []kmsg.OffsetFetchRequestGroup {
	type key struct {
		group, topic string
		topicID      wire.UUID
		partition    int32
	}
	var whole repeats[string]
	var named repeats[key]
	return slices.DeleteFunc(asked, func(g kmsg.OffsetFetchRequestGroup) bool {
		for i, t := range g.Topics {
			g.Topics[i].Partitions = slices.DeleteFunc(t.Partitions, func(p int32) bool { return named.excess(key{g.Group, t.Topic, t.TopicID, p}) })
		}
		return g.Topics == nil && whole.excess(g.Group)
	})
}
