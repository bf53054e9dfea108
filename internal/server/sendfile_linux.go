package server

import (
	"barnabas/internal/api"
	"barnabas/internal/sys/admission"
	"io"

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

// sendfile sends a slice of a file. It leaves the descriptor's offset alone, so all
// readers of a segment share one descriptor.
func (s *sender) sendfile(ins *api.Insert) error {
	f, n := &s.file, ins.Slice.Len
	f.fd, _ = ins.Slice.File.Fd()
	f.name, f.pos, f.disk = ins.Slice.File.Name(), ins.Slice.Pos, ins.Disk
	for n > 0 {
		s.arm()
		f.n = min(n, sendChunk)
		if err := s.raw.Write(f.send); err != nil {
			return err
		}
		switch {
		case f.err != nil:
			ins.Slice.File.ReadFailed(f.err)
			return f.err
		case f.n == 0:
			ins.Slice.File.ReadFailed(io.EOF)
			return errShrunk
		}
		s.writes.Add(1)
		n -= f.n
	}
	return nil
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
