package storage

import (
	"errors"
	"io/fs"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/segment"
)

// directoryRemoved reports whether the directory of a loaded log no longer exists. The
// result is certain only under maintenance, which a move or deletion holds.
func (l *Log) directoryRemoved() bool {
	if l.state.Load() != loaded || l.copying {
		return false
	}
	_, err := l.dir().FS().Stat(l.path())
	return errors.Is(err, fs.ErrNotExist)
}

// restoreDirectory re-creates a directory that was removed while the log was loaded, and
// reports whether it has. Its segments are then repaired like any removed file.
func (l *Log) restoreDirectory() bool {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	d := l.dir()
	if !d.Online() || !l.directoryRemoved() {
		return false
	}
	d.log.Warn("partition directory was removed; restoring it", "partition", l.tp.String(), "path", l.path())
	err := l.files().Create()
	if id := l.TopicID(); err == nil && !id.IsZero() {
		err = l.topicID.Write(l.files(), id)
	}
	if c := l.storedCompaction(); err == nil && c != (wire.Compaction{}) {
		err = l.writeCompaction(c)
	}
	l.listing().Disown()
	l.epochs.MarkSaved(nil, false)
	if err == nil {
		err = errors.Join(l.saveEpochs(true), l.updateManifest())
	}
	if err != nil {
		d.Fail(err)
	}
	return err == nil
}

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
