package admission

import (
	"errors"
	"io"
	"io/fs"

	"barnabas/internal/sys/vfs"
)

// The calls of [vfs.FS] and [vfs.File] wait for one of a directory's ordinary slots. Those below take a
// reserved slot, or an ordinary one that is spare. Package segment finds them by type assertions.

var errNoSpareSlot = errors.New("the disk is busy with other reads")

// OpenReserved is OpenFile in a reserved slot. Later calls on the file take ordinary ones.
func (d *Disks) OpenReserved(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	dir := d.of(name)
	defer enter(dir.gateToOpen(flag, dir.reserved)).Leave()
	return d.open(dir, name, flag, perm)
}

// OpenSpare is OpenFile, but fails unless a slot is spare.
func (d *Disks) OpenSpare(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	dir := d.of(name)
	gate := dir.gateToOpen(flag, dir.reads)
	if !gate.EnterIfSpare() {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errNoSpareSlot}
	}
	defer gate.Leave()

	return d.open(dir, name, flag, perm)
}

// Reserved returns a reader of the file that takes reserved slots.
func (f *file) Reserved() io.ReaderAt { return reservedReader{f} }

// Spare returns a reader of the file whose reads fail unless a slot is spare.
func (f *file) Spare() io.ReaderAt { return spareReader{f} }

type reservedReader struct{ of *file }

func (r reservedReader) ReadAt(p []byte, off int64) (int, error) {
	defer enter(r.of.reserved).Leave()
	return r.of.File.ReadAt(p, off)
}

type spareReader struct{ of *file }

func (r spareReader) ReadAt(p []byte, off int64) (int, error) {
	if !r.of.reads.EnterIfSpare() {
		return 0, &fs.PathError{Op: "read", Path: r.of.Name(), Err: errNoSpareSlot}
	}
	defer r.of.reads.Leave()

	return r.of.File.ReadAt(p, off)
}
