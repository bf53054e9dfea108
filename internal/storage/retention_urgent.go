package storage

import (
	"slices"
	"time"
)

const (
	// urgentRetentionInterval replaces log.retention.check.interval.ms on a disk that is full, or nearly.
	urgentRetentionInterval = 3 * time.Second
	// skippedDeleteDelay is the default of file.delete.delay.ms. An operator who has set a longer
	// delay may rely on it to undo a deletion, so the rest of it still applies.
	skippedDeleteDelay = time.Minute
)

func (d *logDir) needsSpace() bool { return d.Online() && d.space.Tight() }

// relieveTightDirs lets a lower retention or a deletion free space within seconds while writes fail.
// It removes only what regular cleanup would, and invariant 8 protects readers.
func (m *Manager) relieveTightDirs(now time.Time) {
	if !slices.ContainsFunc(m.dirs, (*logDir).needsSpace) || !due(&m.due.urgentRetention, now, urgentRetentionInterval) {
		return
	}
	if m.confirmConfig() {
		m.retain(now, (*logDir).needsSpace)
	}
	for _, d := range m.dirs {
		if d.needsSpace() {
			d.removeDue(d.now().Add(skippedDeleteDelay))
		}
	}
}
