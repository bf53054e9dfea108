package clients

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	table "barnabas/internal/service/clients"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// UnusedTopics are the topics in which no use was found, by name.
type UnusedTopics struct {
	Unused []IdleTopic `json:"unused"`
	// Unknown are those in which a use may have been missed.
	Unknown []IdleTopic `json:"unknown"`
	// WatchedMs is the time since the last start of a broker that responded, or Never.
	WatchedMs int64 `json:"watched_ms"`
}

// IdleTopic is a topic in which no use was found.
type IdleTopic struct {
	*TopicUse
	// Reasons say why it is unknown whether the topic is used.
	Reasons []string `json:"reasons"`
}

// FindUnused looks for topics that nobody has used for a time. It gives each request the timeout.
//
// People delete what this calls unused. So a topic is unused only if every broker with a replica has watched it
// for all that time, and every group is known not to subscribe to it. Any doubt makes it unknown.
func FindUnused(ctx context.Context, k *kgo.Client, d, timeout time.Duration) (UnusedTopics, error) {
	metadata, err := readMetadata(ctx, k)
	if err != nil {
		return UnusedTopics{}, err
	}

	var topics []*TopicUse
	undescribed := map[string]error{}
	for _, t := range metadata.Topics {
		if t.IsInternal || topicname.IsInternal(*t.Topic) || *t.Topic == wire.SchemasTopic {
			continue
		}
		topics = append(topics, newTopicUse(t))
		undescribed[*t.Topic] = kerr.ErrorForCode(t.ErrorCode)
	}
	slices.SortFunc(topics, func(a, b *TopicUse) int { return cmp.Compare(a.Topic, b.Topic) })

	// The groups can take seconds, so they come first: the brokers' reports then cover that time too.
	groups := findSubscriptions(ctx, k, timeout)
	s := survey{client: k, live: metadata.Brokers, timeout: timeout}
	if err := s.ask(ctx, topics); err != nil {
		return UnusedTopics{}, err
	}

	result := UnusedTopics{Unused: []IdleTopic{}, Unknown: []IdleTopic{}, WatchedMs: s.watchedMs}
	for _, t := range topics {
		if t.isUsedWithin(d) || groups.topics[t.Topic] {
			continue
		}

		idle := IdleTopic{t, append(t.doubts(d), groups.doubts...)}
		if err := undescribed[t.Topic]; err != nil || len(t.brokers) == 0 {
			idle.Reasons = append(idle.Reasons, "the cluster's metadata does not list all its replicas")
		}
		if len(idle.Reasons) > 0 {
			result.Unknown = append(result.Unknown, idle)
		} else {
			result.Unused = append(result.Unused, idle)
		}
	}
	return result, nil
}

func (t *TopicUse) isUsedWithin(d time.Duration) bool {
	last := lesserAge(t.WrittenMs, t.ReadMs)
	return t.Filling || last != table.Never && last <= d.Milliseconds()
}

// doubts returns the reasons for which the brokers may have missed a use within d.
func (t *TopicUse) doubts(d time.Duration) []string {
	reasons := []string{}
	for _, m := range t.Missing {
		reasons = append(reasons, fmt.Sprintf("broker %d: %s", m.Broker, m.Reason))
	}
	for _, broker := range slices.Compact(slices.Sorted(slices.Values(t.leaving))) {
		reasons = append(reasons, fmt.Sprintf("broker %d has not confirmed the removal of its replica, and may have served it for as long as it ran", broker))
	}
	if t.WatchedMs != table.Never && t.WatchedMs < d.Milliseconds() {
		reasons = append(reasons, "within that time it was created or copied here, its replicas changed, or one of its brokers restarted")
	}
	return reasons
}
