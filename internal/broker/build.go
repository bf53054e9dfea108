package broker

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/membership"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/server"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/wakeup"
)

func (b *Broker) openStorage(ctx context.Context) error {
	if err := b.openTier(ctx); err != nil {
		return err
	}
	if err := b.member.Survey(); err != nil {
		return err
	}
	b.disks = b.admission.Disks(b.logFS(), b.info.LogDirs)
	b.metadata = metadata.New()
	b.newRetention()
	// Beside an external ZooKeeper, Kafka must be able to take over after a power loss.
	if b.redoBytes == 0 && b.config.Load().EmbeddedKeeper() {
		b.redoBytes = storage.RedoBytes
	}
	manager, err := storage.Open(storage.Options{
		FS: b.disks, BootID: b.bootID, Now: b.now, Stamp: b.stamp, Retention: b.retention,
		Dirs: b.info.LogDirs, Config: b.config.Load(), BrokerID: b.info.ID, ClusterID: b.info.ClusterID,
		MemoryLimit:   admission.MemoryLimit(),
		Cores:         runtime.GOMAXPROCS(0),
		Topic:         b.configs.Topic,
		ConfirmConfig: func() bool { return b.configs.Confirm(b.ctx) },
		OnDirFailure:  b.dirFailed,
		OnEndCorrected: func(tp wire.TopicPartition) {
			select {
			case <-b.built:
				b.replicas.EndCorrected(tp)
			default: // no partition has asked yet
			}
		},
		OnStartMoved: func(tp wire.TopicPartition) {
			select {
			case <-b.built:
				if p := b.replicas.Partition(tp); p != nil {
					p.StartMoved()
				}
			default: // there is no fetch session yet
			}
		},
		MayExpireTombstones: func(tp wire.TopicPartition) bool {
			select {
			case <-b.built:
				return b.mayExpireTombstones(tp)
			default:
				return false
			}
		},
		Orphaned: func(l *storage.Log) bool {
			select {
			case <-b.built:
				return membership.Orphaned(l, b.metadata, b.replicas)
			default:
				return true
			}
		},
		Assigned:      func(tp wire.TopicPartition, id wire.UUID) bool { return b.member.Assigned(ctx, tp, id) },
		HoldsSetAside: b.holdsSetAside,

		LeaderIsComplete: b.leaderIsComplete,
		CompactionLimit:  b.mirrors.CleanupLimit,
		BackupLag:        b.backupLag,
		RedoBytes:        b.redoBytes,
		Gathering:        b.gathering,
		MaxOpenFiles:     b.descriptors.Files,
		Logger:           b.log.With("part", "storage"),
	})
	if err != nil {
		return err
	}
	b.storage = manager
	b.info.LogDirs = nil
	for _, d := range manager.Dirs() {
		if d.Err == nil {
			b.info.LogDirs = append(b.info.LogDirs, d.Path)
		}
	}
	b.onClose("logs", manager.Close)
	return nil
}

// dirFailed is called by a log directory's goroutine, possibly for a failure while the
// directory was being opened.
func (b *Broker) dirFailed(dir string, cause error) {
	select {
	case <-b.built:
	case <-b.ctx.Done():
		return
	}
	b.log.Error("log directory failed; its partitions are offline", "dir", dir, "err", cause)
	b.replicas.DirFailed(dir)
	for _, d := range b.storage.Dirs() {
		if d.Err == nil {
			b.reportDirFailure()
			return
		}
	}
	b.fail(fmt.Errorf("all log directories have failed, most recently %s: %w", dir, cause))
}

