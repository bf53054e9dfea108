package storage

import (
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/wakeup"
)

// confirmGrace is how long Options.ConfirmConfig may take before the configuration
// counts as stale. The call blocks for longer than a small disk takes to fill.
const confirmGrace = time.Second

// staleConfig tracks the suspension of retention and compaction while topic configs
// cannot be confirmed, and its end when disk space is low (invariant 24).
type staleConfig struct {
	since atomic.Pointer[time.Time] // start of the first attempt since the last success, or nil
	wake  wakeup.Signal             // signaled when a directory becomes low on space
	due   time.Time                 // of the next pass; owned by retainWithStaleConfig
}

// confirmConfig calls Options.ConfirmConfig and records the outcome.
func (m *Manager) confirmConfig() bool {
	now := m.o.Now()
	m.staleConfig.since.CompareAndSwap(nil, &now)
	if !m.o.ConfirmConfig() {
		return false
	}
	m.staleConfig.since.Store(nil)
	return true
}

// mayUseStaleConfig reports whether d must be cleaned up with the last confirmed
// configuration, because it would otherwise fill.
func (m *Manager) mayUseStaleConfig(d *logDir, now time.Time) bool {
	since := m.staleConfig.since.Load()
	if since == nil || now.Sub(*since) < confirmGrace || !d.space.Low() || !d.Online() {
		return false
	}
	const message = "disk space is low; applying the last confirmed retention and compaction settings"
	if _, ok := d.failures.Allow(message, now); ok {
		d.log.Warn(message, "dir", d.Path(), "stale_for", now.Sub(*since).Round(time.Second))
	}
	return true
}

// watchLowSpace runs retainWithStaleConfig until the manager closes. It needs its own
// goroutine because the one for regular retention blocks in Options.ConfirmConfig.
func (m *Manager) watchLowSpace() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-m.staleConfig.wake:
			m.staleConfig.due = time.Time{}
		case <-t.C:
			t.Reset(wakeup.Toward(time.Second, time.Second/10))
		}
		m.retainWithStaleConfig(m.o.Now())
	}
}

// retainWithStaleConfig applies retention in directories that are low on space. Their
// deleted segments do not wait for file.delete.delay.ms (invariant 8 protects readers).
func (m *Manager) retainWithStaleConfig(now time.Time) {
	low := map[*logDir]bool{}
	for _, d := range m.dirs {
		if m.mayUseStaleConfig(d, now) {
			low[d] = true
		}
	}
	if len(low) > 0 && due(&m.staleConfig.due, now, m.config.Load().Duration("log.retention.check.interval.ms")) {
		m.retain(now, func(d *logDir) bool { return low[d] })
	}
	for d := range low {
		d.removeNow(d.removals.TakeMatching(func(path string) bool { return strings.HasSuffix(path, layout.DeletedSuffix) }))
		d.checkSpace()
	}
}
