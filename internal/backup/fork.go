package backup

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/zk/znode"
)

// A cluster that starts from copied disks has the original's id and backup name. So each
// snapshot is announced in the backup's znode before it is written, and a cluster that finds
// one which it did not announce leaves that backup alone (invariant 5).

var errForked = errors.New("another copy of this cluster has continued the backup; beginning a new one")

func (t *term) readZnode(ctx context.Context) (own znode.Backup, version int32, err error) {
	data, stat, err := dynconfig.NewStore(t.o.ZooKeeper).Get(ctx, znode.BackupPath)
	if err == nil {
		own, err = znode.DecodeBackup(data)
	}
	if err == nil && own.Name != t.archive.name {
		err = errForked
	}
	if err != nil {
		t.archive = nil // the next round claims again
	}
	return own, stat.Version, err
}

func (t *term) announce(ctx context.Context, s *snapshot) error {
	own, version, err := t.readZnode(ctx)
	if err != nil || s.Seq < own.Seq {
		return err
	}
	if s.Seq > own.Seq {
		own.Seq, own.Writers = s.Seq, nil
	}
	if !slices.Contains(own.Writers, s.Writer) {
		own.Writers = append(own.Writers, s.Writer)
	}
	_, err = t.o.ZooKeeper.Set(ctx, znode.BackupPath, own.Encode(), version)
	return err
}

// checkAnnounced gives up the backup's name unless this cluster announced the newest snapshot.
// It returns the highest number announced.
func (t *term) checkAnnounced(ctx context.Context, newest *snapshot) (int64, error) {
	if err := t.o.ZooKeeper.Barrier(ctx); err != nil {
		return 0, err
	}
	own, version, err := t.readZnode(ctx)
	announced := newest.Seq < own.Seq || (newest.Seq == own.Seq && slices.Contains(own.Writers, newest.Writer))
	if err != nil || announced || newest.Seq == 0 {
		return own.Seq, err
	}
	t.archive, t.swept = nil, sweepResult{}
	t.o.Logger.Warn("another copy of this cluster has continued the backup; beginning a new one", "previous", own.Name)
	t.publish(func(s *Status) { s.describe(&snapshot{}) })
	return 0, errors.Join(errForked, t.o.ZooKeeper.Delete(ctx, znode.BackupPath, version))
}
