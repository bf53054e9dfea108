package storage

import (
	"errors"
	"path/filepath"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// finishMove replaces the log with its copy, if that has caught up.
func (m *Manager) finishMove(mv *move) (bool, error) {
	l, c := mv.log, mv.copy
	// Flush the copy before appends are blocked.
	if err := errors.Join(c.SetTopicID(l.TopicID()), c.checkpoint()); err != nil {
		return false, err
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.moveOf(l.tp) != mv || m.closed.Load() {
		return false, errAborted
	}

	// Another log may have taken the name since the move began. A failed rename would take the directory offline.
	if err := c.dir().checkCase(l.tp); err != nil {
		return false, err
	}

	old := l.home.Load()
	if err := m.promote(mv); err != nil {
		return false, err
	}
	m.forgetMove(mv)
	m.placed = nil
	m.cleaner.forget(l)
	for _, d := range []*logDir{l.dir(), old.dir} {
		if d.Online() { // a failure takes the directory offline
			_ = d.saveAll()
		}
	}
	return true, nil
}

// promote replaces the log with its copy, with changing held. The directories are
// renamed in order, each durably:
//
//	copy       topic-P.X-future  ->  topic-P           containing .barnabas_copy
//	original   topic-P           ->  topic-P.Y-delete
//
// The second rename is the commit point: a directory with the marker is used only if
// there is no other (see resolveCopies), and nothing is appended until the marker is
// removed. If either disk fails earlier, the log continues, or is offline, in its
// original directory.
func (m *Manager) promote(mv *move) error {
	l, c := mv.log, mv.copy
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded {
		return ErrClosed
	}

	// Appends stay blocked until the log has switched to the copy, which would otherwise lack their records.
	l.blockAppends()
	defer l.unblockAppends()
	for {
		n, _, err := mv.step()
		if err != nil {
			return err
		}
		if n == 0 {
			// The log may end in a gap, and the copy must have the same end offset.
			c.skipTo(l.segments.End())
			break
		}
	}

	if err := l.voidEntriesBelow(segment.MaxOffset); err != nil {
		return err
	}

	// The copy is durable, with all of the log's state, before it takes the partition's name (invariant 13).
	c.maintenance.Lock()
	defer c.maintenance.Unlock()
	if err := c.inheritState(l); err != nil {
		return err
	}
	if err := c.takeName(); err != nil {
		c.dir().Fail(err)
		return err
	}

	// This is the commit point.
	aside, err := l.moveAside()
	if err == nil {
		err = l.dir().FS().SyncDir(l.dir().Path())
	}
	if err != nil {
		l.dir().Fail(err)
		return err
	}
	l.dir().removeLater([]string{aside}, l.config.Load().FileDeleteDelayMs)

	// The original is gone, so the log adopts the copy even if the marker cannot be removed. Its new directory
	// then goes offline, because nothing may be appended beside the marker.
	err = c.files().BeforeSync().Remove(CopyFile)
	if err == nil {
		err = c.files().TrySync()
	}
	l.adopt(c)
	if err != nil {
		l.dir().Fail(err)
	}
	if !l.dir().Online() { // the failure may have been handled before the log arrived
		l.dir().notifyAgain()
	}
	return nil
}

// CopyFile marks a future log whose directory already has the partition's name.
const CopyFile = layout.CopyFile

// takeName writes the marker into a complete copy, then gives it the partition's name.
func (c *Log) takeName() error {
	if err := c.files().BeforeSync().WriteFile(CopyFile, nil); err != nil {
		return err
	}
	if err := c.files().TrySync(); err != nil {
		return err
	}
	return c.rename(c.tp.String())
}

// rename durably renames the directory of a log that has no readers.
func (l *Log) rename(name string) error {
	d := l.dir()
	from := l.path()
	if err := l.files().MoveTo(name, l.segments.All()); err != nil {
		return err
	}
	d.removals.Redirect(from, l.path())
	return d.FS().SyncDir(d.Path())
}

// inheritState gives a complete copy the log's state other than batches, and makes it
// durable. The caller holds maintenance of both and has blocked appends to the log.
func (c *Log) inheritState(l *Log) error {
	if err := c.inheritProducers(l); err != nil {
		return err
	}
	if err := c.saveCompaction(l.storedCompaction()); err != nil {
		return err
	}
	c.mu.Lock()
	c.segments.SetStart(l.segments.Start(), c.segments.First().Base)
	c.mu.Unlock()
	c.epochs.CopyFrom(&l.epochs)
	c.deleted.Store(l.deleted.Load())
	if len(l.listing().Skipped()) > 0 && c.segments.First().Base == l.segments.First().Base {
		c.listing().SetSkipped(l.listing().Skipped())
	}
	c.listing().SetDue(c.segments.End() > 0)
	c.cleaned.Store(l.cleaned.Load()) // for its manifest
	if err := c.markIfRedoInUse(); err != nil {
		return err
	}
	if err := c.checkpointHeld(true); err != nil {
		return err
	}
	return c.dir().saveStarts(true)
}

// adopt switches the log to the home and segments of its copy, which inheritState has checkpointed.
func (l *Log) adopt(c *Log) {
	c.state.Store(closed) // so that it leaves them alone from now on
	oldDir := l.dir()
	oldSegments := l.segments.All()

	l.mu.Lock()
	l.segments.TakeOver(&c.segments)
	l.home.Store(c.home.Load())
	l.takeCheckpointLocked(c)
	l.changes.Add(1)
	l.mu.Unlock()
	l.epochs.SavedAs(&c.epochs)

	oldDir.logsChanged()
	l.dir().logsChanged()
	l.noteSkipped()
	l.dir().unhashed.Add(l) // a resumed copy may lack some hashes
	for _, s := range oldSegments {
		s.Close()
	}
}

// takeCheckpointLocked makes the last checkpoint of a complete copy the log's own. That leaves
// nothing to write.
func (l *Log) takeCheckpointLocked(c *Log) {
	l.recovery.Store(c.recovery.Load())
	l.flushed.Store(c.flushed.Load())
	l.unflushed.Store(0)
	l.unsynced.Store(0)
	l.unsyncedAt.Store(0)
	l.mu.snapshots = nil
}

// isCopy reports whether the directory contains CopyFile.
func (l *Log) isCopy() (bool, error) {
	has, err := vfs.Exists(l.dir().FS(), filepath.Join(l.path(), CopyFile))
	if err != nil {
		l.dir().Fail(err)
	}
	return has, err
}

// hideCopies hides renamed copies while a log directory is offline: the original may
// be there, with more records.
func (m *Manager) hideCopies() {
	for tp, l := range m.mu.logs {
		if is, err := l.isCopy(); err != nil || !is {
			continue
		}
		m.o.Logger.Error("partition is offline: a disk failed during its move, and its log may be in the offline log directory. "+
			"If that directory is permanently lost, remove it from log.dirs", "partition", tp.String(), "dir", l.dir().Path())
		delete(m.mu.logs, tp)
		m.tableChangedLocked(tp)
		m.hidden = append(m.hidden, l)
	}
}
