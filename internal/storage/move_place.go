package storage

import (
	"errors"
	"fmt"
	"path/filepath"

	"barnabas/internal/sys/vfs"
)

// finishMove puts the copy in the log's place if it has caught up.
func (m *Manager) finishMove(mv *move) (bool, error) {
	l, c := mv.log, mv.copy
	// What the copy lacks on the disk is synced before anybody has to wait.
	if err := errors.Join(c.SetTopicID(l.TopicID()), c.checkpoint()); err != nil {
		return false, err
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.moveOf(l.tp) != mv || m.closed.Load() {
		return false, errMoved
	}
	old := l.home.Load()
	if err := m.takePlace(mv); err != nil {
		return false, err
	}
	m.forgetMove(mv)
	m.placed = nil
	m.cleaner.forget(l)
	for _, d := range []*logDir{l.dir(), old.dir} {
		if d.online() { // a failure takes the directory offline
			_ = d.saveAll()
		}
	}
	return true, nil
}

// takePlace does the swap, with changing held. The folders take new names, one after
// the other, each on the disk before the next step:
//
//	copy       topic-P.X-future  ->  topic-P           with .barnabas_copy in it
//	original   topic-P           ->  topic-P.Y-delete
//
// The second is what decides: a folder with the mark counts only where there is no
// other (see settleCopies), and nothing is appended before the mark has gone.
// Whichever disk fails on the way, the log goes on, or is offline, where it was.
func (m *Manager) takePlace(mv *move) error {
	l, c := mv.log, mv.copy
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded {
		return ErrClosed
	}
	l.beginWork()
	defer l.endWork()
	for {
		n, _, err := mv.step()
		if err != nil {
			return err
		}
		if n == 0 {
			c.skipTo(l.tail.end.Load())
			break
		}
	}
	c.maintenance.Lock()
	defer c.maintenance.Unlock()
	if err := c.become(l); err != nil {
		return err
	}
	if err := c.takeName(); err != nil {
		c.dir().fail(err)
		return err
	}
	fsys := c.dir().fs
	aside, err := l.moveAside()
	if err == nil {
		err = fsys.SyncDir(l.dir().path)
	}
	if err != nil {
		l.dir().fail(err)
		return err
	}
	l.dir().removeLater([]string{aside}, l.config.Load().FileDeleteDelayMs)
	if err = fsys.Remove(filepath.Join(c.folder(), CopyFile)); err == nil {
		err = fsys.SyncDir(c.folder())
	}
	l.adopt(c)
	if err != nil {
		l.dir().fail(err)
	}
	if !l.dir().online() { // whoever was told of it may have looked before the log came
		l.dir().tellAgain()
	}
	return nil
}

// CopyFile marks the folder of a copy that has the name of the log already.
const CopyFile = ".barnabas_copy"

// takeName gives the folder of a whole copy the mark, then the log's name.
func (c *Log) takeName() error {
	fsys := c.dir().fs
	if err := vfs.WriteFile(fsys, filepath.Join(c.folder(), CopyFile), nil, 0o644); err != nil {
		return err
	}
	if err := fsys.SyncDir(c.folder()); err != nil {
		return err
	}
	return c.rename(c.tp.String())
}

// rename gives the folder of a log that nobody reads another name, on the disk.
func (l *Log) rename(name string) error {
	now := &home{l.dir(), filepath.Join(l.dir().path, name)}
	if err := now.dir.fs.Rename(l.folder(), now.folder); err != nil {
		return err
	}
	l.home.Store(now)
	for _, s := range *l.segments.Load() {
		s.home.Store(now)
	}
	return now.dir.fs.SyncDir(now.dir.path)
}

// become gives a whole copy what the log knows beyond its batches, and makes it
// durable. Maintenance of both is held, and appends to the log are kept out.
func (c *Log) become(l *Log) error {
	if err := c.inheritProducers(l); err != nil {
		return err
	}
	if err := c.saveCompaction(l.storedCompaction()); err != nil {
		return err
	}
	c.mu.Lock()
	c.start.Store(l.start.Load())
	c.startRaised.Store(c.start.Load() > (*c.segments.Load())[0].base)
	c.mu.Unlock()
	c.epochs.take(&l.epochs)
	if err := c.checkpointHeld(true); err != nil {
		return err
	}
	return c.dir().saveStarts(true)
}

// adopt makes the log that of its copy.
func (l *Log) adopt(c *Log) {
	c.state.Store(closed)
	segs := *c.segments.Load()
	active := segs[len(segs)-1]
	l.mu.Lock()
	old := *l.segments.Load()
	l.tail.replace(active.base, active.size.Load(), c.tail.end.Load(), func() { l.publish(segs) })
	l.home.Store(c.home.Load())
	l.recovery.Store(c.recovery.Load())
	l.flushed.Store(c.flushed.Load())
	l.unflushed.Store(0)
	l.unsynced.Store(0)
	l.unsyncedAt.Store(0)
	l.namesNew.Store(c.namesNew.Load())
	l.folderNew.Store(false)
	l.startRaised.Store(l.start.Load() > segs[0].base)
	l.changes.Add(1)
	l.mu.snapshots = nil
	l.snapshotAt, l.snapshotLoose, l.sinceSnapshot = c.snapshotAt, c.snapshotLoose, c.sinceSnapshot
	l.mu.Unlock()
	l.epochs.savedAs(&c.epochs)
	for _, s := range old {
		s.close()
	}
}

// isCopy tells whether a folder has the mark of a copy.
func (l *Log) isCopy() (bool, error) {
	has, err := vfs.Exists(l.dir().fs, filepath.Join(l.folder(), CopyFile))
	if err != nil {
		l.dir().fail(err)
	}
	return has, err
}

// settleCopy decides between two folders of a partition, which a crash or a failing
// disk at the end of a move leaves: the one with the mark is a copy again, and the
// move goes on. It is ErrExists when it was not that.
func (m *Manager) settleCopy(a, b *Log) (stays *Log, err error) {
	copyA, errA := a.isCopy()
	copyB, errB := b.isCopy()
	switch {
	case errA != nil:
		return b, nil
	case errB != nil:
		return a, nil
	case copyA == copyB:
		return nil, fmt.Errorf("%w: %s is in two log directories, %s and %s: move one of the copies away. Their checkpointed high watermarks are %d and %d",
			ErrExists, a.tp, a.dir().path, b.dir().path, a.hw.Load(), b.hw.Load())
	}
	if copyA {
		a, b = b, a
	}
	if err := b.rename(futureFolderName(b.tp)); err != nil {
		b.dir().fail(err)
		return a, nil
	}
	m.found = append(m.found, b)
	return a, nil
}

// hideCopies leaves copies alone that have the name of their log already, while a log
// directory is offline: the log may lie there, with more records.
func (m *Manager) hideCopies() {
	for tp, l := range m.mu.logs {
		if is, err := l.isCopy(); err != nil || !is {
			continue
		}
		m.o.Logger.Error("partition is offline: a disk failed during its move, and its log may be in the offline log directory. "+
			"If that directory is permanently lost, remove it from log.dirs", "partition", tp.String(), "dir", l.dir().path)
		delete(m.mu.logs, tp)
		m.mu.sorted.invalidate(tp)
		m.hidden = append(m.hidden, l)
	}
}
