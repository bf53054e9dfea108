package partdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Dir is a partition directory. It must not be copied after Init.
type Dir struct {
	Entries // whose changes mark it

	disk *disk.Disk

	// location is shared with the segments. It is initial until the directory is renamed.
	location atomic.Pointer[segment.Directory]
	initial  segment.Directory

	entriesUnsynced atomic.Bool // the directory needs an fsync
	nameUnsynced    atomic.Bool // so does the log directory, for this one's entry

	syncing sync.Mutex // see SyncSegment
}

// Init names a directory in a log directory. It does no I/O.
func (d *Dir) Init(on *disk.Disk, volume *segment.Volume, name string) {
	d.Entries = Entries{dir: d, marks: true}
	d.disk = on
	d.initial = segment.Directory{Volume: volume, Path: filepath.Join(on.Path(), name)}
	d.location.Store(&d.initial)
}

// BeforeSync is for changes whose order on disk matters, and which the caller therefore syncs itself.
// They do not cost the next flush another fsync.
func (d *Dir) BeforeSync() Entries { return Entries{dir: d} }

// Lazily is for changes that need no fsync, because loading copes whether or not they survive.
func (d *Dir) Lazily() Entries { return Entries{dir: d} }

// Disk returns the disk of the log directory.
func (d *Dir) Disk() *disk.Disk { return d.disk }

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.location.Load().Path }

// Join returns the path of a file in the directory.
func (d *Dir) Join(name string) string { return filepath.Join(d.Path(), name) }

// List returns the entries, sorted by name.
func (d *Dir) List() ([]fs.DirEntry, error) { return d.disk.FS().ReadDir(d.Path()) }

// ReadFile returns a file of at most limit bytes.
func (d *Dir) ReadFile(name string, limit int64) ([]byte, error) {
	return vfs.ReadFile(d.disk.FS(), d.Join(name), limit)
}

// NewSegment returns a segment in this directory. It does no I/O.
func (d *Dir) NewSegment(base, now int64) *segment.Segment {
	return segment.New(d.location.Load(), base, now)
}

// Create makes the directory.
func (d *Dir) Create() error {
	if err := d.disk.FS().Mkdir(d.Path(), 0o755); err != nil {
		return err
	}
	d.AssumeNew()
	return nil
}

// MoveTo gives the directory, and so its segments, another name in the log directory. The caller
// syncs that.
func (d *Dir) MoveTo(name string, segs []*segment.Segment) error {
	to := &segment.Directory{Volume: d.initial.Volume, Path: filepath.Join(d.disk.Path(), name)}
	if err := d.disk.FS().Rename(d.Path(), to.Path); err != nil {
		return err
	}
	d.location.Store(to)
	for _, s := range segs {
		s.Home.Store(to)
	}
	return nil
}

// AssumeChanged is for loading: the previous run may have ended before it had synced its changes.
func (d *Dir) AssumeChanged() { d.entriesUnsynced.Store(true) }

// AssumeNew is AssumeChanged for a directory whose own name may not be durable either.
func (d *Dir) AssumeNew() {
	d.entriesUnsynced.Store(true)
	d.nameUnsynced.Store(true)
}

// Unsynced reports whether Flush has anything to do.
func (d *Dir) Unsynced() bool { return d.entriesUnsynced.Load() || d.nameUnsynced.Load() }

// Flush makes the marked changes durable. A failure takes the disk offline.
func (d *Dir) Flush() error {
	changed := d.entriesUnsynced.Swap(false)
	if changed {
		if err := d.Sync(); err != nil {
			return err
		}
	}
	isNew := d.nameUnsynced.Swap(false)
	if isNew {
		return d.disk.SyncDir(d.disk.Path())
	}
	return nil
}

// Sync makes all entries durable, marked or not. A failure takes the disk offline.
func (d *Dir) Sync() error { return d.disk.SyncDir(d.Path()) }

// TrySync is Sync for a caller that judges a failure itself: the partition may just have been deleted.
func (d *Dir) TrySync() error { return d.disk.FS().SyncDir(d.Path()) }

// Persist fsyncs a file that was written [Dir.Lazily], and marks the directory for its name.
func (d *Dir) Persist(name string) error {
	d.entriesUnsynced.Store(true)
	return d.syncContent(name)
}

func (d *Dir) syncContent(name string) error {
	if d.disk.InBulk() {
		return nil
	}
	f, err := d.OpenFile(name, os.O_RDWR)
	if err != nil {
		return err
	}
	return errors.Join(d.disk.SyncFile(f), f.Close())
}

// WriteDurably replaces a file atomically. Its content and name are durable when the call returns.
func (d *Dir) WriteDurably(name string, data []byte) error {
	return vfs.WriteFileAtomic(d.disk.FS(), d.Join(name), data, fileMode, true)
}

// SyncSegment fsyncs a segment. The kernel reports a failed write to one caller only, so
// a roll and a flush take turns, and each fails if the other or a writeback has.
func (d *Dir) SyncSegment(s *segment.Segment) error {
	slots := segment.Ordinary
	if s.Active.Load() { // an acknowledgement may wait for this
		slots = segment.Reserved
	}
	ref, err := s.File.AcquireIn(slots, os.O_RDWR)
	if err != nil {
		return err
	}
	defer ref.Release()

	d.syncing.Lock()
	defer d.syncing.Unlock()
	if d.disk.Online() {
		err = d.disk.FailOn(ref.File.Sync()) // also in bulk mode: the caller knows what syncfs has covered
	}
	if err == nil && !d.disk.Online() {
		return disk.ErrOffline
	}
	return err
}

// SyncTxnIndexes makes transaction indexes durable with their names: a later producer snapshot
// must not survive a crash without them.
func (d *Dir) SyncTxnIndexes(segs ...*segment.Segment) error {
	anyCreated := false
	for _, s := range segs {
		created, err := s.Txns.Flush(d.disk.SyncFile)
		if err != nil {
			return err
		}
		anyCreated = anyCreated || created
	}
	if anyCreated {
		return d.Sync()
	}
	return nil
}
