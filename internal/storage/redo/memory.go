package redo

import (
	"os"
	"path/filepath"
	"syscall"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// The types of Linux's file systems that have no disk.
const (
	tmpfs = 0x01021994
	ramfs = 0x858458f6
)

// InMemory reports whether a log directory is on a file system without a disk. An fsync costs nothing
// there, and a redo file would only take memory.
func InMemory(fsys vfs.FS, dir string) bool {
	file, err := fsys.OpenFile(filepath.Join(dir, layout.MetaFile), os.O_RDONLY, 0)
	if err != nil {
		return false // creating the redo file reports a disk that fails
	}
	defer file.Close()

	var st syscall.Statfs_t
	if fd, ok := file.Fd(); !ok || syscall.Fstatfs(int(fd), &st) != nil {
		return false
	}
	return uint32(st.Type) == tmpfs || uint32(st.Type) == ramfs
}
