package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// ErrLocked is returned by [FS.Lock] if the lock is already held.
var ErrLocked = errors.New("locked by another process")

// FS is a file system. Names are host paths; both separators and relative names
// mean what they mean to package os.
type FS interface {
	// OpenFile opens name with the flags of package os (O_RDONLY, O_RDWR,
	// O_CREATE, O_EXCL and O_TRUNC).
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// Mkdir makes one directory.
	Mkdir(name string, perm fs.FileMode) error
	// MkdirAll makes a directory and its parents.
	MkdirAll(name string, perm fs.FileMode) error
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a tree; a name that does not exist is no error.
	RemoveAll(name string) error
	// Rename moves a file or directory, replacing a file of the new name.
	Rename(from, to string) error
	// SetModTime sets when a file was last changed.
	SetModTime(name string, t time.Time) error
	// Stat describes a file or directory.
	Stat(name string) (fs.FileInfo, error)
	// ReadDir lists a directory in the order of names.
	ReadDir(name string) ([]fs.DirEntry, error)
	// SyncDir makes the names in a directory durable.
	SyncDir(name string) error
	// OpenVolume opens the file system that holds a directory.
	OpenVolume(dir string) (Volume, error)
	// Free returns the bytes that may still be written to the file system which
	// holds the directory, and how many it has in all; errors.ErrUnsupported where
	// that can't be known.
	Free(dir string) (free, total int64, err error)
	// MountID identifies, within one boot, the mounted instance of the file system
	// that holds dir. It changes when the file system is mounted again, which may
	// have dropped unsynced writes. It is empty if there is no such identity.
	MountID(dir string) string
	// Lock creates the file if necessary and takes an exclusive lock that
	// java.nio.channels.FileLock (Kafka's .lock) respects. It does not wait: the error is
	// ErrLocked if the lock is held, even by this process. Close or process exit releases
	// it.
	Lock(name string) (io.Closer, error)
}

// File is an open file. Its methods may be called from several goroutines; only
// Close must come after all others.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Size returns the length in bytes.
	Size() (int64, error)
	// Truncate shortens the file, or extends it with zeros.
	Truncate(size int64) error
	// Sync makes the content and length durable (fdatasync where available). After an
	// error the content must be considered lost: the kernel has marked the pages clean.
	Sync() error
	// StartWriteback starts writing the changed pages among the first size bytes to disk,
	// and does not wait for them. It makes nothing durable. An error is like one of Sync.
	// It does nothing where unsupported.
	StartWriteback(size int64) error
	// Reserve allocates disk space for size bytes at off without changing the file's
	// length. Truncate releases space beyond the end. It does nothing where unsupported.
	Reserve(off, size int64) error
	// Fd returns the descriptor for sendfile, or false when there is none.
	Fd() (fd uintptr, ok bool)
	// Name returns the name that the file was opened by.
	Name() string
}

// ErrTooLong is returned by [ReadFile] for a file that exceeds the limit.
var ErrTooLong = errors.New("file is too long")

// ReadFile returns the whole of a file, which must not be longer than limit
// bytes (ErrTooLong).
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: ErrTooLong}
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return b[:n], nil
}

// WriteFile replaces the content of a file, without syncing it.
func WriteFile(fsys FS, name string, data []byte, perm fs.FileMode) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

// WriteFileAtomic replaces a file so that a reader finds the old content or the
// new, never a mixture: it writes name.tmp and renames it. With durable set, it
// has reached the disk when the call returns.
func WriteFileAtomic(fsys FS, name string, data []byte, perm fs.FileMode, durable bool) error {
	if err := ReplaceFile(fsys, name, data, perm, durable); err != nil || !durable {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}

// ReplaceFile is WriteFileAtomic without the sync of the directory: with synced set
// the content is durable when the call returns, and the name after a SyncDir.
func ReplaceFile(fsys FS, name string, data []byte, perm fs.FileMode, synced bool) error {
	tmp := name + ".tmp"
	f, err := fsys.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err == nil && synced {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fsys.Rename(tmp, name)
}

// Exists reports whether a name exists. It returns errors other than absence.
func Exists(fsys FS, name string) (bool, error) {
	_, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// MkdirAllSynced makes a directory and its missing parents durably. A power loss could otherwise drop
// a parent, with all the fsynced files below it.
func MkdirAllSynced(fsys FS, path string, perm fs.FileMode) error {
	parent := filepath.Dir(path)
	if ok, err := Exists(fsys, path); ok || err != nil || parent == path {
		return err
	}
	if err := MkdirAllSynced(fsys, parent, perm); err != nil {
		return err
	}
	if err := fsys.MkdirAll(path, perm); err != nil {
		return err
	}
	return fsys.SyncDir(parent)
}
