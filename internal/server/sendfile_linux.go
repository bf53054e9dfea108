package server

import (
	"barnabas/internal/api"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"

	"golang.org/x/sys/unix"
)

const canSendfile = true

// fileSender holds the arguments and results of the system calls below. Its callbacks
// are bound once, because a closure per call would allocate.
type fileSender struct {
	fd     uintptr
	name   string
	socket uintptr
	pos    int64
	disk   *admission.Gate
	n      int // bytes wanted, then bytes sent
	err    error
	cork   int
	send   func(socket uintptr) bool
	set    func(socket uintptr)
	read   func() error
	watch  func(name string, read func() error)
}

func (f *fileSender) init(watch func(string, func() error)) {
	f.send, f.set, f.read, f.watch = f.trySend, f.setCork, f.call, watch
}

// sendfile sends a slice of a file. It leaves the descriptor's offset alone, so all readers of a segment
// share one descriptor. If the system call fails or the file ends early, it returns a short count
// without an error. The caller then copies the rest, which shows whether the file or the socket is at
// fault.
func (s *sender) sendfile(ins *api.Insert) (sent int, err error) {
	f := &s.file
	f.fd, _ = ins.Slice.File.Fd()
	f.name, f.pos, f.disk = ins.Slice.File.Name(), ins.Slice.Pos, ins.Disk
	for sent < ins.Slice.Len {
		s.arm()
		f.n = min(ins.Slice.Len-sent, sendChunk)
		if err := s.raw.Write(f.send); err != nil {
			return sent, err
		}
		if vfs.Unavailable(f.err) && !s.server.sendfileFailed.Swap(true) {
			s.server.log().Warn("sendfile is unavailable; copying records instead", "file", f.name, "err", f.err)
		}
		if f.err != nil || f.n == 0 {
			break
		}
		s.writes.Add(1)
		sent += f.n
	}
	return sent, nil
}

// trySend is retried whenever the socket becomes writable, until it returns true. The
// kernel advances f.pos.
func (f *fileSender) trySend(socket uintptr) bool {
	f.disk.Enter() // the socket does not block, but the disk may
	defer f.disk.Leave()
	f.socket = socket
	f.watch(f.name, f.read)
	return f.err != unix.EAGAIN
}

func (f *fileSender) call() error {
	for {
		sent, err := unix.Sendfile(int(f.socket), int(f.fd), &f.pos, f.n)
		if err == nil {
			f.n = sent
		}
		if f.err = err; err != unix.EINTR {
			return err
		}
	}
}

// cork holds back packets that are not full, so that a response's header
// travels with its first records, and several TLS records travel together.
func (s *sender) cork(on bool) {
	s.file.cork = 0
	if on {
		s.file.cork = 1
	}
	s.raw.Control(s.file.set)
}

func (f *fileSender) setCork(socket uintptr) {
	_ = unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_CORK, f.cork)
}