// build creates the stateful components.
func (b *Broker) build(context.Context) error {
	c := b.config.Load()
	b.peers = b.newPeers()
	b.groups = b.newGroups(c)
	b.newTransactions(c)
	b.shareStates = b.newShareStates(c)
	b.replicas = replica.NewManager(replica.Options{
		BrokerID: b.info.ID, Storage: b.storage, Topic: b.configs.ReadableTopic, BrokerEpoch: b.member.Epoch, Lost: b.member.LostLogs(),
		LagTime:     func() time.Duration { return b.config.Load().Duration("replica.lag.time.max.ms") },
		RoleChanged: b.roleChanged,
		Adopted:     b.recordsAdopted,
		Covered:     b.member.Covered,
		Withholds:   b.member.Withholds,
		WriteMode:   b.mirrors.WriteMode,
		Lineages:    b.member,
		Tier:        b.tieredLog,
		Logger:      b.log.With("part", "replica"),
		Cluster:     b.cluster(c),

		ElectedIncomplete: b.member.ElectedIncomplete,
	})
	b.newReconciler()
	b.onClose("replicas", func() error { b.replicas.Close(); return nil })
	b.onClose("tiered storage", func() error { b.tier.Close(); return nil })
	b.onClose("groups", func() error { b.groups.Close(); return nil })
	b.onClose("share states", func() error { b.shareStates.Close(); return nil })
	b.onClose("transactions", b.closeTransactions)
	b.controller = controller.New(controller.Options{
		BrokerID: b.info.ID, IBP: c.IBP(), ZooKeeper: b.zk,
		InterBrokerListener: c.InterBrokerListener(),
		Targets: func(id int32, endpoints []controller.Endpoint) controller.Target {
			if id == b.info.ID {
				return local{b}
			}
			return b.peers.Target(id, endpoints)
		},
		Identify:               b.peers.Identify,
		DeleteTopicEnable:      c.Bool("delete.topic.enable"),
		UncleanElectionEnable:  c.Bool("unclean.leader.election.enable"),
		AutoRebalanceEnable:    c.Bool("auto.leader.rebalance.enable"),
		ImbalancePercentage:    c.Int("leader.imbalance.per.broker.percentage"),
		ImbalanceCheckInterval: c.Duration("leader.imbalance.check.interval.seconds"),
		Quorum:                 c.KRaft(),
		MajorityWait:           majorityWait(c),
		Logger:                 b.log.With("part", "controller"),
	})
	b.health = b.newMonitor(c)
	b.onClose("inter-broker connections", func() error { b.peers.Close(); return nil })
	cancel := b.config.Subscribe(func(old, now *config.Broker) {
		if v := now.Bool("unclean.leader.election.enable"); v != old.Bool("unclean.leader.election.enable") {
			b.controller.SetUncleanElection(v)
		}
		if key := "num.replica.fetchers"; now.Int(key) != old.Int(key) || now.IsSet(key) != old.IsSet(key) {
			b.replicas.FetchersChanged()
		}
		b.replicas.DefaultsChanged()
		b.member.MinISRChanged()
		b.storage.SetConfig(now) // the cleaner rechecks at once which logs are compacted
	})
	b.onClose("subscription", func() error { cancel(); return nil })
	close(b.built)
	return nil
}

func (b *Broker) startController(context.Context) error {
	b.controller.Start() // before watch, so that it sees a session expiry
	b.running.Add(3)
	go func() { defer b.running.Done(); b.watch() }()
	go func() { defer b.running.Done(); b.peers.Run() }()
	go func() { defer b.running.Done(); b.configs.Run(b.ctx) }()
	b.running.Go(func() { b.clock.Run(b.ctx) }) // before anything is served, since stamps wait for it
	b.onClose("watchers", func() error { b.running.Wait(); return nil })
	b.onClose("controller", b.controller.Close)
	return nil
}

// firstMetadata bounds the wait for the first UpdateMetadata. A remote controller
// sends it as a request, so the server is already running. Clients' Metadata requests
// wait as long (package api).
const firstMetadata = 10 * time.Second

// drainTimeout is how long shutdown waits for requests in flight.
const drainTimeout = 2 * time.Second

func (b *Broker) serve(ctx context.Context) error {
	c := b.config.Load()
	memoryLimit := admission.MemoryLimit()
	if err := b.startHandlers(ctx, c, memoryLimit); err != nil {
		return err
	}

	b.warnIfFewDescriptors(c)
	of := server.NewAddressLimits(b.log)
	of.Refresh(ctx, c)
	s, err := server.New(server.Options{
		Listeners: b.listeners.Initial(), Broker: b.api, Quotas: b.quotas, Clients: &b.clients, Limits: b.limits(c, of),
		Admission: b.admission, MemoryLimit: memoryLimit, QueuedBytes: requestMemory(c, memoryLimit),
		SendBuffer: c.Int("socket.send.buffer.bytes"), ReceiveBuffer: c.Int("socket.receive.buffer.bytes"),
		Metrics: b.metrics.Enabled(), SlowRequest: c.Duration("slow.request.threshold.ms"),
		WatchRead: b.disk.WatchRead, OpenSpool: b.openSpool, Logger: b.log.With("part", "server"),
	})
	if err != nil {
		return err
	}

	b.server = s
	s.Start()
	b.startMonitor()
	b.running.Go(func() { b.revocations.Run(b.ctx) })
	b.running.Go(func() { b.listeners.Run(b.ctx, s, b.member.Readvertise) })

	b.onClose("server", func() error {
		b.stopReplicating()
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		defer context.AfterFunc(ctx, b.api.Tasks.Close)() // the server waits for running handlers
		if err := s.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		b.log.Info("shutdown timeout; closed connections with requests in flight", "timeout", drainTimeout)
		return nil
	})

	changed := wakeup.NewSignal()
	b.running.Go(func() {
		of.Run(b.ctx, b.config, changed, func(c *config.Broker) { s.SetLimits(b.limits(c, of)) })
	})
	b.config.Subscribe(func(old, now *config.Broker) {
		changed.Wake()
		if now.Int("max.connections") != old.Int("max.connections") {
			b.warnIfFewDescriptors(now)
		}
	})
	changed.Wake() // for changes since c was read

	wait, cancel := context.WithTimeout(ctx, firstMetadata)
	defer cancel()
	if !b.metadata.WaitFor(func() bool { return len(b.metadata.Cluster().Brokers) > 0 }, wait.Done()) {
		b.log.Warn("timed out waiting for the controller; serving without cluster metadata")
	}

	if c.IBP() < config.V3_0IV0 { // below, each broker takes a block when it starts (KIP-730)
		b.api.ProducerIDs.Prefetch()
	}
	return nil
}
