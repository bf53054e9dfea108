// Package caseless makes a file system ignore the case of names, as macOS does by default.
package caseless

import (
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"barnabas/internal/sys/vfs"
)

// FS keeps the spelling with which an entry was created, and finds the entry under any other.
// Two goroutines must not create two spellings of one name at once.
type FS struct{ vfs.FS }

// resolve returns a path with the stored spelling of each part that exists.
func (f FS) resolve(path string) string {
	parent, name := filepath.Dir(path), filepath.Base(path)
	if _, err := f.FS.Stat(path); err == nil || parent == path {
		return path
	}

	parent = f.resolve(parent)
	entries, _ := f.FS.ReadDir(parent) // the caller's own operation reports a missing parent
	for _, e := range entries {
		if strings.EqualFold(e.Name(), name) {
			return filepath.Join(parent, e.Name())
		}
	}
	return filepath.Join(parent, name)
}

// OpenFile implements vfs.FS.
func (f FS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return f.FS.OpenFile(f.resolve(name), flag, perm)
}

// Mkdir implements vfs.FS.
func (f FS) Mkdir(name string, perm fs.FileMode) error { return f.FS.Mkdir(f.resolve(name), perm) }

// MkdirAll implements vfs.FS.
func (f FS) MkdirAll(name string, perm fs.FileMode) error {
	return f.FS.MkdirAll(f.resolve(name), perm)
}

// Remove implements vfs.FS.
func (f FS) Remove(name string) error { return f.FS.Remove(f.resolve(name)) }

// RemoveAll implements vfs.FS.
func (f FS) RemoveAll(name string) error { return f.FS.RemoveAll(f.resolve(name)) }

// Rename implements vfs.FS.
func (f FS) Rename(from, to string) error { return f.FS.Rename(f.resolve(from), f.resolve(to)) }

// SetModTime implements vfs.FS.
func (f FS) SetModTime(name string, t time.Time) error { return f.FS.SetModTime(f.resolve(name), t) }

// Stat implements vfs.FS.
func (f FS) Stat(name string) (fs.FileInfo, error) { return f.FS.Stat(f.resolve(name)) }

// ReadDir implements vfs.FS.
func (f FS) ReadDir(name string) ([]fs.DirEntry, error) { return f.FS.ReadDir(f.resolve(name)) }

// SyncDir implements vfs.FS.
func (f FS) SyncDir(name string) error { return f.FS.SyncDir(f.resolve(name)) }

// Lock implements vfs.FS.
func (f FS) Lock(name string) (io.Closer, error) { return f.FS.Lock(f.resolve(name)) }
