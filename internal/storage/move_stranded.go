package storage

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// A future log is stranded if its log directory goes offline. Its move resumes after a restart,
// unless it was canceled or the log was deleted meanwhile. An empty file in the log's directory
// records that: canceledPrefix and the unique part of the future log's name.
const canceledPrefix = ".barnabas_canceled_move."

// canceledName returns the name of the file that cancels a future log, or "" if the copy has
// already taken the partition's name.
func (c *Log) canceledName() string {
	name, ok := strings.CutSuffix(filepath.Base(c.path()), layout.FutureDirSuffix)
	if !ok {
		return ""
	}
	return canceledPrefix + name[strings.LastIndexByte(name, '.')+1:]
}

// cancelStranded cancels the stranded move of a log, if it has one. The caller holds changing.
func (m *Manager) cancelStranded(l *Log) {
	m.mu.Lock()
	c := m.mu.stranded[l.tp]
	delete(m.mu.stranded, l.tp)
	m.mu.Unlock()
	if c == nil || c.canceledName() == "" {
		return
	}
	d := l.dir()
	if err := errors.Join(vfs.WriteFile(d.FS(), filepath.Join(d.Path(), c.canceledName()), nil, 0o644), d.SyncDir(d.Path())); err != nil {
		d.log.Warn("failed to record a canceled move; a restart resumes it, or sets the future replica aside", "path", c.path(), "err", err)
	}
}

// resumeMoves resumes the moves of the previous run, and disposes of the other future logs.
func (m *Manager) resumeMoves() {
	m.changing.Lock() // the first may finish before the last has started
	defer m.changing.Unlock()

	for _, c := range m.found {
		l, ok := m.mu.logs[c.tp]
		switch id := c.TopicID(); {
		case slices.ContainsFunc(m.canceled, func(path string) bool { return filepath.Base(path) == c.canceledName() }):
			m.o.Logger.Info("removing future replica of a canceled move", "path", c.path())
			c.discardCopy()
		case !ok && m.anyOffline():
			c.dir().left[c.tp] = true
			m.o.Logger.Warn("ignoring future replica: its log is in no online log directory", "path", c.path())
		case !ok: // it may have the last copy of some records, which a move of a new log would truncate
			c.dir().left[c.tp] = true
			c.retire("future replica has no log")
		case m.mu.moves[c.tp] != nil || l.dir() == c.dir():
			c.dir().left[c.tp] = true
			c.retire("future replica is left from an earlier move")
		case !id.IsZero() && id != l.TopicID():
			m.o.Logger.Warn("removing future replica of a deleted topic", "path", c.path())
			c.discardCopy()
		default:
			m.o.Logger.Info("resuming partition move to another log directory", "partition", c.tp.String(), "from", l.dir().Path(), "to", c.dir().Path())
			m.beginMove(l, c)
		}
	}

	// An offline directory may hold the future log of a canceled move, which would resume without its record.
	for _, path := range m.canceled {
		if m.anyOffline() {
			break
		}
		if err := m.o.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.o.Logger.Warn("failed to remove the record of a canceled move", "err", err)
		}
	}
	m.found, m.canceled = nil, nil
}

func (m *Manager) anyOffline() bool {
	return slices.ContainsFunc(m.dirs, func(d *logDir) bool { return !d.Online() })
}
