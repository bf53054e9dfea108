package storage

import (
	"time"

	"barnabas/internal/storage/disk"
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

	for _, l := range logs {
		l.unsyncedAt.Store(0) // first, so that a later append schedules another flush
	}
	for _, l := range d.syncTogether(logs) {
		d.enqueueSoon(l)
	}
}

// syncTogether makes the records of many logs durable with one sync of the file system. It returns the
// logs that this has not covered, which are all if they are few.
func (d *logDir) syncTogether(logs []*Log) (missed []*Log) {
	if len(logs) <= disk.FewLogs {
		return logs
	}

	// The ends are noted first, because the sync covers only what was written before it began.
	ends, changes := make([]int64, len(logs)), make([]uint64, len(logs))
	for i, l := range logs {
		l.maintenance.Lock()
		ends[i], changes[i] = l.segments.End(), l.changes.Load()
		l.maintenance.Unlock()
	}

	began := time.Now()
	if !d.SyncWhole(len(logs)) {
		return logs
	}
	d.observeFlush(began)

	device := vfs.Device(d.FS(), d.Path())
	for i, l := range logs {
		covered := l.isOn(device)
		l.maintenance.Lock()
		movedOrTruncated := l.dir() != d || l.changes.Load() != changes[i]
		if !covered || movedOrTruncated {
			missed = append(missed, l)
		} else if d.Online() {
			l.flushed.Store(max(l.flushed.Load(), ends[i]))
		}
		l.maintenance.Unlock()
	}
	return missed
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
