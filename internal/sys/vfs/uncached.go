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
	directAlignment = 4096
	directChunk     = 256 << 10
)

// UncachedFile reads a file from the disk itself, without filling the page cache,
// where the platform and file system allow that. It is not safe for concurrent use.
type UncachedFile struct {
	file File
	buf  *[]byte // from alignedBuffers; nil if reads go through the page cache
}

var alignedBuffers = sync.Pool{New: func() any { return new(AlignedBuffer(directChunk + directAlignment)) }}

// AlignedBuffer returns memory that a disk can read and write without the page cache.
func AlignedBuffer(size int) []byte {
	b := make([]byte, size+directAlignment)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % directAlignment)
	return b[skip : skip+size : skip+size]
}

// CreateUncached creates or empties a file whose writes bypass the page cache, where the platform and file
// system allow that. They take whole blocks of 4 KiB from an AlignedBuffer, and still need Sync.
func CreateUncached(fsys FS, name string) (File, error) {
	f, _, err := openDirect(fsys, name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	return f, err
}

func openDirect(fsys FS, name string, flag int) (f File, direct bool, err error) {
	f, err = fsys.OpenFile(name, flag|directFlag, 0o644)
	if !errors.Is(err, syscall.EINVAL) {
		return f, directFlag != 0, err
	}
	f, err = fsys.OpenFile(name, flag, 0o644)
	return f, false, err
}

// OpenUncached opens a file for reading.
func OpenUncached(fsys FS, name string) (*UncachedFile, error) {
	f, direct, err := openDirect(fsys, name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	u := &UncachedFile{file: f}
	if _, host := f.Fd(); direct && host {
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
		skip := int(at % directAlignment)
		want := min(len(buf), (skip+len(p)-n+directAlignment-1)/directAlignment*directAlignment)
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
