package main

import (
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"
)

// Unread serves cli.Call.UnreadOutput.
func (o *output) Unread() (bytes int, known bool) {
	if info, err := o.file.Stat(); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return 0, false
	}

	// TIOCINQ is FIONREAD, which Linux supports at both ends of a pipe.
	fd := int(o.file.Fd())
	unread, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)

	// The caller is about to rely on the reader, and on a busy machine WatchReader's goroutine may be late.
	polled := []unix.PollFd{{Fd: int32(fd)}}
	if _, err := unix.Poll(polled, 0); err == nil && polled[0].Revents&unix.POLLERR != 0 {
		o.cancel(syscall.EPIPE)
	}
	return int(unread), err == nil
}
