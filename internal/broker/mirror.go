package broker

import (
	"context"

	"barnabas/internal/backup"
	"barnabas/internal/cluster/membership"
	"barnabas/internal/cut"
	"barnabas/internal/mirror"
	"barnabas/internal/mirror/kafkasource"
)

func (b *Broker) loadMirrors(ctx context.Context) (err error) {
	b.mirrors, err = mirror.Open(ctx, b.zk, b.log.With("part", "mirror"))
	return err
}

// attachMirrors registers the commands of links. run runs the links until shutdown.
func (b *Broker) attachMirrors(cuts *cut.Service) (run func()) {
	pool := b.peers.NewPool("mirror")
	b.mirrors.Attach(b.ctx, mirror.Options{
		Broker: &mirror.Broker{
			ID: b.info.ID, ClusterID: b.info.ClusterID, Config: b.config, Metadata: b.metadata, Replicas: b.replicas,
			Storage: b.storage, FS: b.fs, Authorizer: b.authorizer, ZooKeeper: b.api.ZooKeeper, Commands: b.api.Commands,
			Handlers: b.api, Groups: b.api.Coordinators, Transactions: b.api.Coordinators, TopicPlanner: b.api.Creator,
			Shares: b.api.Shares, Deliveries: b.api.Delivery, Stamp: b.clock.Stamp,
		},
		Controller: b.controller, Cuts: cuts, SchemaCopy: b.schemas.CopyState, BrokersBelow: b.peers.BrokersBelow,
		Brokers: b.servingBrokers, Send: b.whileServing(pool.OrLocal(b.serveLocally)),
		Sources: map[string]mirror.Opener{
			backup.LinkKind:  b.restoreDestination().Open,
			mirror.KafkaKind: kafkasource.Opener(b.dial, b.config.Load()),
		},
	})
	b.ReportProblems("the cuts for standbys", b.mirrors.Problems)
	return func() {
		defer pool.Close()
		b.mirrors.Run()
	}
}

// topicSettings also reads whether the topics of new replicas are mirrored.
type topicSettings struct {
	membership.TopicConfigs
	mirrors *mirror.Service
}

func (t topicSettings) LoadTopics(ctx context.Context, names []string) error {
	if err := t.TopicConfigs.LoadTopics(ctx, names); err != nil || len(names) == 0 {
		return err
	}
	return t.mirrors.Load(ctx) // after the barrier of LoadTopics
}
