package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// OS is the host's file system.
var OS FS = osFS{}

type osFS struct{}

func (osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	return openFile(name, flag, perm)
}

func (osFS) Mkdir(name string, perm fs.FileMode) error    { return os.Mkdir(name, perm) }
func (osFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }
func (osFS) Remove(name string) error                     { return os.Remove(name) }
func (osFS) RemoveAll(name string) error                  { return os.RemoveAll(name) }
func (osFS) SetModTime(name string, t time.Time) error    { return os.Chtimes(name, t, t) }
func (osFS) Stat(name string) (fs.FileInfo, error)        { return os.Stat(name) }
func (osFS) ReadDir(name string) ([]fs.DirEntry, error)   { return os.ReadDir(name) }
func (osFS) Lock(name string) (io.Closer, error)          { return lockFile(name) }

func (osFS) Free(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return spaceOf(&st)
}

func spaceOf(st *unix.Statfs_t) (free, total int64, err error) {
	if st.Blocks == 0 { // ramfs and some FUSE file systems report no size
		return 0, 0, errors.ErrUnsupported
	}
	return min(int64(st.Bavail)*blockSize(st), inodeSpace(st)), int64(st.Blocks) * blockSize(st), nil
}

// LacksInodes reports whether a file system's free space is limited by its last inodes, and not by its bytes.
func LacksInodes(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return false
	}
	return inodeSpace(&st) < int64(st.Bavail)*blockSize(&st)
}

// Reserved returns the free bytes of a file system that only root may use, or 0 if that is unknown.
func Reserved(dir string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0
	}
	return reservedOf(&st)
}

func reservedOf(st *unix.Statfs_t) int64 {
	return max(int64(st.Bfree)-int64(st.Bavail), 0) * blockSize(st)
}

func (osFS) MountID(dir string) string { return mountID(dir) }

func (osFS) OpenVolume(dir string) (Volume, error) { return openVolume(dir) }

func (osFS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
