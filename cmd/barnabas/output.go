package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// stalledWriteTimeout is how long a canceled command waits for a reader that takes no output.
const stalledWriteTimeout = 2 * time.Second

var errStalledReader = errors.New("the reader of standard output has stopped reading")

// output is a command's standard output. The first write that fails cancels the command, and
// later writes fail too, so that the output has no hole.
type output struct {
	file    *os.File
	ctx     context.Context
	cancel  context.CancelCauseFunc
	failure atomic.Pointer[error]

	// After WatchReader only one goroutine writes at a time, and it owns these.
	watched bool
	buffer  []byte // a write that was given up keeps it
}

// Write implements io.Writer.
func (o *output) Write(p []byte) (n int, err error) {
	if err := o.err(); err != nil {
		return 0, err
	}
	if o.watched {
		n, err = o.writeUnlessStalled(p)
	} else {
		n, err = o.file.Write(p)
	}
	if err != nil {
		o.failure.Store(new(err))
		o.cancel(err)
	}
	return n, err
}

// err returns the error of the write that failed, or nil.
func (o *output) err() error {
	if err := o.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// writeUnlessStalled lets a consumer commit and leave its group after a signal, although its pipe is full.
func (o *output) writeUnlessStalled(p []byte) (int, error) {
	o.buffer = append(o.buffer[:0], p...)
	var n int
	done := make(chan error, 1)
	go func() { // ends with the process at the latest
		var err error
		n, err = o.file.Write(o.buffer)
		done <- err
	}()
	select {
	case err := <-done:
		return n, err
	case <-o.ctx.Done():
	}
	select {
	case err := <-done:
		return n, err
	case <-time.After(stalledWriteTimeout):
		return 0, errStalledReader
	}
}

// WatchReader serves cli.Call.EndWithReader.
func (o *output) WatchReader() {
	if !isPipe(o.file) {
		return
	}
	o.watched = true
	polled := []unix.PollFd{{Fd: int32(o.file.Fd()), Events: unix.POLLHUP}}
	go func() { // ends with the process at the latest
		_, err := unix.Poll(polled, -1)
		for errors.Is(err, unix.EINTR) {
			_, err = unix.Poll(polled, -1)
		}
		if polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
			o.cancel(syscall.EPIPE)
		}
	}()
}

// isPipe includes sockets, of which some shells make their pipelines.
func isPipe(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}
