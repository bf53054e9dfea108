package dynconfig

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// TransactionVersion is the name of the feature of KIP-890.
const TransactionVersion = "transaction.version"

// Levels are the finalized feature levels that do not follow from properties.
type Levels struct {
	Transactions int16
	Changes      int64 // how often they were set
}

// Features follows and writes the stored feature levels.
type Features struct {
	zk       *zookeeper.Client
	log      *slog.Logger
	defaults Levels
	serial   semaphore.Semaphore // makes reading and applying one step
	levels   atomic.Pointer[Levels]
}

// OpenFeatures reads the stored levels. defaults apply until an operator sets others.
func OpenFeatures(ctx context.Context, zk *zookeeper.Client, defaults Levels, log *slog.Logger) (*Features, error) {
	f := &Features{zk: zk, log: log, defaults: defaults, serial: semaphore.New(1)}
	return f, zk.Retry(ctx, func() error { return f.read(ctx) })
}

// Load returns the current levels.
func (f *Features) Load() Levels { return *f.levels.Load() }

// read applies the znode and leaves a watch. If it is unreadable, every feature is off.
func (f *Features) read(ctx context.Context) error {
	return f.serial.Do(ctx, func() error {
		levels := f.defaults
		_, exists, err := f.zk.ExistsW(ctx, znode.FeatureLevelsPath)
		if err != nil {
			return err
		}
		if exists {
			data, stat, err := f.zk.Get(ctx, znode.FeatureLevelsPath)
			if err != nil && !errors.Is(err, jute.ErrNoAuth) && !errors.Is(err, jute.ErrNoNode) {
				return err
			}
			stored, malformed := znode.DecodeFeatureLevels(data)
			if malformed != nil {
				f.log.Error("failed to read feature levels; set them again with barnabas features", "err", errors.Join(err, malformed))
			}
			levels = Levels{Transactions: stored[TransactionVersion], Changes: int64(stat.Version) + 1}
		}
		if old := f.levels.Swap(&levels); old != nil && old.Transactions != levels.Transactions {
			f.log.Info("feature level changed", "feature", TransactionVersion, "from", old.Transactions, "to", levels.Transactions)
		}
		return nil
	})
}

// Run applies changes until ctx ends.
func (f *Features) Run(ctx context.Context) {
	wake, cancel := f.zk.Subscribe(znode.FeatureLevelsPath)
	defer cancel()
	for {
		var retry <-chan time.Time
		if f.read(ctx) != nil {
			retry = time.After(retryBackoff)
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-retry:
		}
	}
}

// SetTransactions stores the level of TransactionVersion and applies it on this broker.
func (f *Features) SetTransactions(ctx context.Context, level int16) error {
	data := znode.EncodeFeatureLevels(map[string]int16{TransactionVersion: level})
	_, _, err := f.zk.Create(ctx, znode.FeatureLevelsPath, data, zookeeper.Persistent)
	if errors.Is(err, jute.ErrNodeExists) {
		_, err = f.zk.Set(ctx, znode.FeatureLevelsPath, data, zookeeper.AnyVersion)
	}
	if err != nil {
		return err
	}
	return f.read(ctx)
}
