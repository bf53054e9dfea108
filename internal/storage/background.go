package storage

import (
	"errors"
	"time"

	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/segment"
)

// Tick does the background work that is due at now, in the calling goroutine;
// for tests with Options.Manual.
func (m *Manager) Tick(now time.Time) {
	m.tick(now)
	m.cleanup(now)
	m.retainWithStaleConfig(now)
	for _, d := range m.dirs {
		d.writeBack()
		d.maintainRedo(m.stop)
		d.work(&m.o)
		d.writeFirstIndexes(func(time.Time) bool { return true })
	}
	for _, l := range m.Logs() {
		if mv := m.moveOf(l.tp); mv != nil {
			m.runMove(mv)
		}
	}
}

// due reports whether periodic work is due at now, and if so schedules its next run.
func due(at *time.Time, now time.Time, every time.Duration) bool {
	if now.Before(*at) {
		return false
	}
	*at = now.Add(every)
	return true
}

// tick checks the free space of each directory, schedules fsyncs, and runs the checkpoints and the expiry of
// producers if they are due. Removals and retention can be slow, and are left to cleanup.
func (m *Manager) tick(now time.Time) {
	b := m.config.Load()
	for _, d := range m.dirs {
		if d.Online() {
			d.probeSpace()
			d.checkSpace()
			d.recheck.Refill(now, b.Int64("log.scrub.bytes.per.second"))

			// Space that is allocated ahead of active segments is released once each time the disk becomes tight.
			if tight := d.space.Tight(); !tight {
				d.released = false
			} else if !d.released {
				d.released = true
				if err := d.releaseReserved(); err != nil {
					d.Fail(err)
					continue
				}
			}

			// These steps write files, which would fail on an exhausted disk. Their work waits for a later tick.
			if !d.space.Exhausted() {
				d.flushTouched(now.UnixMilli())
				d.saveSynced()
			}
		}
	}

	each := func(refresh func(*logDir) error) {
		for _, d := range m.dirs {
			if d.Online() && !d.space.Exhausted() { // otherwise retried at the next interval
				_ = refresh(d) // after a failure the directory is offline or full
			}
		}
	}
	each((*logDir).savePostponedStarts)
	if due(&m.due.highWatermarks, now, b.Duration("replica.high.watermark.checkpoint.interval.ms")) {
		each((*logDir).saveChangedHighWatermarks)
		m.savePostponedManifests()
	}
	if due(&m.due.recoveryPoints, now, b.Duration("log.flush.offset.checkpoint.interval.ms")) {
		each(func(d *logDir) error { return d.refresh(&d.recoveryPoints, true, recoveryPointOf) })
	}
	if due(&m.due.lagging, now, time.Minute/2) { // so that no minute is skipped
		m.checkpointLagging(now.Minute())
	}
	if due(&m.due.starts, now, b.Duration("log.flush.start.offset.checkpoint.interval.ms")) {
		each(func(d *logDir) error { return d.refresh(&d.starts, true, raisedStartOf) })
	}

	if due(&m.due.redo, now, redoEraseInterval) {
		for _, d := range m.dirs {
			d.scheduleRedoErasure()
		}
	}

	// A clock that is wrongly ahead would expire producers that are still active.
	if due(&m.due.producers, now, b.Duration("producer.id.expiration.check.interval.ms")) && m.o.Retention.TrustsClock(now) {
		m.expireProducers(now.Add(-b.Duration("producer.id.expiration.ms")))
	}
}

// saveChangedHighWatermarks visits no log of an idle directory.
func (d *logDir) saveChangedHighWatermarks() error {
	changes := d.changes.Load()
	if changes == d.savedChanges {
		return nil
	}
	if err := d.refresh(&d.highWatermarks, true, highWatermarkOf); err != nil {
		return err
	}
	d.savedChanges = changes
	return nil
}

// Changes returns a number that grows after a log was added or removed, or its end offset or high
// watermark has changed. Periodic work can skip the logs while it stays the same.
func (m *Manager) Changes() (n uint64) {
	for _, d := range m.dirs {
		n += d.changes.Load()
	}
	return n
}

// logsChanged is called after the directory has gained or lost a log, or one has a new config.
func (d *logDir) logsChanged() {
	d.changes.Add(1)
	d.syncedDue.Store(true)
}

// touch schedules the log for the next tick.
func (l *Log) touch() {
	d := l.dir()
	d.changes.Add(1)
	previous := l.touchedIn.Swap(d)
	if previous != d {
		d.touched.Add(l)
	}
}

