package vfs

import (
	"syscall"
	_ "unsafe" // for go:linkname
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
	if errno := blockingSyscall(syscall.SYS_FDATASYNC, uintptr(fd)); errno != 0 {
		return errno
	}
	return nil
}

// blockingSyscall must neither grow the stack nor enter the runtime between the first and the last call.
//
//go:nosplit
//go:norace
//go:noinline
func blockingSyscall(number, fd uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall(number, fd, 0, 0)
	exitsyscall()
	return errno
}
