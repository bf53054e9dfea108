package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/origin"
	"barnabas/internal/protocol/record"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/admission"
	"barnabas/internal/tier"
)

// openTier creates the manager of tiered logs. It does not contact the store, which may be down.
func (b *Broker) openTier(ctx context.Context) error {
	b.origin = origin.NewGuard(origin.Options{BrokerID: b.info.ID, Config: b.config, ZooKeeper: b.zk, Logger: b.log})
	o := tier.Options{
		Store: b.tierStore, Location: "the remote store", ClusterID: b.info.ClusterID, Config: b.config,
		MemoryLimit: admission.MemoryLimit(), ZooKeeper: b.zk, ConfirmConfig: b.configs.Confirm,
		Origin: b.origin, Restored: b.member.Restored, Logger: b.log.With("part", "tier"),
		Partitions:   func() []*replica.Partition { return b.replicas.Partitions() },
		IsController: func() bool { return b.controller.IsActive() },
		Now:          func() time.Time { return b.stamp(b.now()) },
		TrustsClock:  func(now time.Time) bool { return b.clock.TrustsStamp(now) },
		UploadLimit:  func(log *storage.Log) int64 { return b.mirrors.CleanupLimit(log) },
		Marker: func(id int64, commit bool) []byte {
			producer := coordinator.Producer{ID: id, Epoch: record.NoProducerEpoch}
			return coordinator.Marker{Producer: producer, Commit: commit}.Batch(b.stamp(b.now()))
		},
	}
	if c := b.config.Load(); c.Bool(config.TierEnable) && o.Store == nil {
		settings, err := bucket.ParseSettings("rsm.config.", c.String)
		if err == nil {
			o.Store, err = settings.Open(tier.Prefix)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", config.TierEnable, err)
		}
		o.Location = settings.String()
	}
	b.tier = tier.NewManager(b.ctx, o)
	return b.checkTieredLogs(ctx)
}

// tieredLog is replica.Options.Tier.
func (b *Broker) tieredLog(p *replica.Partition) replica.TieredLog {
	if l := b.tier.Log(p); l != nil {
		return l
	}
	return nil
}

// checkTieredLogs fails if a log directory holds a topic whose remote records this broker cannot
// serve. It must run before the logs are opened. Loading a log that Kafka has tiered would drop
// the leader epochs of those records, without which Kafka cannot find them either.
func (b *Broker) checkTieredLogs(ctx context.Context) error {
	tiered := b.configs.TieredTopics()
	if len(tiered) == 0 {
		return nil
	}

	found := map[string]bool{}
	for _, dir := range b.info.LogDirs {
		partitions, _ := layout.ListPartitions(b.fs, dir) // an unreadable directory goes offline
		for _, tp := range partitions {
			if tiered[tp.Topic] {
				found[tp.Topic] = true
			}
		}
	}

	var foreign []string
	topics := slices.Sorted(maps.Keys(found))
	for _, topic := range topics {
		err := b.zk.Retry(ctx, func() error {
			byKafka, err := tier.TieredByKafka(ctx, b.zk, topic)
			if err == nil && byKafka {
				foreign = append(foreign, topic)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("reading the tiered topic %s from ZooKeeper: %w", topic, err)
		}
	}

	if len(foreign) > 0 {
		return fmt.Errorf("the format of Kafka's tiered storage is not supported, but log.dirs holds topics that it gave "+
			"remote.storage.enable=true: %s. No log was changed. Start Apache Kafka on this broker again, and first "+
			"reassign these topics to other brokers or copy them to topics without tiered storage",
			strings.Join(foreign, ", "))
	}
	if len(topics) > 0 && !b.tier.Enabled() {
		return fmt.Errorf("%s is not set, but log.dirs holds tiered topics: %s", config.TierEnable, strings.Join(topics, ", "))
	}
	return nil
}
