package broker

import (
	"context"
	"maps"

	"barnabas/internal/api"
	"barnabas/internal/backup"
	"barnabas/internal/cut"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/registry"
	"barnabas/internal/sys/admission"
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
		ZooKeeper: b.zk, Replicas: b.replicas, ReadAhead: backup.NewReadAhead(admission.MemoryLimit()),
	}
}

// newBackup runs without backup settings too, since every broker can restore.
func (b *Broker) newBackup(services api.Services, schemas *registry.Topic) (*backup.Service, *cut.Service) {
	pool := b.peers.NewPool("backup")
	b.onClose("backup connections", func() error { pool.Close(); return nil })
	send := b.whileServing(pool.OrLocal(b.serveLocally))
	cuts := cut.New(cut.Options{
		ZooKeeper: b.zk, Metadata: b.metadata, Replicas: b.replicas, Transactions: b.transactions, Send: send,
		Reconciler: b.reconciler, Brokers: b.servingBrokers,
	})
	b.onClose("cuts", func() error { cuts.Close(); return nil })
	s := backup.New(backup.Options{
		Destination: b.restoreDestination(), BrokerID: b.info.ID, ClusterID: b.info.ClusterID,
		Mirrors: b.mirrors, Logger: b.log.With("part", "backup"),
		IsController: b.controller.IsActive, Now: b.clock.Now, TrustsClock: b.clock.Trusted, Origin: b.origin,
		BadTopicName: topicname.WhyInvalid, CatchUp: b.configs.CatchUp, RestoreSchemas: schemas.Restore,
		Cuts: cuts, Send: send, CheckTiering: services.Tiering.CheckCopies, CountBrokers: services.Creator.MostReplicas,
		CountMembers: services.Placer.CountBrokers, CheckSlashACLs: b.checkSlashACLs, ReadsGroups: b.security.ReadsGroups, BrokersBelow: b.peers.BrokersBelow,
	})
	return s, cuts
}

// attachBackup registers the commands and problems of backups and restores.
func (b *Broker) attachBackup(s *backup.Service) {
	maps.Copy(b.api.Commands, s.Commands())
	b.ReportProblems("the backup's objects and restores", s.Problems)
	if b.backupSettings != nil {
		b.backup.Store(s)
	}
}

func (b *Broker) startBackup(context.Context) error {
	if s := b.backup.Load(); s != nil {
		b.running.Go(func() { s.Run(b.ctx) })
	}
	return nil
}
