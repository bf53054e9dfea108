package partdir

import (
	"sync/atomic"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
)

// TopicID is what a log knows of its partition.metadata. It outlasts a move to another directory.
// The methods that write or sync need the log's maintenance lock.
type TopicID struct {
	id       atomic.Pointer[wire.UUID] // nil until it is read or written; each write stores another pointer
	unsynced atomic.Bool
}

// Get returns the id, or false if the file has not been read yet.
func (t *TopicID) Get() (wire.UUID, bool) {
	if id := t.id.Load(); id != nil {
		return *id, true
	}
	return wire.UUID{}, false
}

// Found records what the file holds, zero for no id, and returns the id. A concurrent Write wins.
func (t *TopicID) Found(id wire.UUID) wire.UUID {
	t.id.CompareAndSwap(nil, &id)
	return *t.id.Load()
}

// Write stores the id without an fsync, which can wait for the first record.
func (t *TopicID) Write(d *Dir, id wire.UUID) error {
	if err := d.changed(metafile.WriteTopicID(d.fs(), d.Path(), id)); err != nil {
		return err
	}
	t.id.Store(&id)
	t.unsynced.Store(true)
	return nil
}

// AssumeUnsynced is for loading: the previous run may have ended before it had synced the file.
func (t *TopicID) AssumeUnsynced() { t.unsynced.Store(true) }

// Unsynced reports whether a power loss could take the id.
func (t *TopicID) Unsynced() bool { return t.unsynced.Load() }

// Sync makes an unsynced id durable, with the name of its file.
func (t *TopicID) Sync(d *Dir) error {
	if !t.Unsynced() {
		return nil
	}
	if err := d.syncContent(layout.PartitionFile); err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		return err
	}
	t.unsynced.Store(false)
	return nil
}

// SyncContent is Sync for a caller that goes on to sync the directory.
func (t *TopicID) SyncContent(d *Dir) error {
	unsynced := t.unsynced.Swap(false)
	if !unsynced {
		return nil
	}
	return d.syncContent(layout.PartitionFile)
}

// TopicIDVersion identifies a completed [TopicID.Write].
type TopicIDVersion struct{ id *wire.UUID }

// Version precedes a sync of the whole file system.
func (t *TopicID) Version() TopicIDVersion { return TopicIDVersion{t.id.Load()} }

// MarkSynced follows that sync, which has also covered the name of the file's directory. It does nothing
// if the file was written again (invariant 5).
func (t *TopicID) MarkSynced(d *Dir, v TopicIDVersion) {
	if t.Version() == v {
		t.unsynced.Store(false)
		d.nameUnsynced.Store(false)
	}
}
