package api

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 91, Name: "AlterShareGroupOffsets", Min: 0, Max: 0, MaxFrame: 1 << 20, Expansion: 32,
	Versions: []string{"sets the start offsets of an empty share group (KIP-932)"},
	Access: needs(acl.Read, acl.Group).and(acl.Read, acl.Topic).
		and(acl.AlterConfigs, acl.Group).and(acl.AlterConfigs, acl.Topic).note("both in place of Read, for the first offsets of a queue"),
	Audit:  audited(auditAlterShareGroupOffsets),
	Handle: handleAlterShareGroupOffsets,
})

func handleAlterShareGroupOffsets(b *Broker, q *Request) {
	in := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	if !q.Decode(in) {
		return
	}

	// A team's deployer sets up queues, but may read no record. It must not move a group that has begun, nor skip a job.
	op, alter := acl.Read, (*groups.Machine).AlterShareOffsets
	if wire.HasTag(&in.UnknownTags, wire.FirstStartTag) && !b.allowsOnQueue(q, acl.Read, in) && b.allowsOnQueue(q, acl.AlterConfigs, in) {
		op, alter = acl.AlterConfigs, (*groups.Machine).StartShareOffsets
	}

	if code := b.checkShareGroup(q, op, in.GroupID); code != wire.None {
		q.Reply(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: int16(code)})
		return
	}
	old := q.replaced // the request may end before the coordinator turns to it
	b.background(q, func(ctx context.Context) {
		r, changes := b.checkShareOffsets(q, op, in)
		if op == acl.AlterConfigs {
			if err := b.checkSkipsNoJob(ctx, changes); err != nil {
				q.Reply(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: int16(err.Code), ErrorMessage: text(err.Message)})
				return
			}
		}
		old.noteShareOffsets(in.GroupID, b.Shares.CountDeleted(ctx, in.GroupID, changes))

		w, err := b.Shares.Administer(ctx, in.GroupID, func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			alter(m, in.GroupID, changes, c, now, out)
		})
		if err != nil {
			q.Reply(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: int16(err.Code), ErrorMessage: text(err.Message)})
			return
		}
		codes := map[wire.TopicPartition]wire.Code{}
		for _, c := range w.Changes {
			if codes[wire.TopicPartition{Topic: c.Name, Partition: c.Partition}] = c.Code; c.Code == wire.None {
				b.Log.Info("share group offset reset", "group", in.GroupID, "topic", c.Name, "partition", c.Partition, "offset", c.Start, "principal", q.Conn.Principal())
			}
		}
		for _, t := range r.Topics {
			for i := range t.Partitions {
				if p := &t.Partitions[i]; p.ErrorCode == 0 {
					p.ErrorCode = int16(codes[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}])
				}
			}
		}
		q.Reply(r)
	})
}

// allowsOnQueue reports whether the sender may perform op on the request's group and on all of its topics.
func (b *Broker) allowsOnQueue(q *Request, op acl.Operation, in *kmsg.AlterShareGroupOffsetsRequest) bool {
	isDenied := func(t kmsg.AlterShareGroupOffsetsRequestTopic) bool {
		return !b.allowsQuietly(q, op, acl.Topic, t.Topic)
	}
	return b.allowsQuietly(q, op, acl.Group, in.GroupID) && !slices.ContainsFunc(in.Topics, isDenied)
}

// checkSkipsNoJob rejects an offset above the start of its log.
func (b *Broker) checkSkipsNoJob(ctx context.Context, changes []groups.ShareChange) *Error {
	ctx, cancel := context.WithTimeout(ctx, groups.ShareWorkTimeout)
	defer cancel()

	for _, c := range changes {
		if c.Start <= 0 {
			continue
		}
		switch start, ok := b.Shares.LogStart(ctx, wire.TopicPartition{Topic: c.Name, Partition: c.Partition}); {
		case !ok:
			return reject(wire.LeaderNotAvailable, "The start of a partition is unknown.")
		case c.Start > start:
			return reject(wire.GroupAuthorizationFailed, "Starting after the oldest record needs Read.")
		}
	}
	return nil
}

// checkShareOffsets returns the response with the rejected partitions, and the changes
// for the others.
func (b *Broker) checkShareOffsets(q *Request, op acl.Operation, in *kmsg.AlterShareGroupOffsetsRequest) (*kmsg.AlterShareGroupOffsetsResponse, []groups.ShareChange) {
	r, changes := kmsg.NewPtrAlterShareGroupOffsetsResponse(), map[wire.TopicPartition]groups.ShareChange{}
	for _, t := range in.Topics {
		out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
		allowed, topic := b.allows(q, op, acl.Topic, t.Topic), b.Metadata.Topic(t.Topic)
		for _, p := range t.Partitions {
			code := wire.None
			switch {
			case !allowed:
				code = wire.TopicAuthorizationFailed
			case topic == nil || topic.ID.IsZero() || topic.Partition(p.Partition) == nil:
				code = wire.UnknownTopicOrPartition
			case p.StartOffset < -1:
				code = wire.InvalidRequest
			default:
				out.TopicID = topic.ID
				changes[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = groups.ShareChange{ID: topic.ID, Name: t.Topic, Partition: p.Partition, Start: p.StartOffset}
			}
			out.Partitions = append(out.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
		}
		r.Topics = append(r.Topics, out)
	}
	return r, slices.SortedFunc(maps.Values(changes), func(a, b groups.ShareChange) int { return strings.Compare(a.Name, b.Name) })
}
