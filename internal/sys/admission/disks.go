package admission

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
)

// Concurrent calls per log directory. Reads have their own limit because a frozen
// file system blocks only writes. The reserved reads are those that acknowledgements
// wait for: they come from the page cache, and must not queue behind a replay.
const (
	maxDiskWrites    = 64
	maxDiskReads     = 32
	maxReservedReads = 32
)

// maxDiskSyncs of the writes may be fsyncs of files, so that an append that needs none does not queue
// behind them. Reaching it is normal under load, and is not reported.
const maxDiskSyncs = 48

// Disks is a file system that bounds the concurrent calls in each log directory.
// A blocked system call occupies a thread, and the runtime exits when it cannot
// create another. Close, Lock, Free and OpenVolume are not limited: clients cannot
// multiply them, and releasing a descriptor must not wait for a slot.
type Disks struct {
	vfs.FS
	dirs []*disk
}

type disk struct {
	path                    string
	reads, reserved, writes *Gate
	syncs                   semaphore.Semaphore // a token for each fsync in progress; nil outside the log directories
}

// unlimited stands for all paths outside the log directories.
var unlimited = &disk{}

// Disks wraps fsys. Calls outside dirs are not limited.
func (c *Controller) Disks(fsys vfs.FS, dirs []string) *Disks {
	d := &Disks{FS: fsys}
	for _, dir := range dirs {
		d.dirs = append(d.dirs, &disk{
			path:     filepath.Clean(dir),
			reads:    c.Gate("disk_reads", dir, maxDiskReads),
			reserved: c.Gate("disk_reserved_reads", dir, maxReservedReads),
			writes:   c.Gate("disk_writes", dir, maxDiskWrites),
			syncs:    semaphore.New(maxDiskSyncs),
		})
	}
	return d
}

// of returns the innermost log directory that contains name.
func (d *Disks) of(name string) *disk {
	found := unlimited
	for _, dir := range d.dirs {
		rest, ok := strings.CutPrefix(name, dir.path)
		if ok && (rest == "" || rest[0] == filepath.Separator) && len(dir.path) > len(found.path) {
			found = dir
		}
	}
	return found
}

// Reads returns the gate for reads that bypass the file system, such as sendfile.
// d may be nil.
func (d *Disks) Reads(dir string) *Gate {
	if d == nil {
		return nil
	}
	return d.of(dir).reads
}

// ReservedReads is Reads for an in-sync follower.
func (d *Disks) ReservedReads(dir string) *Gate {
	if d == nil {
		return nil
	}
	return d.of(dir).reserved
}

// enter takes a slot and returns g, for use as: defer enter(g).Leave().
func enter(g *Gate) *Gate {
	g.Enter()
	return g
}

// OpenFile implements [vfs.FS].
func (d *Disks) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	dir := d.of(name)
	defer enter(dir.gateToOpen(flag, dir.reads)).Leave()
	return d.open(dir, name, flag, perm)
}

// gateToOpen returns reads, unless opening with flag may write.
func (d *disk) gateToOpen(flag int, reads *Gate) *Gate {
	if flag&(os.O_CREATE|os.O_TRUNC) != 0 {
		return d.writes
	}
	return reads
}

// open opens a file of dir. The caller holds a slot.
func (d *Disks) open(dir *disk, name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &file{f, dir}, nil
}

// Mkdir implements [vfs.FS].
func (d *Disks) Mkdir(name string, perm fs.FileMode) error {
	defer enter(d.of(name).writes).Leave()
	return d.FS.Mkdir(name, perm)
}

// MkdirAll implements [vfs.FS].
func (d *Disks) MkdirAll(name string, perm fs.FileMode) error {
	defer enter(d.of(name).writes).Leave()
	return d.FS.MkdirAll(name, perm)
}

// Remove implements [vfs.FS].
func (d *Disks) Remove(name string) error {
	defer enter(d.of(name).writes).Leave()
	return d.FS.Remove(name)
}

// RemoveAll implements [vfs.FS].
func (d *Disks) RemoveAll(name string) error {
	defer enter(d.of(name).writes).Leave()
	return d.FS.RemoveAll(name)
}

// Rename implements [vfs.FS].
func (d *Disks) Rename(from, to string) error {
	defer enter(d.of(to).writes).Leave()
	return d.FS.Rename(from, to)
}

// SetModTime implements [vfs.FS].
func (d *Disks) SetModTime(name string, t time.Time) error {
	defer enter(d.of(name).writes).Leave()
	return d.FS.SetModTime(name, t)
}

// SyncDir implements [vfs.FS].
func (d *Disks) SyncDir(name string) error {
	defer enter(d.of(name).writes).Leave()
	return d.FS.SyncDir(name)
}

// Stat implements [vfs.FS].
func (d *Disks) Stat(name string) (fs.FileInfo, error) {
	defer enter(d.of(name).reads).Leave()
	return d.FS.Stat(name)
}

// ReadDir implements [vfs.FS].
func (d *Disks) ReadDir(name string) ([]fs.DirEntry, error) {
	defer enter(d.of(name).reads).Leave()
	return d.FS.ReadDir(name)
}

type file struct {
	vfs.File
	*disk
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	defer enter(f.reads).Leave()
	return f.File.ReadAt(p, off)
}

func (f *file) Size() (int64, error) {
	defer enter(f.reads).Leave()
	return f.File.Size()
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	defer enter(f.writes).Leave()
	return f.File.WriteAt(p, off)
}

func (f *file) Truncate(size int64) error {
	defer enter(f.writes).Leave()
	return f.File.Truncate(size)
}

func (f *file) Sync() error {
	if f.syncs != nil {
		f.syncs.Take()
		defer f.syncs.Release()
	}
	defer enter(f.writes).Leave()
	return f.File.Sync()
}

func (f *file) Reserve(off, size int64) error {
	defer enter(f.writes).Leave()
	return f.File.Reserve(off, size)
}
