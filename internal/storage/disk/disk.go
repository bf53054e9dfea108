// Package disk owns the health of one log directory: whether it is online, and how its files
// are fsynced.
//
// All methods but Open, Close and NoteLink may be called from any goroutine. The only lock is held
// over a sync of the whole file system.
//
// # Invariants
//
//  1. A disk that has gone offline stays so, and keeps the first cause.
//  2. A failed fsync takes the disk offline (invariant 3 of package storage).
//  3. After a sync of the file system has reported an earlier failure, no later one counts.
//  4. An fsync is skipped only between BeginBulk and EndBulk, which makes up for it.
package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// ErrOffline reports a log directory that has failed.
var ErrOffline = errors.New("log directory is offline")

// Disk is the file system under a log directory.
type Disk struct {
	fs        vfs.FS
	path      string
	log       *slog.Logger
	onFailure func()

	failure atomic.Pointer[error]
	bulk    atomic.Bool // one sync of whole replaces individual fsyncs
	links   bool        // a partition directory may be on another file system
	whole   vfs.Volume  // open while the directory is in use, so that it reports every failed write

	// mu is held over a sync of whole. The kernel reports a failed write to one caller only.
	mu struct {
		sync.Mutex
		distrusted bool // invariant 3
	}
}

// New returns an online disk. onFailure is called once, by the goroutine that takes it offline, and
// must not block.
func New(fsys vfs.FS, path string, log *slog.Logger, onFailure func()) *Disk {
	return &Disk{fs: fsys, path: path, log: log, onFailure: onFailure}
}

// Open prepares SyncWhole. It precedes the first write to a log.
func (d *Disk) Open() (err error) {
	d.whole, err = d.fs.OpenVolume(d.path)
	return err
}

// Close follows a successful Open.
func (d *Disk) Close() error { return d.whole.Close() }

// FS returns the file system. The files of a partition are changed through package partdir instead.
func (d *Disk) FS() vfs.FS { return d.fs }

// Path returns the path of the log directory.
func (d *Disk) Path() string { return d.path }

// NoteLink records, during startup, that a partition directory is a symbolic link.
func (d *Disk) NoteLink() { d.links = true }

// HasLinks reports whether a partition directory may be on another file system.
func (d *Disk) HasLinks() bool { return d.links }

// Online reports whether the disk has not failed.
func (d *Disk) Online() bool { return d.failure.Load() == nil }

// Err returns why the disk is offline, or nil.
func (d *Disk) Err() error {
	if cause := d.failure.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Fail takes the disk offline until the broker restarts.
func (d *Disk) Fail(cause error) {
	if errors.Is(cause, segment.ErrClosed) || errors.Is(cause, ErrOffline) {
		return // neither says anything about this disk
	}
	if errors.Is(cause, fs.ErrPermission) {
		cause = fmt.Errorf("%w: the directory and its contents must belong to the user that runs the broker (uid %d)", cause, os.Getuid())
	}
	if d.failure.CompareAndSwap(nil, &cause) {
		d.log.Error("log directory is offline until the broker restarts", "dir", d.path, "err", cause)
		d.onFailure()
	}
}

// FailOn calls Fail unless err is nil, and returns err.
func (d *Disk) FailOn(err error) error {
	if err != nil {
		d.Fail(err)
	}
	return err
}

// SyncFile fsyncs a file.
func (d *Disk) SyncFile(f vfs.File) error {
	if d.bulk.Load() {
		return nil
	}
	return d.FailOn(f.Sync())
}

// SyncDir fsyncs a directory.
func (d *Disk) SyncDir(path string) error {
	if d.bulk.Load() {
		return nil
	}
	return d.FailOn(d.fs.SyncDir(path))
}

// FewLogs are fsynced one by one, which spares the other files on their file system.
const FewLogs = 64

// SyncWhole syncs the whole file system and reports success. It does nothing if n logs
// are too few to benefit, some are on another file system, or the call is unsupported.
func (d *Disk) SyncWhole(n int) bool {
	if n <= FewLogs || d.links {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.distrusted || !d.Online() {
		return false
	}
	err := d.whole.Sync()
	switch {
	case errors.Is(err, vfs.ErrEarlierFailure):
		// The next sync would succeed, and vouch for files that this failure has hit.
		d.mu.distrusted = true
		d.log.Warn("syncfs failed; fsyncing each log until the broker restarts", "dir", d.path, "err", err)
		return false
	case errors.Is(err, errors.ErrUnsupported):
		return false
	}
	return d.FailOn(err) == nil
}

// BeginBulk precedes the shutdown of n logs. If SyncWhole succeeds, their fsyncs are left to EndBulk.
func (d *Disk) BeginBulk(n int) { d.bulk.Store(d.SyncWhole(n)) }

// InBulk reports whether fsyncs are left to EndBulk.
func (d *Disk) InBulk() bool { return d.bulk.Load() }

// EndBulk makes durable what was written since BeginBulk, or takes the disk offline.
func (d *Disk) EndBulk() {
	skipped := d.bulk.Swap(false)
	if !skipped || !d.Online() {
		return
	}
	if err := d.whole.Sync(); err != nil {
		d.Fail(err)
	}
}
