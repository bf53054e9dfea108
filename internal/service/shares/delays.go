package shares

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
)

var (
	delayExceedsRetention = problem.Define(problem.Definition{
		Code: "share-delay-exceeds-retention", Severity: problem.Warning,
		Meaning: "The `retention.ms` of a topic does not outlast the [delay](../develop/queues.md#delayed-jobs) of a share group that reads it, " +
			"so jobs can be deleted before they are due. The topic and the group are each listed.",
		Remedy:  "Raise the topic's `retention.ms`, or lower the group's `share.delivery.delay.ms`.",
		Runbook: "docs/develop/queues.md",
	})
	delayUnsupported = problem.Define(problem.Definition{
		Code: "share-delay-unsupported", Severity: problem.Warning,
		Meaning: "A share group has a [delay](../develop/queues.md#delayed-jobs), and a live broker runs Kafka, which does not apply it.",
		Remedy:  "Finish the migration, or remove the delay. A deleted group keeps its delay too.",
		Runbook: "docs/develop/queues.md",
	})
)

// delayLookupTimeout bounds all lookups of one report, so that an outage of ZooKeeper does not make it late.
const delayLookupTimeout = time.Second

// DelaySources is what [Service.DelayProblems] reads beside the share states.
type DelaySources struct {
	// Delays returns the delay of each group that has one.
	Delays func() map[string]time.Duration
	// TopicConfig returns nil if a topic's config is unknown. It may block.
	TopicConfig func(ctx context.Context, topic string) *config.Topic
	// BrokersBelow is that of interbroker.Client.
	BrokersBelow func(level byte) (below, unknown []int32)
}

// DelayProblems returns the delays that cannot work as they are set. Brokers reject a delay while one of them
// runs Kafka, and share-groups create one that is too long, but either can come about afterwards.
func (s *Service) DelayProblems(ctx context.Context, from DelaySources) (all []problem.Problem) {
	delays := from.Delays()
	if len(delays) == 0 {
		return nil
	}

	if old, _ := from.BrokersBelow(wire.Level0_11); len(old) > 0 {
		for _, group := range slices.Sorted(maps.Keys(delays)) {
			cause := fmt.Sprintf("brokers %v ignore the delay of share group %s", old, group)
			remedy := problem.Remedy{Text: "Finish the migration, or remove the group's config " + config.ShareDelayKey + "."}
			all = append(all, delayUnsupported.New(problem.Resource{Kind: problem.KindGroup, Name: group}, cause, remedy))
		}
	}

	ctx, cancel := context.WithTimeout(ctx, delayLookupTimeout)
	defer cancel()
	readers := s.findDelayedReaders(ctx, delays)
	for _, topic := range slices.Sorted(maps.Keys(readers)) {
		c := from.TopicConfig(ctx, topic)
		if c == nil || !c.Delete || c.RetentionMs < 0 {
			continue
		}
		for _, group := range slices.Sorted(maps.Keys(readers[topic])) {
			if c.RetentionMs <= delays[group].Milliseconds() {
				all = append(all, describeShortRetention(topic, group, delays[group])...)
			}
		}
	}
	return all
}

// findDelayedReaders returns, by topic, the groups with a delay whose state this broker coordinates.
func (s *Service) findDelayedReaders(ctx context.Context, delays map[string]time.Duration) map[string]map[string]bool {
	readers := map[string]map[string]bool{}
	for _, p := range slices.Concat(coordinator.Inspect(ctx, s.o.States, (*share.Machine).Positions)...) {
		topic := s.o.Metadata.TopicByID(p.Key.Topic)
		if topic == nil || delays[p.Key.Group] == 0 {
			continue
		}
		if readers[topic.Name] == nil {
			readers[topic.Name] = map[string]bool{}
		}
		readers[topic.Name][p.Key.Group] = true
	}
	return readers
}

// describeShortRetention returns a problem for each of the two resources. One problem may not name
// both, because its reader may have the right to see only one.
func describeShortRetention(topic, group string, delay time.Duration) []problem.Problem {
	ofTopic := fmt.Sprintf("retention.ms of topic %s does not outlast the delay of a share group that reads it", topic)
	ofGroup := fmt.Sprintf("jobs of share group %s can be deleted before its delay of %s has passed", group, prose.Duration(delay))
	return []problem.Problem{
		delayExceedsRetention.New(problem.Topic(topic), ofTopic, problem.Remedy{Text: "Raise retention.ms, or lower the delay."}),
		delayExceedsRetention.New(problem.Resource{Kind: problem.KindGroup, Name: group}, ofGroup, problem.Remedy{
			Text:    "Raise retention.ms of its topic, or lower the delay. This command names the topic.",
			Command: []string{"why", "--group", group},
		}),
	}
}
