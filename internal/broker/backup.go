package broker

import (
	"context"
	"maps"

	"barnabas/internal/api"
	"barnabas/internal/backup"
	"barnabas/internal/cut"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loadBackupSettings runs early, so that a mistake stops startup before anything has changed.
func (b *Broker) loadBackupSettings(context.Context) (err error) {
	if b.backupSettings == nil {
		b.backupSettings, err = backup.ParseSettings(b.config.Load().String)
	}
	return err
}

func (b *Broker) restoreDestination() backup.Destination {
	return backup.Destination{
		Settings: b.backupSettings, Config: b.config, Metadata: b.metadata, Credentials: &b.restoreKeys,
		ZooKeeper: b.zk, Replicas: b.replicas,
	}
}

// attachBackup registers the commands, since every broker can restore.
func (b *Broker) attachBackup() {
	pool := b.peers.NewPool("backup")
	b.onClose("backup connections", func() error { pool.Close(); return nil })
	send := func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
		if broker == b.info.ID {
			return b.api.Local(ctx, r)
		}
		return pool.Request(ctx, broker, r)
	}
	cuts := cut.New(cut.Options{
		ZooKeeper: b.zk, Metadata: b.metadata, Replicas: b.replicas, Transactions: b.transactions, Send: send,
		Reconciler: b.reconciler,
	})
	b.onClose("cuts", func() error { cuts.Close(); return nil })
	cuts.AddCommands(b.api.Commands)
	b.cuts = cuts
	s := backup.New(backup.Options{
		Destination: b.restoreDestination(), BrokerID: b.info.ID, ClusterID: b.info.ClusterID,
		Mirrors: b.mirrors, Logger: b.log.With("part", "backup"),
		IsController: b.controller.IsActive, TrustsClock: b.clock.Trusted, Origin: b.origin,
		BadTopicName: api.BadTopicName, CatchUp: b.configs.CatchUp, RestoreSchemas: b.schemas.Restore,
		Cuts: cuts, Send: send, CheckTiering: b.api.CheckTieredCopies, CountBrokers: b.api.CountBrokers,
	})
	maps.Copy(b.api.Commands, s.Commands())
	b.ReportProblems("the backup's objects and restores", s.Problems)
	if b.backupSettings != nil {
		b.api.BeforeDeletion = s.BeforeDeletion
		b.backup.Store(s)
	}
}

func (b *Broker) startBackup(context.Context) error {
	if s := b.backup.Load(); s != nil {
		b.running.Go(func() { s.Run(b.ctx) })
	}
	return nil
}
