package server

import (
	"barnabas/internal/sys/admission"

	"golang.org/x/sys/unix"
)

const canSendfile = true

// fileSender holds the arguments and results of the system calls below. Its callbacks
// are bound once, because a closure per call would allocate.
type fileSender struct {
	fd   uintptr
	pos  int64
	disk *admission.Gate
	n    int // bytes wanted, then bytes sent
	err  error
	cork int
	send func(socket uintptr) bool
	set  func(socket uintptr)
}

func (f *fileSender) init() {
	f.send, f.set = f.trySend, f.setCork
}

// sendfile sends n bytes of a file, starting at pos. It leaves the descriptor's offset
// alone, so all readers of a segment share one descriptor.
func (s *sender) sendfile(fd uintptr, pos int64, n int, disk *admission.Gate) error {
	f := &s.file
	f.fd, f.pos, f.disk = fd, pos, disk
	for n > 0 {
		s.arm()
		f.n = min(n, sendChunk)
		if err := s.raw.Write(f.send); err != nil {
			return err
		}
		switch {
		case f.err != nil:
			return f.err
		case f.n == 0:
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
	for {
		sent, err := unix.Sendfile(int(socket), int(f.fd), &f.pos, f.n)
		switch err {
		case unix.EINTR:
		case unix.EAGAIN:
			return false
		default:
			f.n, f.err = max(sent, 0), err
			return true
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