// flushTouched saves the leader epochs of touched logs, and notes when their records are due for an fsync.
func (d *logDir) flushTouched(now int64) {
	for _, l := range d.touched.TakeAndReserve() {
		l.touchedIn.CompareAndSwap(d, nil)
		state := l.state.Load()
		if l.dir() != d || state == unloaded { // it has moved, or is still loading
			l.touch()
			continue
		}
		if state != loaded {
			continue
		}
		if err := l.saveEpochsSoon(); err != nil {
			if !d.failUnlessFull(err) {
				return
			}
			l.touch()
		}
		if since := l.unsyncedAt.Load(); since != 0 {
			d.unsynced[l], d.flushAt = struct{}{}, min(d.flushAt, since+l.flushWait())
		}
	}
	if now >= d.flushAt || d.flushAt-now > syncAfter.Milliseconds() { // the clock may have been set back
		d.flushDue(now)
	}
}

// flushWait returns how long records may stay unsynced, in ms.
func (l *Log) flushWait() int64 { return min(syncAfter.Milliseconds(), l.config.Load().FlushMs) }

// flushDue queues an fsync for the logs whose records have waited long enough.
func (d *logDir) flushDue(now int64) {
	logs := d.unsynced
	d.unsynced, d.flushAt = map[*Log]struct{}{}, now+syncAfter.Milliseconds()

	var quiet, quietDue []*Log
	for l := range logs {
		since, wait := l.unsyncedAt.Load(), l.flushWait()
		switch isDue := max(now-since, since-now) >= wait; {
		case since == 0 || l.state.Load() != loaded:
		case l.dir() != d:
			l.touch()
		case l.quiet() && isDue:
			quietDue = append(quietDue, l)
		case l.quiet():
			quiet = append(quiet, l)
		case !isDue:
			l.touch()
		case wait == l.config.Load().FlushMs:
			d.enqueue(l)
		default:
			d.enqueueSoon(l)
		}
	}

	if len(quietDue) > 0 && len(quietDue)+len(quiet) > disk.FewLogs { // the sync covers the others too
		quietDue, quiet = append(quietDue, quiet...), nil
	}
	for _, l := range quiet {
		l.touch()
	}
	if len(quietDue) > 0 {
		d.quiet.Add(quietDue...)
	}
}

func (l *Log) saveEpochsSoon() error {
	if data, _ := l.epochs.Unsaved(false, l.segments.End()); data == nil {
		return nil
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded {
		return nil
	}
	return l.saveEpochs(false)
}

// cleanup removes deleted files, hashes imported ones and, when due, applies retention. All can
// be slow, so nothing that others wait for runs on the same goroutine.
func (m *Manager) cleanup(now time.Time) {
	for _, d := range m.dirs {
		if d.Online() {
			d.removeDue(now)
			d.hashQueued()
		}
	}
	m.relieveTightDirs(now)
	if !due(&m.due.retention, now, m.config.Load().Duration("log.retention.check.interval.ms")) || !m.confirmConfig() {
		return
	}
	for _, d := range m.dirs {
		if d.Online() && (d.space.Low() || d.policy.TrustsClock(now)) {
			d.setAside.Expire(d.FS(), d.events, now, m.config.Load().Int64("log.set.aside.retention.ms"))
		}
	}
	m.retain(now, (*logDir).Online)
}

// retain applies retention to the logs of the matching directories.
func (m *Manager) retain(now time.Time, match func(*logDir) bool) {
	for _, l := range m.Logs() {
		if m.closed.Load() {
			return
		}
		if !match(l.dir()) || m.o.Orphaned(l) {
			continue
		}
		l.AskForSkipped() // a follower does not learn otherwise that another replica has them again
		start := l.segments.Start()
		err := l.retain(now.UnixMilli())
		if errors.Is(err, segment.ErrStale) {
			m.recheckRemoved(l)
			err = l.retain(now.UnixMilli())
		}
		if err != nil {
			m.o.Logger.Error("retention failed", "partition", l.tp.String(), "err", err)
		}
		if l.segments.Start() > start && m.o.OnStartMoved != nil {
			m.o.OnStartMoved(l.tp)
		}
	}
}

// expireProducers drops producers that have been idle since the given time.
func (m *Manager) expireProducers(since time.Time) {
	for _, l := range m.Logs() {
		if l.state.Load() != loaded {
			continue
		}
		l.mu.Lock()
		l.mu.producers.Expire(since.UnixMilli())
		l.mu.Unlock()
	}
}
