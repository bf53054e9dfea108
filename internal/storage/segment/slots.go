package segment

import (
	"io"
	"io/fs"

	"barnabas/internal/sys/vfs"
)

// Slots says which of a log directory's slots for concurrent reads a call takes. It has no effect on a file
// system without such limits. Loading a log, rebuilding an index and locating a batch in a damaged segment
// always take ordinary slots.
type Slots int8

const (
	// Ordinary slots serve consumers and background work, in the order of arrival.
	Ordinary Slots = iota
	// Reserved slots serve the calls that acknowledgements wait for.
	Reserved
	// spare slots are ordinary ones that nobody needs. A call that finds none fails with an I/O error.
	spare
)

// limitedFS and limitedFile are implemented by admission.Disks and its files.
type (
	limitedFS interface {
		OpenReserved(name string, flag int, perm fs.FileMode) (vfs.File, error)
		OpenSpare(name string, flag int, perm fs.FileMode) (vfs.File, error)
	}
	limitedFile interface {
		Reserved() io.ReaderAt
		Spare() io.ReaderAt
	}
)

// open opens a file in one of the slots.
func (s Slots) open(fsys vfs.FS, name string, flag int, perm fs.FileMode) (vfs.File, error) {
	limited, ok := fsys.(limitedFS)
	switch {
	case ok && s == Reserved:
		return limited.OpenReserved(name, flag, perm)
	case ok && s == spare:
		return limited.OpenSpare(name, flag, perm)
	}
	return fsys.OpenFile(name, flag, perm)
}

// Reader returns a reader of the file that takes those slots.
func (r *FileRef) Reader(slots Slots) io.ReaderAt {
	limited, ok := r.File.(limitedFile)
	switch {
	case ok && slots == Reserved:
		return limited.Reserved()
	case ok && slots == spare:
		return limited.Spare()
	}
	return r.File
}
