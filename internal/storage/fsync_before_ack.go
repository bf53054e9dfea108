package storage

import (
	"io/fs"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// syncedFile is a checksummed checkpoint whose offsets are all 0. It lists the logs that
// fsync each record before it counts as replicated, and have fsynced all earlier ones.
// A power loss costs them nothing that was acknowledged. The file lags by up to a second,
// so it counts only while the topic still has the setting.
//
// Kafka and older releases leave the file stale. So while it has entries, the high watermark
// checkpoint has a checksum, which they drop with their first checkpoint.
const syncedFile = ".barnabas_synced_logs"

// openSynced keeps the previous run's file valid through this startup. Otherwise a second power
// loss, before the recovered logs are fsynced, would look like a loss of acknowledged records.
func (d *logDir) openSynced(entries []fs.DirEntry) {
	d.synchronous = checkpoint.NewChecksummedFile(d.FS(), filepath.Join(d.Path(), syncedFile))
	d.hasSynced = slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == syncedFile })
	if d.hasSynced {
		d.wasSynced = readSynced(d.FS(), d.Path())
		d.highWatermarks.SetChecksummed(len(d.wasSynced) > 0)
	}
}

// saveSynced updates syncedFile, and visits the logs only after one has changed. Only the manager's tick calls it.
func (d *logDir) saveSynced() {
	if d.syncsAll || !d.syncedDue.Swap(false) {
		return
	}

	var entries []checkpoint.Entry
	for _, l := range d.logs() {
		if l.dir() != d {
			continue
		}
		if _, listed := d.wasSynced[l.tp]; listed {
			l.syncedFrom.Store(1) // what it has not fsynced was never acknowledged
		}
		if l.syncsBeforeAck() {
			entries = append(entries, checkpoint.Entry{Partition: l.tp})
		} else if l.flushFirst(l.config.Load()) {
			d.syncedDue.Store(true) // its entry follows its next flush, or the end of its move
		}
	}
	d.wasSynced = nil

	if d.hasSynced = d.hasSynced || len(entries) > 0; !d.hasSynced {
		return
	}
	if err := d.synchronous.Write(slices.Values(entries), true); err != nil {
		d.failUnlessFull(err)
		d.syncedDue.Store(true)
		return
	}

	d.checkpoints.Lock()
	changed := d.highWatermarks.SetChecksummed(len(entries) > 0)
	d.checkpoints.Unlock()
	if changed && d.refresh(&d.highWatermarks, true, highWatermarkOf) != nil {
		d.changes.Add(1) // so that the periodic checkpoint repeats it
	}
}

// syncsBeforeAck reports whether the log belongs in syncedFile.
func (l *Log) syncsBeforeAck() bool {
	if !l.flushFirst(l.config.Load()) || l.move.Load() != nil {
		l.syncedFrom.Store(0)
		return false
	}
	l.syncedFrom.CompareAndSwap(0, l.EndOffset()+1)
	return l.flushed.Load() >= l.syncedFrom.Load()-1
}

// readSynced returns the logs in a directory's syncedFile; none if it is corrupt or stale.
func readSynced(fsys vfs.FS, dir string) map[wire.TopicPartition]int64 {
	marks := checkpoint.NewOffsetFile(fsys, filepath.Join(dir, layout.HighWatermarkFile))
	if offsets, _ := marks.Read(); len(offsets) == 0 || marks.Integrity() != checkpoint.Intact {
		return nil
	}
	file := checkpoint.NewChecksummedFile(fsys, filepath.Join(dir, syncedFile))
	if logs, _ := file.Read(); file.Integrity() == checkpoint.Intact {
		return logs
	}
	return nil
}
