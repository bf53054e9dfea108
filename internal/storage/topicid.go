package storage

import (
	"path/filepath"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/partdir"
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

// The first record of a partition waits for three fsyncs that make its topic id and its directory's
// name durable. With thousands of new partitions, those are most of what their first records cost. So
// the first of them has the file system synced once in the background, which covers all others.

// idScanInterval bounds how often the logs of a directory are searched for unsynced ids.
const idScanInterval = time.Second

// syncNewTopicIDs makes the unsynced topic ids of a directory durable, if they are many. Only the
// directory's goroutine for newIDs calls it.
func (d *logDir) syncNewTopicIDs() {
	if !d.Online() || !due(&d.idScanAt, d.now(), idScanInterval) {
		return
	}
	// An id is stored after its file was written, so the sync covers those that are seen here.
	ids := map[*Log]partdir.TopicIDVersion{}
	for _, l := range d.logs() {
		if l.dir() == d && l.topicID.Unsynced() {
			ids[l] = l.topicID.Version()
		}
	}
	if !d.SyncWhole(len(ids)) {
		return
	}
	device := vfs.Device(d.FS(), d.Path())
	for l, version := range ids {
		if !l.isOn(device) || !l.maintenance.TryLock() { // a busy log may be in its own fsync
			continue
		}
		if l.dir() == d && d.Online() {
			l.topicID.MarkSynced(l.files(), version)
		}
		l.maintenance.Unlock()
	}
}
