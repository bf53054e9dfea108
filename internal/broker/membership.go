package broker

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/membership"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

func (b *Broker) connect(ctx context.Context) error {
	c := b.config.Load()
	zk, err := b.zkOptions(c)
	if err != nil {
		return err
	}
	b.member, err = membership.Connect(ctx, membership.Options{
		Config: c, FS: b.fs, BootID: b.bootID, ZooKeeper: zk, Logger: b.log,
		Advertised:   func() []config.Listener { return b.listeners.Advertised() },      // bound by then
		Unreachable:  func() map[int32]string { return b.health.Verdict().Unreachable }, // called only once the broker is built
		Registering:  b.announceMonitor,
		MinISR:       b.minISR,
		UsesMinISR:   b.anyUsesMinISR,
		Metadata:     func() *metadata.Cache { return b.metadata },
		Stamp:        b.stamp,
		Expired:      func(stored time.Time, period time.Duration) bool { return b.clock.Expired(stored, period) },
		NewClusterID: b.bootstrap.ClusterID,
	})
	if err != nil {
		return err
	}
	b.zk = b.member.ZooKeeper()
	b.onClose("ZooKeeper session", func() error { b.member.Close(); return nil })
	return nil
}

func (b *Broker) identify(ctx context.Context) error {
	if err := b.checkMove(ctx); err != nil {
		return err
	}
	id, err := b.member.Identify(ctx)
	b.info.ID, b.info.ClusterID, b.info.LogDirs = id.BrokerID, id.ClusterID, b.config.Load().LogDirs()
	return err
}

func (b *Broker) register(ctx context.Context) error {
	if err := b.recordMove(ctx); err != nil {
		return err
	}
	if err := b.member.Join(ctx, b.storage); err != nil {
		return err
	}
	b.onClose("generation", func() error { b.member.FinishGenerations(b.replicas); return nil })
	return nil
}

// recordVoterTimeout bounds the delay of a startup by recordBrokerVoter.
const recordVoterTimeout = 5 * time.Second

// recordBrokerVoter lets placement know this voter as a broker while it is down, even if it has no
// replica. It follows the registration, so that a new cluster's first topics wait for their leaders.
func (b *Broker) recordBrokerVoter(ctx context.Context) error {
	c := b.config.Load()
	if !c.KRaft() || c.BrokerOnly() || c.OwnsKeeper() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, recordVoterTimeout)
	defer cancel()
	store := dynconfig.NewStore(b.zk)
	path := znode.BrokerVoterPath(b.info.ID)
	_, exists, err := store.Exists(limited, path)
	if err == nil && !exists {
		err = store.CreateRecursive(limited, path, []byte(znode.BrokerVoterData))
	}
	// No reason to stop: the broker's first replica makes it known as well.
	if err != nil && !errors.Is(err, jute.ErrNodeExists) && ctx.Err() == nil {
		b.log.Warn("znode write failed", "path", path, "err", err)
	}
	return ctx.Err()
}

// watch keeps the broker registered until shutdown.
func (b *Broker) watch() {
	b.running.Go(func() { b.member.DropDeletedTopics(b.ctx, b.metadata, b.replicas) })
	b.running.Go(func() { b.member.ApplyMissedDeletions(b.ctx, b.replicas) })
	b.running.Go(func() { b.member.TrackAbsentReplicas(b.ctx, b.metadata, b.replicas) })
	b.running.Go(func() { b.member.TrackGenerations(b.ctx, b.replicas) })
	b.running.Go(func() { b.member.SaveLineages(b.ctx) })
	b.running.Go(func() { b.member.TrackMinISR(b.ctx) })
	b.running.Go(func() { b.member.TrackKafkaPeers(b.ctx) })
	if b.watchesTopicUse() {
		b.running.Go(func() { b.member.TrackLeavingBrokers(b.ctx, b.replicas) })
	}
	hooks := membership.Hooks{
		Event:      func(e zookeeper.Event) { b.controller.Event(e); b.health.Event(e) },
		Expired:    b.controller.SessionExpired,
		Registered: func() { b.controller.Elect(); b.health.Refresh() },
	}
	if err := b.member.Run(b.ctx, hooks); err != nil {
		b.fail(err)
	}
}
