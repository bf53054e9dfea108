package storage

import (
	"time"
)

// Tick does the background work that is due at now, in the calling goroutine;
// for tests with Options.Manual.
func (m *Manager) Tick(now time.Time) {
	m.tick(now)
	m.tidy(now)
	for _, d := range m.dirs {
		d.work(&m.o)
	}
	for _, l := range m.Logs() {
		if mv := m.moveOf(l.tp); mv != nil {
			m.runMove(mv)
		}
	}
}

// due tells whether work is due at now, and notes when it is next.
func due(at *time.Time, now time.Time, every time.Duration) bool {
	if now.Before(*at) {
		return false
	}
	*at = now.Add(every)
	return true
}

func (m *Manager) tick(now time.Time) {
	b := m.config.Load()
	for _, d := range m.dirs {
		if d.online() {
			d.checkSpace()
			if tight := d.tight.Load(); !tight {
				d.gaveBack = false
			} else if !d.gaveBack {
				d.gaveBack = true
				if err := d.giveBackRoom(); err != nil {
					d.fail(err)
					continue
				}
			}
			if !d.noRoom.Load() {
				m.nudge(d, now)
			}
		}
	}
	each := func(save func(*logDir, bool) error) {
		for _, d := range m.dirs {
			if d.online() && !d.noRoom.Load() { // else its turn comes again when there is room
				_ = save(d, true) // a failure has taken the directory offline
			}
		}
	}
	if due(&m.due.highWatermarks, now, b.Duration("replica.high.watermark.checkpoint.interval.ms")) {
		each((*logDir).saveHighWatermarks)
	}
	if due(&m.due.recoveryPoints, now, b.Duration("log.flush.offset.checkpoint.interval.ms")) {
		each((*logDir).saveRecoveryPoints)
	}
	if due(&m.due.starts, now, b.Duration("log.flush.start.offset.checkpoint.interval.ms")) {
		each((*logDir).saveStarts)
	}
	if due(&m.due.producers, now, b.Duration("producer.id.expiration.check.interval.ms")) {
		m.expireProducers(now.Add(-b.Duration("producer.id.expiration.ms")))
	}
}

// touch has the next tick look at the log.
func (l *Log) touch() {
	d := l.dir()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.touched == nil {
		d.mu.touched = map[*Log]struct{}{}
	}
	d.mu.touched[l] = struct{}{}
}

// nudge writes what should not wait long (epochs) and sends logs to be synced
// that have waited long enough.
func (m *Manager) nudge(d *logDir, now time.Time) {
	d.mu.Lock()
	touched := d.mu.touched
	d.mu.touched = nil
	d.mu.Unlock()
	for l := range touched {
		state := l.state.Load()
		if l.dir() != d || state == unloaded { // it has moved, or is still loading
			l.touch()
			continue
		}
		if state != loaded {
			continue
		}
		if err := l.saveEpochsSoon(); err != nil {
			d.fail(err)
			return
		}
		since := l.unsyncedAt.Load()
		if since == 0 {
			continue
		}
		wait := min(syncAfter.Milliseconds(), l.config.Load().FlushMs)
		if waited := now.UnixMilli() - since; max(waited, -waited) >= wait { // the clock may have been set back
			d.enqueue(l)
		} else {
			l.touch()
		}
	}
}

func (l *Log) saveEpochsSoon() error {
	if data, _ := l.epochs.unsaved(false, l.tail.end.Load()); data == nil {
		return nil
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded {
		return nil
	}
	return l.saveEpochs(false)
}

// tidy removes what was deleted, and runs retention over all logs when it is time.
// Both may take long: nothing that others wait for is done in the same goroutine.
func (m *Manager) tidy(now time.Time) {
	for _, d := range m.dirs {
		if d.online() {
			d.removeDue(now)
		}
	}
	if !due(&m.due.retention, now, m.config.Load().Duration("log.retention.check.interval.ms")) || !m.o.ConfirmConfig() {
		return
	}
	for _, d := range m.dirs {
		if d.online() {
			d.expireSetAside(now, m.config.Load().Int64("log.set.aside.retention.ms"))
		}
	}
	for _, l := range m.Logs() {
		if m.closed.Load() {
			return
		}
		if !l.dir().online() || m.o.Orphaned(l) {
			continue
		}
		if err := l.retain(now.UnixMilli()); err != nil {
			m.o.Logger.Error("retention failed", "partition", l.tp.String(), "err", err)
		}
	}
}

// expireProducers forgets producers that were idle since a time.
func (m *Manager) expireProducers(since time.Time) {
	for _, l := range m.Logs() {
		if l.state.Load() != loaded {
			continue
		}
		l.mu.Lock()
		l.mu.producers.expire(since.UnixMilli())
		l.mu.Unlock()
	}
}
