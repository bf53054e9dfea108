package storage

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
)

// SetAside renames the log of an earlier topic of the same name to a stray directory
// (see StrayDirName). It is for a topic that was deleted and re-created while this
// broker was down. id and created describe the current topic; a newer log with records
// may belong to it regardless of its id, and stays. It returns the new path, or "" if
// nothing was moved.
func (m *Manager) SetAside(tp wire.TopicPartition, id wire.UUID, created time.Time) (path string, err error) {
	l, ok := m.Log(tp)
	if !ok || id.IsZero() {
		return "", nil
	}
	switch has := l.TopicID(); {
	case l.TopicIDUnparsable() && l.predates(id, created):
	case has.IsZero() || has == id:
		return "", nil
	default:
		info, err := l.dir().FS().Stat(filepath.Join(l.path(), layout.PartitionFile))
		// A delayed request may have created a younger log of the deleted topic.
		empty := l.ready() == nil && l.EndOffset() == 0 && !l.lostTail.atLeast(tailDropped)
		if err != nil || !info.ModTime().Before(created) && !empty {
			return "", err
		}
	}
	return m.SetAsideLog(l)
}

// SetAsideLog renames a log to a stray directory. It returns the new path, or "" if the
// partition no longer has this log.
func (m *Manager) SetAsideLog(l *Log) (path string, err error) {
	m.changing.Lock()
	defer m.changing.Unlock()
	if current, _ := m.Log(l.tp); current != l {
		return "", nil
	}
	path = filepath.Join(l.dir().Path(), layout.StrayDirName(l.tp))
	return path, m.detach(l, path)
}

// predates reports whether a log without a readable id is older than a topic that was created at t.
// Without a manifest, only the age of its records can tell.
func (l *Log) predates(id wire.UUID, t time.Time) bool {
	if m, _ := segment.ReadManifest(l.dir().FS(), l.path()); m != nil && !m.TopicID.IsZero() {
		return m.TopicID != id
	}
	entries, _ := l.files().List() // loading the log reports a failure
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if _, ok := layout.ParseOffsetName(e.Name(), layout.LogSuffix); !ok {
			return false
		}
		info, err := e.Info()
		return err == nil && info.Size() > 0 && info.ModTime().Before(t)
	})
}

// WrittenBefore reports whether all segments were certainly last modified before t.
func (l *Log) WrittenBefore(t time.Time) bool {
	entries, err := l.files().List()
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if _, ok := layout.ParseOffsetName(e.Name(), layout.LogSuffix); !ok {
			return false
		}
		info, err := e.Info()
		return err != nil || !info.ModTime().Before(t)
	})
}

// SyncDeletions makes the preceding calls of [Manager.Delete] durable. The controller
// asks only once, so a log that a power loss brought back would stay forever.
func (m *Manager) SyncDeletions() (err error) {
	m.changing.Lock()
	defer m.changing.Unlock()
	for _, d := range m.dirs {
		if len(d.left) > 0 && d.Online() {
			err = errors.Join(err, d.SyncDir(d.Path())) // one failed disk must not keep the others unsynced
		}
		// A listed log would count as lost if a new topic of its name had no directory yet (invariant 50).
		if len(d.left) > 0 && d.Online() && d.syncsAll {
			_ = d.refresh(&d.highWatermarks, true, highWatermarkOf) // a full disk must not keep a topic from being deleted
		}
	}
	return err
}

// detach closes a log and renames its directory. The caller holds changing.
func (m *Manager) detach(l *Log, path string) error {
	m.mu.Lock()
	delete(m.mu.logs, l.tp)
	m.tableChangedLocked(l.tp)
	m.mu.Unlock()
	l.dir().left[l.tp] = true
	m.placed = nil
	if mv := m.moveOf(l.tp); mv != nil {
		m.cancelMove(mv)
	}
	m.cancelStranded(l)
	if err := l.close(false); err != nil {
		return err
	}
	if err := l.dir().FS().Rename(l.path(), path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.dir().Fail(err)
		return err
	}
	m.cleaner.forget(l)
	return nil
}
