package storage

import (
	"fmt"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Abandon forgets a partition's log in an offline directory, so that Create makes a new one in
// another. The files stay, and resolveRecreated sets them aside if their disk returns. It
// returns ErrExists if an online directory has the log.
func (m *Manager) Abandon(tp wire.TopicPartition) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	l, known := m.Log(tp)
	switch {
	case m.closed.Load():
		return ErrClosed
	case known && l.dir().Online(), slices.ContainsFunc(m.hidden, func(c *Log) bool { return c.tp == tp }):
		return fmt.Errorf("%w: %s is in an online log directory", ErrExists, tp)
	case !known:
		return nil
	}
	m.mu.Lock()
	delete(m.mu.logs, tp)
	m.tableChangedLocked(tp)
	m.mu.Unlock()
	m.placed = nil
	if mv := m.moveOf(tp); mv != nil {
		m.cancelMove(mv)
	}
	_ = l.close(false) // its directory has failed already
	m.cleaner.forget(l)
	return nil
}

// inheritSuccessor marks the future log of a log whose predecessor may still return.
func (m *Manager) inheritSuccessor(l, future *Log) error {
	if !m.anyOffline() {
		return nil
	}
	if _, err := l.dir().FS().Stat(filepath.Join(l.path(), successorFile)); err != nil {
		return nil
	}
	return m.markSuccessor(future)
}
