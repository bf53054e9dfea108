package vfs

import (
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A goroutine in a system call keeps its share of GOMAXPROCS until the runtime's monitor thread takes
// it away, which under a server's timer slack takes longer than an SSD's fsync. So no more fsyncs would
// overlap than there are cores, and no request would be served beside them. These two functions tell
// the runtime beforehand that a call blocks. Go keeps them for such use: go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

func fdatasync(fd int) error {
	if _, errno := blockingSyscall(syscall.SYS_FDATASYNC, fd, nil, 0); errno != 0 {
		return errno
	}
	return nil
}

// pwriteDirect is pwrite for a file that was opened with O_DIRECT, which waits for the disk.
func pwriteDirect(fd int, p []byte, off int64) (int, error) {
	n, errno := blockingSyscall(syscall.SYS_PWRITE64, fd, p, off)
	if errno == syscall.EINVAL { // the disk's sectors are larger than a block
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0); err != nil {
			return 0, err
		}
		return unix.Pwrite(fd, p, off)
	}
	if errno != 0 {
		return 0, errno
	}
	return n, nil
}

// blockingSyscall must neither grow the stack nor enter the runtime between the first and the last call.
//
//go:nosplit
//go:norace
//go:noinline
func blockingSyscall(number uintptr, fd int, p []byte, off int64) (int, syscall.Errno) {
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(number, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), uintptr(off), 0, 0)
	exitsyscall()
	runtime.KeepAlive(p)
	return int(n), errno
}
