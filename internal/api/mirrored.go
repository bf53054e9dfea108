package api

import (
	"context"
	"maps"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/record"
)

var readOnlyTopic = &record.Error{
	Message: "The topic is read-only while it is mirrored or restored; see `barnabas mirror status`.",
}

// PlanCopy validates and places a topic that will be a copy of one with this many replicas. With
// a factor of 0 it gets the default, or more if the original has more and there are enough brokers.
func (b *Broker) PlanCopy(ctx context.Context, name string, partitions, replicas, factor int,
	configs map[string]string) (controller.NewTopic, error) {
	w := topicRequest{name: name, partitions: int32(partitions), factor: -1, configs: maps.Clone(configs)}
	c := b.Config.Load()
	if err := b.applyVoterDefaults(ctx, c, &w); err != nil {
		return controller.NewTopic{}, err
	}
	if w.factor < 0 {
		w.factor = c.Int32("default.replication.factor")
	}
	if factor == 0 {
		brokers, err := b.CountBrokers(ctx)
		if err != nil {
			return controller.NewTopic{}, err
		}
		factor = max(int(w.factor), min(replicas, brokers))
	}
	w.factor = int32(factor)
	t, err := b.planTopic(ctx, w, b.topicNames(ctx))
	if err != nil {
		return t, err
	}
	return t, b.prepareTiering(ctx, tierChange{topic: t.Name, id: t.ID, next: t.Config})
}
