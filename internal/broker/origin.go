package broker

import (
	"context"
	"crypto/rand"
	"path/filepath"

	"barnabas/internal/origin"
	"barnabas/internal/storage/layout"
	"barnabas/internal/zk/keeper"
)

// confirmOrigin identifies each directory by something that the broker has created in it, because
// the directory itself may be a mount point or part of a machine image.
func (b *Broker) confirmOrigin(context.Context) error {
	if !b.tier.Enabled() && b.backupSettings == nil {
		return nil
	}
	var paths, ids []string
	for _, dir := range b.info.LogDirs {
		paths = append(paths, filepath.Join(dir, layout.MetaFile))
	}
	if c := b.config.Load(); c.EmbeddedKeeper() && !c.BrokerOnly() {
		dir := c.String("keeper.dir")
		paths = append(paths, filepath.Join(dir, keeper.StoreSubdir), filepath.Join(dir, keeper.QuorumSubdir))
	}
	for _, path := range paths {
		if id, err := origin.FileID(b.fs, path); err == nil {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 { // it can still be confirmed, for this run
		ids = []string{rand.Text()}
	}
	b.running.Go(func() { b.origin.Run(b.ctx, ids) })
	return nil
}
