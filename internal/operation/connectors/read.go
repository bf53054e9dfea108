package connectors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/records"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// statusLog is one partition of a status topic during an update.
type statusLog struct {
	topic     *statusTopic
	partition int32
	leader    int32
	end       int64
}

// findTopics keeps the readable topics that may be Connect's, and returns their partitions.
// The name is only a guess, which is harmless because the topic is only read.
func (t *Tracker) findTopics(s *survey) (logs []*statusLog) {
	earlier := t.known
	t.known = map[string]*statusTopic{}
	for _, m := range s.topics {
		name := *m.Topic
		isNamed := slices.Contains(t.named, name)
		isLikely := len(t.named) == 0 && strings.Contains(strings.ToLower(name), "status")
		if isUnreadable(m) || !isNamed && !isLikely {
			continue
		}

		topic := earlier[name]
		if topic == nil || topic.id != m.TopicID {
			topic = newStatusTopic(name)
			topic.id = m.TopicID
			topic.isNamed = isNamed
		}
		topic.unread = map[int32]error{}
		t.known[name] = topic

		if !topic.isForeign() {
			for _, p := range m.Partitions {
				logs = append(logs, &statusLog{topic: topic, partition: p.Partition, leader: p.Leader})
			}
		}
	}
	return logs
}

// isUnreadable reports whether the broker has said that the caller lacks Read on a topic.
func isUnreadable(m kmsg.MetadataResponseTopic) bool {
	return m.AuthorizedOperations >= 0 && !acl.Operations(m.AuthorizedOperations).Has(acl.Read)
}

// readTopics reads the records that are new. Without any, it costs one request to each leader.
func (t *Tracker) readTopics(ctx context.Context, s *survey, fetch records.Fetcher) {
	logs := t.findTopics(s)
	s.listOffsets(ctx, logs, latest, func(l *statusLog, end int64) {
		l.end = end
		// The log was truncated, or its topic created again, so what was read of it is void.
		if l.topic.next[l.partition] > end {
			l.topic.forget()
		}
	})

	unstarted := slices.DeleteFunc(slices.Clone(logs), func(l *statusLog) bool {
		_, started := l.topic.next[l.partition]
		return started
	})
	s.listOffsets(ctx, unstarted, earliest, func(l *statusLog, start int64) { l.topic.next[l.partition] = start })

	for _, l := range logs {
		if l.topic.unread[l.partition] != nil {
			continue
		}
		err := s.silent[l.leader]
		if err == nil {
			err = l.read(ctx, fetch)
		}
		if err != nil {
			l.topic.unread[l.partition] = err
		}
	}
}

// listOffsets calls found for each log whose offset it learns, and marks the others as unread.
func (s *survey) listOffsets(ctx context.Context, logs []*statusLog, timestamp int64, found func(*statusLog, int64)) {
	byLeader := map[int32]kadm.TopicsSet{}
	for _, l := range logs {
		if set := byLeader[l.leader]; l.leader >= 0 {
			set.Add(l.topic.name, l.partition)
			byLeader[l.leader] = set
		}
	}

	requests := map[int32]kmsg.Request{}
	for leader, set := range byLeader {
		requests[leader] = operation.OffsetQuery{Timestamp: timestamp}.Request(set)
	}
	listed := map[int32]kadm.ListedOffsets{}
	for leader, response := range s.ask(ctx, requests) {
		listed[leader] = operation.ReadOffsets(byLeader[leader], response)
	}

	for _, l := range logs {
		if o, responded := listed[l.leader][l.topic.name][l.partition]; responded && o.Err == nil {
			found(l, o.Offset)
		} else {
			l.topic.unread[l.partition] = cmp.Or(o.Err, s.silent[l.leader], fmt.Errorf("partition %d has no leader", l.partition))
		}
	}
}

// read applies the records up to the log's end, unless the topic turns out to be another's.
func (l *statusLog) read(ctx context.Context, fetch records.Fetcher) error {
	topic := l.topic
	for topic.next[l.partition] < l.end && !topic.isForeign() {
		span := records.Span{Topic: topic.name, Partition: l.partition, Leader: l.leader, From: topic.next[l.partition], To: l.end}
		if topic.isGuess() {
			span.MaxBytes = sampleBytes
		}
		next, err := fetch(ctx, span, func(r records.Record) bool {
			topic.apply(r.Record)
			return !topic.isForeign()
		})
		topic.next[l.partition] = next

		if errors.Is(err, kerr.OffsetOutOfRange) { // retention has passed, so the next update looks up the start
			delete(topic.next, l.partition)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// forget makes the update read the topic from its start.
func (s *statusTopic) forget() {
	clear(s.next)
	clear(s.units)
	clear(s.usages)
}
