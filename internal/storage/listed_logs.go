package storage

import (
	"slices"

	"barnabas/internal/protocol/wire"
)

// The controller assigns a partition before the broker creates its directory. So after a power loss, a missing
// log may never have existed. Where all logs fsync each record, the high watermark checkpoint tells that from
// a loss: it lists each log from before its first record (invariant 50).

// ensureListed precedes the first record of a log that this run has created.
func (l *Log) ensureListed() error {
	if !l.unlisted.Load() {
		return nil
	}
	if err := l.dir().listAll([]*Log{l}); err != nil {
		return err
	}
	l.unlisted.Store(false)
	return nil
}

// listAll writes the checkpoint unless it lists those of the logs that are in the directory. One write
// covers all that were created together.
func (d *logDir) listAll(logs []*Log) error {
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	isUnlisted := func(l *Log) bool { return l.dir() == d && !d.highWatermarks.Lists(l.tp) }
	if !slices.ContainsFunc(logs, isUnlisted) {
		return nil
	}
	err := d.writeCheckpointLocked(&d.highWatermarks, true, highWatermarkOf)
	if err != nil {
		d.failUnlessFull(err)
	}
	return err
}

// keepMissingListed keeps the checkpoint's entries without a directory until ListLogs. They are the only
// evidence of those losses, and this startup may be interrupted.
func (d *logDir) keepMissingListed(listed map[wire.TopicPartition]int64) {
	for tp := range listed {
		if d.syncsAll && d.left[tp] {
			d.missing = append(d.missing, tp)
		}
	}
}

// ListLogs is called once the losses that a [Survey] shows are recorded, and before a log is created. It reports
// whether, from now on, a log that no checkpoint lists has never had a record; see [Survey.ListsAll].
func (m *Manager) ListLogs() bool {
	if !m.SyncsAll() {
		return false
	}

	logs, complete := m.Logs(), true
	for _, d := range m.dirs {
		d.checkpoints.Lock()
		hadMissing := len(d.missing) > 0
		d.missing = nil
		d.checkpoints.Unlock()

		if hadMissing {
			d.logsChanged() // so that the next checkpoint drops them
		}
		complete = d.Online() && d.listAll(logs) == nil && complete
	}
	return complete
}
