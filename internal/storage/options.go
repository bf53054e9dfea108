package storage

import (
	"log/slog"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/gather"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Options configures a [Manager]. Dirs and Config are required.
type Options struct {
	// Dirs are the log directories (log.dirs); missing ones are created.
	Dirs []string
	// FS is the file system; nil means the host's.
	FS vfs.FS
	// Config holds the broker's properties. See [Manager.SetConfig] for later changes.
	Config *config.Broker
	// BrokerID and ClusterID must agree with every meta.properties found, and are
	// written where there is none. See [ReadIdentity] for what is found.
	BrokerID  int32
	ClusterID string
	// ClusterCreated is set if ZooKeeper had no cluster id and this startup generated it.
	// It only improves the error message for a mismatch.
	ClusterCreated bool
	// Topic resolves a topic's configuration; it is asked when a log is loaded.
	// nil means the broker's defaults. See [Log.SetConfig] for later changes.
	Topic func(topic string) *config.Topic
	// OnDirFailure is called once for each directory that goes offline, and again if a
	// log was just moving there, from a goroutine of the manager, with no lock held.
	OnDirFailure func(dir string, cause error)
	// OnEndCorrected is called if loading finds another log end offset than the one
	// checkpointed at a clean shutdown, which [Log.EndOffset] reported until then. It runs
	// on a goroutine of the manager, with no lock held.
	OnEndCorrected func(wire.TopicPartition)
	// OnStartMoved is called after retention has raised a log's start offset, with no lock
	// held. Optional.
	OnStartMoved func(wire.TopicPartition)
	// MayExpireTombstones reports whether every online replica of a partition has all
	// committed records; until then the cleaner retains tombstones and transaction
	// markers. It is called with no lock held and may block. nil means always.
	MayExpireTombstones func(wire.TopicPartition) bool
	// CompactionLimit returns the offset from which no record of a log may replace an earlier
	// one. It does not block, and is ignored while the disk is low on space. Optional.
	CompactionLimit func(*Log) int64
	// BackupLag returns how long a backup may take to copy a new record of a topic, or 0 if none copies
	// it. It does not block. Optional; see invariant 41.
	BackupLag func(topic string) time.Duration
	// Orphaned reports whether a log may belong to an earlier topic of its name, whose
	// settings are unknown. Retention and compaction then skip it. Optional.
	Orphaned func(*Log) bool
	// HoldsSetAside reports whether the records that are truncated from an offset on must be
	// kept until an operator releases them. Optional.
	HoldsSetAside func(l *Log, offset int64) bool
	// LeaderIsComplete reports whether no possible loss explains that the leader lacks the records from
	// an offset on. Without it, no set-aside file is marked as uncommitted.
	LeaderIsComplete func(l *Log, offset int64) bool
	// Retention limits what expires. Optional.
	Retention RetentionPolicy
	// BootID is the machine's boot id; "" means the host's.
	BootID string
	// MaxOpenFiles bounds the files kept open for later use; 0 means 512.
	MaxOpenFiles int
	// RedoBytes is the size of the file through which the logs of a directory share their fsyncs, if all
	// topics need those; 0 means none. The previous run's file is replayed either way.
	RedoBytes int64
	// Gathering, if set, replaces what package gather would decide. It is for tests.
	Gathering gather.Plan
	// Assigned reports whether a partition belongs on this broker, or may. Open asks it if the redo file has
	// records of a log that is missing, and sets those aside. nil means that all do.
	Assigned func(tp wire.TopicPartition, topicID wire.UUID) bool
	// MemoryLimit is the process's, of which the cleaner takes a part; 0 means none.
	MemoryLimit int64
	// Cores is how many processors the process may use, for the number of cleaner threads. Optional.
	Cores int
	// Manual disables background work (flushes, checkpoints, retention); tests call
	// [Manager.Tick] instead.
	Manual bool
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Stamp, optional, turns a reading of Now into the time to store where a later deletion
	// counts from it: for delete horizons, set-aside files and segments without timestamps. It
	// must not block.
	Stamp func(time.Time) time.Time
	// Logger defaults to slog.Default().
	Logger *slog.Logger

	// ConfirmConfig is called, with no lock held, before retention or compaction
	// runs. It reports whether the logs' configuration is current. If not, they
	// run only in directories that are low on disk space. Optional.
	ConfirmConfig func() bool
}

// DirInfo describes a log directory.
type DirInfo struct {
	Path string
	Err  error // why it is offline, nil while online
}

func (o *Options) identity() Identity { return Identity{BrokerID: o.BrokerID, ClusterID: o.ClusterID} }

// Types of the packages below that are part of this one's interface.
type (
	Identity        = metafile.Identity
	EpochEnd        = leaderepoch.EpochEnd
	AbortedTxn      = segment.AbortedTxn
	CorruptionError = segment.CorruptionError
	FileRef         = segment.FileRef
	Slice           = segment.Slice
	TimestampOffset = segment.TimestampOffset
)
