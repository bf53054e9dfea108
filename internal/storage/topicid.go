package storage

import (
	"path/filepath"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// CorrectedTopicID is TopicID for a caller that knows the topic's id. It first rewrites a
// partition.metadata that has another one, if the manifest has that id.
func (l *Log) CorrectedTopicID(want wire.UUID) wire.UUID {
	if has := l.TopicID(); has != want && !want.IsZero() && (!has.IsZero() || l.TopicIDUnparsable()) {
		if m, _ := segment.ReadManifest(l.dir().FS(), l.path()); m != nil && m.TopicID == want { // loading reports an error
			l.RewriteTopicID(want)
		}
	}
	return l.TopicID()
}

// RewriteTopicID replaces the id in partition.metadata. The caller has established that
// the log belongs to that topic. A failure takes the directory offline.
func (l *Log) RewriteTopicID(id wire.UUID) {
	l.dir().log.Warn("corrupt partition.metadata; rewriting it", "partition", l.tp.String(), "found", l.TopicID().String(), "topic_id", id.String())
	if err := l.writeTopicID(id); err != nil {
		l.dir().Fail(err)
	}
}

// TopicIDUnparsable reports whether partition.metadata exists but holds no id.
func (l *Log) TopicIDUnparsable() bool {
	if !l.TopicID().IsZero() {
		return false
	}
	exists, err := vfs.Exists(l.dir().FS(), filepath.Join(l.path(), layout.PartitionFile))
	return err == nil && exists
}

// scrubTopicID rewrites a partition.metadata that has changed since its id was read or written.
func (ls *logScrub) scrubTopicID() error {
	l := ls.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	d := l.dir()
	id, _ := l.topicID.Get() // zero if it was never read
	if id.IsZero() || l.readyLoaded() != nil || d.space.Exhausted() {
		return nil
	}
	found, _ := metafile.ReadTopicID(d.FS(), l.path())
	if found == id || l.directoryRemoved() {
		return nil
	}
	d.log.Warn("corrupt partition.metadata; rewriting it", "partition", l.tp.String(), "found", found.String(), "topic_id", id.String())
	return l.files().WriteDurably(layout.PartitionFile, metafile.EncodeTopicID(id))
}

// readyToAppend loads the log and, as Kafka does, fsyncs a new topic id before the
// first record. Records that survived power loss without their id would be
// adopted by a later topic of the same name.
func (l *Log) readyToAppend() error {
	if err := l.ready(); err != nil {
		return err
	}
	if err := l.ensureListed(); err != nil || !l.topicID.Unsynced() {
		return err
	}
	l.dir().newIDs.Wake()
	if err := l.syncTopicID(); err != nil {
		l.dir().Fail(err)
	}
	return l.Err()
}

func (l *Log) syncTopicID() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded || !l.dir().Online() {
		return nil
	}
	return l.topicID.Sync(l.files())
}
