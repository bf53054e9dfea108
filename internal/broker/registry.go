package broker

import (
	"context"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry"
	"barnabas/internal/service/creation"
	"barnabas/internal/zk/znode"
)

// bindRegistry opens the schema registry's port, so that a conflict stops startup before
// the broker joins its cluster.
func (b *Broker) bindRegistry(context.Context) (err error) {
	if b.config.Load().String("schema.registry.listen") == "" {
		return nil
	}
	b.registry, err = registry.Bind(registry.Options{
		Audit: b.audit, Clients: &b.clients,
		Config: b.config, ClusterID: b.info.ClusterID, Listen: b.listen, Advertised: b.listeners.Advertised,
		Security: b.security, Authorizer: b.authorizer, Admission: b.admission, Logger: b.log.With("part", "registry"),
	})
	if err != nil {
		return err
	}
	b.info.Registry = b.registry.URL()
	b.onClose("schema registry port", func() error { b.registry.Close(); return nil })
	return nil
}

// openSchemasTopic runs on every broker, since any may lead the topic or be the controller.
func (b *Broker) openSchemasTopic(ctx context.Context, creator *creation.Creator) (*registry.Topic, error) {
	pool := b.peers.NewPool("schema-registry")
	b.onClose("schema registry connections", func() error { pool.Close(); return nil })
	cluster := registry.Cluster{
		BrokerID: b.info.ID, Metadata: b.metadata, ZooKeeper: b.zk,
		TopicExists: b.schemasTopicExists, CreateTopic: creator.EnsureSchemasTopic, HostedConfig: b.hostedConfig,
		Copied: b.mirrors.Copied, RefreshCopied: b.mirrors.Refresh,
		CheckCopyCurrent: func(ctx context.Context) error { return b.mirrors.CheckCaughtUp(ctx, wire.SchemasTopic) },
		Send:             pool.OrLocal(b.serveLocally),
	}
	schemas := registry.NewTopic(cluster, b.config, b.log.With("part", "registry"))
	if b.authorizer == nil {
		return schemas, nil // every client has the ClusterAction that a write needs
	}
	return schemas, schemas.Load(ctx)
}

func (b *Broker) hostedConfig(topic string) *config.Topic {
	if b.replicas.Topic([]byte(topic)) == nil {
		return nil
	}
	if c := b.configs.Topic(topic); c.CleanupSuspended == "" { // otherwise its overrides may be unread
		return c
	}
	return nil
}

func (b *Broker) serveRegistry(context.Context) error {
	if b.registry == nil {
		return nil
	}
	b.registry.Serve(b.schemas)
	b.ReportProblems("the schema registry", b.registry.Problems)
	b.onClose("schema registry", func() error { b.registry.Close(); return nil })
	return nil
}

func (b *Broker) schemasTopicExists(ctx context.Context) (bool, error) {
	if err := b.zk.Barrier(ctx); err != nil {
		return false, err
	}
	_, exists, err := b.zk.Exists(ctx, znode.TopicPath(wire.SchemasTopic))
	return exists, err
}
