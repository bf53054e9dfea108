package diagnosis

import (
	"context"
	"fmt"
	"slices"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/zk/znode"
)

// checkTopicIDs reports the topics that this broker should lead, but whose id its logs contradict.
// It works under a Kafka controller too. A follower with such a log is only under-replicated.
func (b *Broker) checkTopicIDs(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	reported := map[string]bool{}
	for _, log := range b.Storage.Logs() {
		tp := log.Partition()
		topic := b.Metadata.Topic(tp.Topic)
		if topic == nil || topic.ID.IsZero() || reported[tp.Topic] {
			continue
		}
		p := topic.Partition(tp.Partition)
		if p == nil || !slices.Contains(p.Replicas, b.ID) {
			continue
		}
		needed := p.Leader == b.ID || p.Leader == znode.NoLeader
		if !needed || log.TopicID().IsZero() || log.TopicID() == topic.ID {
			continue
		}
		reported[tp.Topic] = true
		cause := fmt.Sprintf("%s has the topic id %s, but the log of %s on broker %d has %s", tp.Topic, topic.ID, tp, b.ID, log.TopicID())
		problems = append(problems, controller.TopicIDProblem(tp.Topic, cause))
	}
	return problems, nil
}
