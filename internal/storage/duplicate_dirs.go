package storage

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// successorFile marks a log that was created while another log directory was offline, and
// so may have a predecessor there. It holds the time of that, so that a copy does not look newer.
const successorFile = ".barnabas_successor"

// resolveCopies chooses between two directories of a partition. After a crash or disk
// failure at the end of a move, the one with CopyFile becomes a future log again and
// the move resumes. Other pairs are left to resolveRecreated.
func (m *Manager) resolveCopies(a, b *Log) (stays *Log, err error) {
	copyA, errA := a.isCopy()
	copyB, errB := b.isCopy()
	switch {
	case errA != nil:
		return b, nil
	case errB != nil:
		return a, nil
	case copyA == copyB:
		return resolveRecreated(a, b)
	}
	if copyA {
		a, b = b, a
	}
	if err := b.rename(layout.FutureDirName(b.tp)); err != nil {
		b.dir().Fail(err)
		return a, nil
	}
	m.found = append(m.found, b)
	return a, nil
}

// resolveRecreated chooses between two directories of a partition that was created again
// after a log directory had failed. It returns ErrExists if either may be the current log.
func resolveRecreated(a, b *Log) (stays *Log, err error) {
	old := a
	switch newA, newB := a.supersedes(b), b.supersedes(a); {
	case newA && !newB:
		stays, old = a, b
	case newB && !newA, a.blank():
		stays = b
	case b.blank():
		stays, old = a, b
	default:
		return nil, fmt.Errorf("%w: %s is in two log directories, %s and %s: move one of the copies away. Their checkpointed high watermarks are %d and %d",
			ErrExists, a.tp, a.dir().Path(), b.dir().Path(), a.hw.Load(), b.hw.Load())
	}
	old.retire("partition is also in another log directory, with a newer log")
	return stays, nil
}

// supersedes reports whether l was created while the other log was offline, and the other
// has not been written since.
func (l *Log) supersedes(other *Log) bool {
	name := filepath.Join(l.path(), successorFile)
	text, _ := vfs.ReadFile(l.dir().FS(), name, 64) // empty before 0.4.0
	if created, err := time.Parse(time.RFC3339Nano, string(text)); err == nil {
		return other.WrittenBefore(created)
	}
	marker, err := l.dir().FS().Stat(name)
	return err == nil && other.WrittenBefore(marker.ModTime())
}

// blank reports whether an unloaded log certainly holds no record and never had one, as
// after a failed creation.
func (l *Log) blank() bool {
	entries, err := l.files().List()
	if err != nil || l.hw.Load() > 0 || l.found.recovery > 0 || l.found.start > 0 {
		return false
	}
	return !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if name := e.Name(); name == layout.PartitionFile || name == successorFile || name == layout.EpochFile {
			return false
		}
		if strings.HasPrefix(e.Name(), layout.RedoMarkerPrefix) {
			return false
		}
		info, err := e.Info()
		return err != nil || e.IsDir() || info.Size() > 0 || !strings.HasPrefix(e.Name(), layout.OffsetName(0, "."))
	})
}

// retire removes an unloaded log that is blank, and renames any other to a stray
// directory. A failure takes its log directory offline.
func (l *Log) retire(reason string) {
	d := l.dir()
	var err error
	if l.blank() {
		d.log.Warn("removing an empty log", "partition", l.tp.String(), "reason", reason, "path", l.path())
		err = d.FS().RemoveAll(l.path())
	} else {
		path := filepath.Join(d.Path(), layout.StrayDirName(l.tp))
		d.log.Warn("setting a log aside", "partition", l.tp.String(), "reason", reason, "path", path)
		err = d.FS().Rename(l.path(), path)
	}
	if err == nil {
		err = d.SyncDir(d.Path())
	}
	if err != nil {
		d.Fail(err)
	}
}

// markSuccessor writes successorFile into a new log if a log directory is offline. It
// needs no fsync: without the file, startup leaves the choice to the operator.
func (m *Manager) markSuccessor(l *Log) error {
	if !m.anyOffline() {
		return nil
	}
	now := time.Now().UTC().Format(time.RFC3339Nano) // the clock of file times
	return l.files().WriteFile(successorFile, []byte(now))
}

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
