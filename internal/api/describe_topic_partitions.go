package api

import (
	"slices"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 75, Name: "DescribeTopicPartitions", Min: 0, Max: 0, MaxFrame: 16 << 20, Expansion: 64,
	Versions: []string{"partitions of topics, in pages (KIP-966)"},
	Access:   needs(acl.Describe, acl.Topic),
	Handle:   handleDescribeTopicPartitions,
})

// handleDescribeTopicPartitions returns a page of partitions in order of topic name. The
// last known ELR is always empty: a last in-sync replica stays in the ISR, verified or not.
func handleDescribeTopicPartitions(b *Broker, q *Request) {
	b.afterFirstTopics(q, describeTopicPartitions)
}

// describeTopicPartitions responds with one page of partitions, ordered by topic name and starting
// at the request's cursor. If the page fills up first, NextCursor says where the next one starts. A
// request without topics means all topics, and omits those that the client may not describe.
func describeTopicPartitions(b *Broker, q *Request) {
	loaded := b.Partitions.TopicsLoaded()
	in := kmsg.NewPtrDescribeTopicPartitionsRequest()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrDescribeTopicPartitionsResponse()
	fail := func(name string, code wire.Code) {
		r.Topics = append(r.Topics, kmsg.DescribeTopicPartitionsResponseTopic{
			Topic: &name, ErrorCode: int16(code), AuthorizedOperations: noOperations,
			IsInternal: code == wire.UnknownTopicOrPartition && topicname.IsInternal(name),
		})
	}

	all := len(in.Topics) == 0
	var names []string
	for _, t := range in.Topics {
		names = append(names, t.Topic)
	}
	from := kmsg.DescribeTopicPartitionsRequestCursor{}
	if in.Cursor != nil {
		from = *in.Cursor
	}
	if from.Partition < 0 || in.Cursor != nil && !all && !slices.Contains(names, from.Topic) {
		for _, name := range names {
			fail(name, wire.InvalidRequest)
		}
		q.Reply(r)
		return
	}

	if all {
		b.Metadata.Names(func(name string) bool { names = append(names, name); return true })
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name < from.Topic })
	slices.Sort(names)

	left := max(1, min(int(in.ResponsePartitionLimit), b.Config.Load().Int("max.request.partition.size.limit")))
	for _, name := range slices.Compact(names) {
		switch t := b.Metadata.Topic(name); {
		case all && (t == nil || !b.allowsQuietly(q, acl.Describe, acl.Topic, name)):
		case left == 0:
			r.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
		case !b.allows(q, acl.Describe, acl.Topic, name):
			fail(name, wire.TopicAuthorizationFailed)
		case t == nil && topicname.WhyInvalid(name) != "":
			fail(name, wire.InvalidTopicException)
		case t == nil && !loaded:
			// The topic may exist, and clients would take an unknown topic for a deleted one.
			fail(name, wire.LeaderNotAvailable)
		case t == nil:
			fail(name, wire.UnknownTopicOrPartition)
		default:
			parts := t.Partitions
			for name == from.Topic && len(parts) > 0 && parts[0].Index < from.Partition {
				parts = parts[1:]
			}
			if len(parts) > left {
				parts, r.NextCursor = parts[:left], &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: parts[left].Index}
			}
			left -= len(parts)
			r.Topics = append(r.Topics, b.describedPartitions(q, t, parts))
		}
		if r.NextCursor != nil {
			break
		}
	}

	q.Reply(r)
}

func (b *Broker) describedPartitions(q *Request, t *metadata.Topic, parts []*metadata.Partition) kmsg.DescribeTopicPartitionsResponseTopic {
	d := kmsg.DescribeTopicPartitionsResponseTopic{
		Topic: &t.Name, TopicID: t.ID, IsInternal: topicname.IsInternal(t.Name), AuthorizedOperations: b.operations(q, acl.Topic, t.Name),
	}
	cluster := b.Metadata.Cluster()
	for _, p := range parts {
		leader := p.Leader
		if cluster.Endpoint(leader, q.Conn.Listener) == nil {
			leader = metadata.NoLeader
		}
		d.Partitions = append(d.Partitions, kmsg.DescribeTopicPartitionsResponseTopicPartition{
			Partition: p.Index, LeaderID: leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.Offline,
			EligibleLeaderReplicas: append([]int32{}, p.Eligible...), LastKnownELR: []int32{},
		})
	}
	return d
}
