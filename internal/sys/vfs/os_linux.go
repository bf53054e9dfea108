package vfs

import (
	"cmp"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Changed returns when a file or directory was last changed in any way: its content, its
// owner or its name. What copies files can't preset that time.
func Changed(info fs.FileInfo) time.Time {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(s.Ctim.Unix())
	}
	return info.ModTime()
}

// osFile works on a bare descriptor: package os would add a lock and a poller
// check to each call, and regular files are never pollable.
type osFile struct {
	fd     int
	name   string
	direct bool // O_DIRECT
	closed atomic.Bool
}

// openFile leaves access times alone: even with relatime, the first read after each append would
// write the inode.
func openFile(name string, flag int, perm fs.FileMode) (File, error) {
	for flag |= unix.O_NOATIME; ; {
		fd, err := unix.Open(name, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
		if err == unix.EINTR {
			continue
		}
		if err == unix.EPERM && flag&unix.O_NOATIME != 0 { // another user owns the file
			flag &^= unix.O_NOATIME
			continue
		}
		if err != nil {
			return nil, &fs.PathError{Op: "open", Path: name, Err: err}
		}
		return &osFile{fd: fd, name: name, direct: flag&unix.O_DIRECT != 0}, nil
	}
}

func (f *osFile) fail(op string, err error) error {
	return &fs.PathError{Op: op, Path: f.name, Err: err}
}

func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	done := 0
	for done < len(p) {
		n, err := unix.Pread(f.fd, p[done:], off+int64(done))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return done, f.fail("read", err)
		}
		if n == 0 {
			return done, io.EOF
		}
		done += n
	}
	return done, nil
}

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	done := 0
	for done < len(p) {
		n, err := f.pwrite(p[done:], off+int64(done))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return done, f.fail("write", err)
		}
		if n == 0 {
			return done, f.fail("write", io.ErrShortWrite)
		}
		done += n
	}
	return done, nil
}

func (f *osFile) pwrite(p []byte, off int64) (int, error) {
	if f.direct {
		return pwriteDirect(f.fd, p, off)
	}
	return unix.Pwrite(f.fd, p, off)
}

func (f *osFile) Size() (int64, error) {
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil {
		return 0, f.fail("stat", err)
	}
	return st.Size, nil
}

func (f *osFile) Truncate(size int64) error {
	if err := retry(func() error { return unix.Ftruncate(f.fd, size) }); err != nil {
		return f.fail("truncate", err)
	}
	return nil
}

func (f *osFile) Sync() error {
	if err := retry(func() error { return fdatasync(f.fd) }); err != nil {
		return f.fail("sync", err)
	}
	return nil
}

// StartWriteback passes no wait flag, which would consume an earlier write error and
// hide it from the next fsync.
func (f *osFile) StartWriteback(size int64) error {
	err := retry(func() error { return unix.SyncFileRange(f.fd, 0, size, unix.SYNC_FILE_RANGE_WRITE) })
	if err != nil && !Unavailable(err) {
		return f.fail("writeback", err)
	}
	return nil
}

func (f *osFile) Reserve(off, size int64) error {
	err := retry(func() error { return unix.Fallocate(f.fd, unix.FALLOC_FL_KEEP_SIZE, off, size) })
	if err != nil && !Unavailable(err) {
		return f.fail("reserve", err)
	}
	return nil
}

func (f *osFile) Fd() (uintptr, bool) { return uintptr(f.fd), true }
func (f *osFile) Name() string        { return f.name }

func (f *osFile) Close() error {
	if f.closed.Swap(true) {
		return f.fail("close", fs.ErrClosed)
	}
	if err := unix.Close(f.fd); err != nil {
		return f.fail("close", err)
	}
	return nil
}

func retry(call func() error) error {
	for {
		if err := call(); err != unix.EINTR {
			return err
		}
	}
}

// Unavailable reports whether an optional system call on an open descriptor failed because
// the kernel, the file system or a seccomp filter does not offer it. That says nothing of the disk.
func Unavailable(err error) bool {
	switch err {
	case unix.ENOSYS, unix.EOPNOTSUPP, unix.EINVAL, unix.ESPIPE, unix.ENOTTY, unix.EPERM, unix.EACCES:
		return true
	}
	return false
}

// lockFile takes an "open file description" lock: unlike a plain POSIX record
// lock it also excludes others within this process, and the record lock that
// Java takes conflicts with it.
func lockFile(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	lk := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err = retry(func() error { return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lk) })
	if err == nil {
		return fileLock{f}, nil
	}
	_ = f.Close()
	if err == unix.EINVAL { // a kernel or sandbox without such locks
		return lockRecord(name)
	}
	if err == unix.EAGAIN || err == unix.EACCES {
		err = ErrLocked
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
}

// fileLock is the lock of an open file description. A child process shares that between fork
// and exec, so closing the file alone may not release it.
type fileLock struct{ file *os.File }

func (l fileLock) Close() error {
	lk := unix.Flock_t{Type: unix.F_UNLCK, Whence: io.SeekStart}
	_ = unix.FcntlFlock(l.file.Fd(), unix.F_OFD_SETLK, &lk) // the last close releases it anyway
	return l.file.Close()
}

// blockSize returns the unit of the block counts. Bsize is only the preferred I/O
// size, which is far larger on NFS and virtiofs.
func blockSize(st *unix.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }

// Each of the last inodes counts as a megabyte of free space, so that the reserve of a disk also
// keeps some of them for checkpoints and indexes.
const (
	fewInodes     = 512
	bytesPerInode = 1 << 20
)

// inodeSpace returns the free space that the free inodes allow. FUSE and network file systems make
// up their counts, and some have no limit.
func inodeSpace(st *unix.Statfs_t) int64 {
	switch uint32(st.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		if st.Files > 0 && st.Ffree < fewInodes {
			return int64(st.Ffree) * bytesPerInode
		}
	}
	return math.MaxInt64
}
