package storage

import (
	"time"

	"barnabas/internal/sys/vfs"
)

// A checkpoint costs several file writes and fsyncs, however little the log has grown. So where a
// directory has many quiet logs, one sync of the file system makes their records durable. Their
// recovery points stay behind, because their indexes are not written. That is bounded in bytes and
// in time, since recovery takes damage after the recovery point for a torn write.
const quietBytes = 128 << 10

// quiet reports whether the background flush may leave out the log's checkpoint.
func (l *Log) quiet() bool {
	return l.unsynced.Load() < quietBytes && !l.listing().Due() && l.config.Load().FlushMs > syncAfter.Milliseconds()
}

// flushQuiet makes the records of the logs in d.quiet durable, or schedules their checkpoints.
func (d *logDir) flushQuiet() {
	logs := d.quiet.Take()
	if len(logs) == 0 || !d.Online() {
		return
	}

	// The ends are noted first, because the sync covers only what was written before it began.
	ends, changes := make([]int64, len(logs)), make([]uint64, len(logs))
	for i, l := range logs {
		l.maintenance.Lock()
		l.unsyncedAt.Store(0) // first, so that an append after the next line schedules another flush
		ends[i], changes[i] = l.segments.End(), l.changes.Load()
		l.maintenance.Unlock()
	}

	began := time.Now()
	synced := d.SyncWhole(len(logs))
	if synced {
		d.observeFlush(began)
	}

	device := vfs.Device(d.FS(), d.Path())
	for i, l := range logs {
		covered := synced && l.isOn(device)
		l.maintenance.Lock()
		movedOrTruncated := l.dir() != d || l.changes.Load() != changes[i]
		if !covered || movedOrTruncated {
			d.enqueueSoon(l)
		} else if d.Online() {
			l.flushed.Store(max(l.flushed.Load(), ends[i]))
		}
		l.maintenance.Unlock()
	}
}

// isOn reports whether the log is written to a file system. Its directory can be a mount point, and
// its segment a link.
func (l *Log) isOn(device int64) bool {
	name := l.path()
	if l.state.Load() == loaded && l.segments.Active().Size.Load() > 0 {
		name = l.segments.Active().Path()
	}
	return device >= 0 && vfs.Device(l.dir().FS(), name) == device
}

// checkpointLagging schedules the checkpoints that flushQuiet has left out. Each log has its minute of the hour.
func (m *Manager) checkpointLagging(minute int) {
	for logs, i := m.Logs(), minute; i < len(logs); i += 60 {
		if l := logs[i]; l.state.Load() == loaded && l.RecoveryPoint() < l.flushed.Load() && !l.dir().space.Exhausted() {
			l.dir().enqueueSoon(l)
		}
	}
}
