package api

import (
	"context"
	"fmt"
	"slices"

	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/creation"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// replyToStreamsMember ends a StreamsGroupHeartbeat request. It first creates the internal topics that
// the group lacks, so that the response can say what went wrong.
func (b *Broker) replyToStreamsMember(q *Request, result *groups.StreamsResult) {
	if len(result.Missing) == 0 {
		q.Reply(result.Response)
		return
	}
	started := b.Tasks.Go(func(ctx context.Context) {
		defer b.recoverPanic(q)
		ctx, cancel := context.WithTimeout(ctx, creation.AutomaticTimeout)
		defer cancel()
		b.createStreamsTopics(ctx, q, result)
		q.Reply(result.Response)
	})
	if !started {
		q.Fail(ErrClosing)
	}
}

// createStreamsTopics does what a CreateTopics request of the same sender would do, with its ACLs and quota.
func (b *Broker) createStreamsTopics(ctx context.Context, q *Request, result *groups.StreamsResult) {
	in := kmsg.NewPtrCreateTopicsRequest()
	in.TimeoutMillis = int32(creation.AutomaticTimeout.Milliseconds())
	out := kmsg.NewPtrCreateTopicsResponse()
	var denied []string
	for _, info := range result.Missing {
		if !b.allowsCreating(q, info.Topic) {
			denied = append(denied, info.Topic)
			continue
		}
		if !b.Creator.Reserve(info.Topic) {
			continue // another member's heartbeat is creating it
		}
		defer b.Creator.Release(info.Topic)
		in.Topics = append(in.Topics, requestedTopic(info))
		out.Topics = append(out.Topics, kmsg.CreateTopicsResponseTopic{Topic: info.Topic})
	}

	if len(denied) > 0 {
		result.ExplainMissing("Unauthorized to CREATE on topics " + prose.First(denied, 3) + ".")
	}
	if len(in.Topics) == 0 {
		return
	}

	const strictSince = 0 // the quota rejects in every version, since the next heartbeat tries again
	b.createRequested(ctx, ctx, q, in, out, nil, strictSince)

	var failures []string
	for _, t := range out.Topics {
		// After a timeout the topic may well exist, and the next heartbeat will tell.
		if code := wire.Code(t.ErrorCode); code != wire.None && code != wire.TopicAlreadyExists && code != wire.RequestTimedOut {
			reason := code.String()
			if t.ErrorMessage != nil {
				reason = *t.ErrorMessage
			}
			failures = append(failures, fmt.Sprintf("%s (%.1000s)", t.Topic, reason))
		}
	}
	if len(failures) > 0 {
		result.ExplainMissing("Creation failed: " + prose.First(failures, 3) + ".")
	}

	b.auditStreamsTopics(q, in, out)
}

// requestedTopic converts an internal topic of a topology, where 0 replicas mean the broker's default.
func requestedTopic(info kmsg.TopicInfo) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: info.Topic, NumPartitions: info.NumPartitions, ReplicationFactor: info.ReplicationFactor}
	if t.ReplicationFactor == 0 {
		t.ReplicationFactor = -1
	}
	for _, c := range info.Configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
	}
	return t
}

// auditStreamsTopics records the topics that were created. Failures are left out, since every
// heartbeat repeats them.
func (b *Broker) auditStreamsTopics(q *Request, in *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	failed := map[string]bool{}
	for _, t := range out.Topics {
		failed[t.Topic] = t.TopicID == wire.UUID{} && t.ErrorCode != 0
	}
	in.Topics = slices.DeleteFunc(in.Topics, func(t kmsg.CreateTopicsRequestTopic) bool { return failed[t.Topic] })
	out.Topics = slices.DeleteFunc(out.Topics, func(t kmsg.CreateTopicsResponseTopic) bool { return failed[t.Topic] })
	if b.Audit == nil || len(in.Topics) == 0 {
		return
	}
	t := &trail{log: b.Audit, actor: q.actor(), action: "CreateTopics"}
	auditCreateTopics(t, in, out)
	t.record()
}
