package storage

import (
	"time"

	"barnabas/internal/storage/partdir"
	"barnabas/internal/sys/vfs"
)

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
