package console

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Intervals between metadata requests of a subscription.
const (
	patternInterval = 5 * time.Second
	missingInterval = 500 * time.Millisecond
)

// subscription adds what Java's consumer has and kgo lacks: Java's patterns, and
// following a topic that is deleted and recreated. The polling goroutine owns it.
type subscription struct {
	*consoleConsumer
	client *kgo.Client
	limit  int // of the records of one poll; 0 is none
	// take, if set, polls the client, and limit is ignored.
	take func(context.Context, *kgo.Client) kgo.Fetches

	due      time.Time               // of the next refresh; zero if none is needed
	current  map[string]kadm.TopicID // of the topics being consumed
	deleted  map[kadm.TopicID]bool   // a broker with stale metadata may still report these
	assigned map[string]int          // partition counts of recreated topics that are read without a group
	firstID  chan kadm.TopicID       // from the goroutine of lookUpInBackground, or nil
}

func newSubscription(k *kgo.Client, o *consoleConsumer) *subscription {
	return &subscription{
		consoleConsumer: o, client: k, due: time.Now(),
		current: map[string]kadm.TopicID{}, deleted: map[kadm.TopicID]bool{}, assigned: map[string]int{},
	}
}

// lookUpInBackground replaces the first refresh of a named topic, which only learns its id. That request goes to
// any broker, and one that hangs would hold up the records of the others. The goroutine ends with ctx.
func (s *subscription) lookUpInBackground(ctx context.Context) {
	if s.include {
		return
	}
	s.due, s.firstID = time.Time{}, make(chan kadm.TopicID, 1)

	go func() {
		for {
			response, err := s.describe(ctx)
			if err == nil && len(response.Topics) == 1 && response.Topics[0].ErrorCode == 0 {
				s.firstID <- response.Topics[0].TopicID
				return
			}
			if !pacing.Sleep(ctx, missingInterval) {
				return
			}
		}
	}()
}

func (s *subscription) refreshWithin(d time.Duration) {
	if at := time.Now().Add(d); s.due.IsZero() || at.Before(s.due) {
		s.due = at
	}
}

// poll is PollRecords. It may return nothing before ctx ends.
func (s *subscription) poll(ctx context.Context) kgo.Fetches {
	if !s.due.IsZero() && !time.Now().Before(s.due) {
		s.due = time.Time{}
		if err := s.refresh(ctx); err != nil {
			s.refreshWithin(patternInterval)
			return kgo.NewErrFetch(err)
		}
	}
	if !s.due.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, s.due)
		defer cancel()
	}

	var fetches kgo.Fetches
	if s.take != nil {
		fetches = s.take(ctx, s.client)
	} else {
		fetches = s.client.PollRecords(ctx, s.limit)
	}
	fetches.EachError(func(_ string, _ int32, err error) {
		if errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.InconsistentTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition) {
			s.refreshWithin(missingInterval)
		}
	})
	return fetches
}

func (s *subscription) describe(ctx context.Context) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	if !s.include {
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: &s.topic}}
	}
	return request.RequestWith(ctx, s.client)
}

func (s *subscription) refresh(ctx context.Context) error {
	select {
	case id := <-s.firstID:
		s.current[s.topic] = id
	default:
	}

	response, err := s.describe(ctx)
	if err != nil {
		return err
	}

	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		if s.include {
			if ok, err := s.matches(*t.Topic, s.props["exclude.internal.topics"] != "false"); err != nil {
				return err
			} else if !ok {
				continue
			}
		}
		if t.ErrorCode != 0 || s.deleted[t.TopicID] {
			s.refreshWithin(missingInterval)
			continue
		}
		s.follow(*t.Topic, t.TopicID, len(t.Partitions))
	}

	if s.include || len(s.assigned) > 0 {
		s.refreshWithin(patternInterval)
	}
	return nil
}

func (s *subscription) follow(topic string, id kadm.TopicID, partitions int) {
	old, known := s.current[topic]
	s.current[topic] = id
	switch none := (kadm.TopicID{}); {
	case !known && s.include:
		s.client.AddConsumeTopics(topic)
	case old != id && old != none && id != none:
		s.deleted[old] = true
		s.client.PurgeTopicsFromClient(topic)
		if s.inGroup() {
			s.client.AddConsumeTopics(topic)
		} else {
			s.assigned[topic] = 0
		}
	}
	if count, recreated := s.assigned[topic]; recreated && count < partitions {
		added := map[int32]kgo.Offset{}
		for p := int32(count); p < int32(partitions); p++ {
			if !s.hasPartition || p == s.partition {
				added[p] = kgo.NewOffset().AtStart() // all of a recreated topic is new
			}
		}
		s.assigned[topic] = partitions
		if len(added) > 0 {
			s.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: added})
		}
	}
}
