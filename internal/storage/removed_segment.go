package storage

import (
	"errors"
	"io/fs"

	"barnabas/internal/storage/segment"
)

// A segment whose files were removed by hand fails with ErrStale, like one that retention
// has just deleted. Work that would retry forever tells the two apart here.

// removedSegments returns the segments that lack a file and are not known to be damaged.
// Unless the caller holds maintenance, they may be being deleted.
func (l *Log) removedSegments() (removed []*segment.Segment) {
	if l.readyLoaded() != nil {
		return nil
	}
	for _, s := range l.segments.All() {
		if s.Size.Load() == 0 || s.Damage.Load() != nil {
			continue
		}
		if _, err := l.dir().FS().Stat(s.Path()); errors.Is(err, fs.ErrNotExist) || s.LacksIndexFile(l.dir().FS()) {
			removed = append(removed, s)
		}
	}
	return removed
}

// recheckRemoved rewrites removed segments from their open files, or records them as damage.
// The caller does not exclude the cleaner. A failure is retried after the next ErrStale.
func (m *Manager) recheckRemoved(l *Log) {
	for _, s := range l.removedSegments() {
		l.restoreDirectory()
		changes := l.changes.Load()
		_ = m.recheck(l, segment.ScrubTarget{Base: s.Base, Size: s.Size.Load(), Segment: s}, changes)
	}
}
