package storage

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"barnabas/internal/protocol/wire"
)

// SetAside moves the log of an older topic of the same name out of the way, to a
// folder that nobody asks for (see strayFolderName): a topic that was deleted while
// this broker was away, and made again. id is that of the topic now, and created
// when it was made: a younger log with records belongs to it whatever its id is. It
// returns the folder, "" when nothing was moved.
func (m *Manager) SetAside(tp wire.TopicPartition, id wire.UUID, created time.Time) (folder string, err error) {
	m.changing.Lock()
	defer m.changing.Unlock()
	l, ok := m.Log(tp)
	if !ok || id.IsZero() {
		return "", nil
	}
	if has := l.TopicID(); has.IsZero() || has == id {
		return "", nil
	}
	info, err := l.dir().fs.Stat(filepath.Join(l.folder(), partitionFile))
	// A delayed request may have created a younger log of the deleted topic.
	empty := l.ready() == nil && l.EndOffset() == 0
	if err != nil || !info.ModTime().Before(created) && !empty {
		return "", err
	}
	folder = filepath.Join(l.dir().path, strayFolderName(tp))
	return folder, m.takeOut(l, folder)
}

// takeOut closes a log and renames its folder. The caller holds changing.
func (m *Manager) takeOut(l *Log, folder string) error {
	m.mu.Lock()
	delete(m.mu.logs, l.tp)
	m.mu.sorted.invalidate(l.tp)
	m.mu.Unlock()
	l.dir().left[l.tp] = true
	m.placed = nil
	if mv := m.moveOf(l.tp); mv != nil {
		m.callOff(mv)
	}
	if err := l.close(false); err != nil {
		return err
	}
	if err := l.dir().fs.Rename(l.folder(), folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.dir().fail(err)
		return err
	}
	m.cleaner.forget(l)
	return nil
}
