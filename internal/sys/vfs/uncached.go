package vfs

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

const (
	// directBlock is the unit of uncached writes, and the smallest one of uncached reads.
	directBlock = 4096
	// maxAlignment is the largest block size and page size of Linux.
	maxAlignment = 64 << 10
	directChunk  = 256 << 10
)

// UncachedFile reads a file from the disk itself, without filling the page cache,
// where the platform and file system allow that. It is not safe for concurrent use.
type UncachedFile struct {
	file      File
	buf       *[]byte // from alignedBuffers; nil if reads go through the page cache
	alignment int     // of the offset and the length of each read into buf
}

var alignedBuffers = sync.Pool{New: func() any { return new(AlignedBuffer(directChunk + maxAlignment)) }}

// AlignedBuffer returns memory that a disk can read and write without the page cache.
func AlignedBuffer(size int) []byte {
	b := make([]byte, size+maxAlignment)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % maxAlignment)
	return b[skip : skip+size : skip+size]
}

// CreateUncached creates or empties a file whose writes bypass the page cache, where the platform and file
// system allow that. They take whole blocks of 4 KiB from an AlignedBuffer, and still need Sync.
func CreateUncached(fsys FS, name string) (File, error) {
	f, _, err := openDirect(fsys, name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, directBlock)
	return f, err
}

// openDirect opens a file for direct I/O, and returns the alignment that this needs. If the file system has no
// direct I/O, or needs an alignment above limit, the file goes through the page cache and the alignment is 0.
func openDirect(fsys FS, name string, flag, limit int) (f File, alignment int, err error) {
	f, err = fsys.OpenFile(name, flag|directFlag, 0o644)
	if err != nil && !errors.Is(err, syscall.EINVAL) {
		return nil, 0, err
	}

	if err == nil {
		fd, host := f.Fd()
		if directFlag == 0 || !host {
			return f, 0, nil
		}
		if alignment = directAlignment(int(fd)); alignment <= limit {
			return f, alignment, nil
		}
		if err := f.Close(); err != nil {
			return nil, 0, err
		}
	}

	f, err = fsys.OpenFile(name, flag, 0o644)
	return f, 0, err
}

// OpenUncached opens a file for reading.
func OpenUncached(fsys FS, name string) (*UncachedFile, error) {
	f, alignment, err := openDirect(fsys, name, os.O_RDONLY, maxAlignment)
	if err != nil {
		return nil, err
	}
	u := &UncachedFile{file: f, alignment: alignment}
	if alignment > 0 {
		u.buf = alignedBuffers.Get().(*[]byte)
	}
	return u, nil
}

// ReadAt implements io.ReaderAt.
func (u *UncachedFile) ReadAt(p []byte, off int64) (n int, err error) {
	if u.buf == nil {
		return u.file.ReadAt(p, off)
	}
	fd, _ := u.file.Fd()
	buf := *u.buf
	for n < len(p) {
		at := off + int64(n)
		skip := int(at % int64(u.alignment))
		want := min(len(buf), (skip+len(p)-n+u.alignment-1)/u.alignment*u.alignment)
		// File.ReadAt would follow a short read with an unaligned one.
		got, err := syscall.Pread(int(fd), buf[:want], at-int64(skip))
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return n, &os.PathError{Op: "read", Path: u.file.Name(), Err: err}
		case got <= skip:
			return n, io.EOF
		default:
			n += copy(p[n:], buf[skip:got])
		}
	}
	return n, nil
}

// Close closes the file.
func (u *UncachedFile) Close() error {
	if u.buf != nil {
		alignedBuffers.Put(u.buf)
		u.buf = nil
	}
	return u.file.Close()
}
