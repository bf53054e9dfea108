package broker

import (
	"context"
	"time"

	"barnabas/internal/cluster/retention"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

// newRetention creates the retention policy, which storage needs before the replicas exist.
func (b *Broker) newRetention() {
	log := b.log.With("part", "storage")
	b.clock = retention.NewClock(retention.ClockOptions{
		BrokerID: b.info.ID, Metadata: b.metadata, Now: b.now, ValidFrom: b.clockValidFrom, Logger: log,
		Replicated: func() bool {
			select {
			case <-b.built:
				return b.replicas.Replicated()
			default:
				return false
			}
		},
		Connect: func(id int32) *peer.Conn {
			return b.peers.Route().To(id, peer.Options{ClientID: b.clientID(), Negotiate: true})
		},
	})
	b.retention = retention.NewPolicy(retention.Options{
		BrokerID: b.info.ID, FS: b.fs, Dir: b.info.LogDirs[0], Metadata: b.metadata, Clock: b.clock, Logger: log,
		Partition: func(tp wire.TopicPartition) *replica.Partition {
			select {
			case <-b.built:
				return b.replicas.Partition(tp)
			default:
				return nil
			}
		},
	})
}

func (b *Broker) startRetention(context.Context) error {
	b.running.Go(func() { b.retention.Run(b.ctx, b.storage) })
	b.tier.Start()
	return nil
}

// stamp is b.clock.Stamp for components that are constructed before the clock.
func (b *Broker) stamp(at time.Time) time.Time { return b.clock.Stamp(at) }

// backupLag is storage.Options.BackupLag.
func (b *Broker) backupLag(topic string) time.Duration {
	c := b.config.Load()
	excluded := c.BackupExcludedTopics()
	if b.backupSettings == nil || excluded != nil && excluded.MatchString(topic) {
		return 0
	}
	return c.Duration("backup.max.lag.ms")
}

// mayExpireTombstones is storage.Options.MayExpireTombstones, once the broker is built.
func (b *Broker) mayExpireTombstones(tp wire.TopicPartition) bool {
	log, ok := b.storage.Log(tp)
	if s := b.backup.Load(); s != nil && s.Copying(tp) {
		return false
	}
	return ok && (log.LowOnSpace() || b.clock.Trusted(b.now())) && b.replicas.MayExpireTombstones(tp)
}
