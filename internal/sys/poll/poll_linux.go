package poll

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// batch is the maximum number of events per epoll call.
const batch = 128

// Poller calls functions when descriptors can be read. Add, Post and Close may
// be called from any goroutine.
type Poller struct {
	epoll *os.File
	raw   syscall.RawConn
	fd    int // of epoll
	event int // an eventfd in the set, signaled by Post
	done  chan struct{}

	// Owned by the poller's goroutine.
	ready  [batch]unix.EpollEvent
	n      int
	once   func(fd uintptr) bool
	called [batch]func()

	mu struct {
		sync.Mutex
		call   []func() // by descriptor
		posted []func()
		closed bool
	}
}

// New starts a Poller. On other systems it returns errors.ErrUnsupported.
func New() (*Poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create1: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil { // or Go would not poll it
		return nil, errors.Join(err, unix.Close(fd))
	}
	p := &Poller{epoll: os.NewFile(uintptr(fd), "epoll"), fd: fd, done: make(chan struct{})}
	p.once = p.poll
	if p.event, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return nil, errors.Join(fmt.Errorf("eventfd: %w", err), p.epoll.Close())
	}
	p.raw, err = p.epoll.SyscallConn()
	if err == nil {
		err = p.watch(p.event)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(p.event), p.epoll.Close())
	}
	go p.run()
	return p, nil
}

func (p *Poller) watch(fd int) error {
	e := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}
	return unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &e)
}

// Add runs f on the poller's goroutine whenever the descriptor has data, EOF or an
// error to read. f must not block.
func (p *Poller) Add(fd int, f func()) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return ErrClosed
	}
	for len(p.mu.call) <= fd {
		p.mu.call = append(p.mu.call, nil)
	}
	p.mu.call[fd] = f
	if err := p.watch(fd); err != nil {
		p.mu.call[fd] = nil
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	return nil
}

// Remove stops watching a descriptor. It must run on the poller's goroutine, in a
// callback of Add or Post.
func (p *Poller) Remove(fd int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.call[fd] = nil
	_ = unix.EpollCtl(p.fd, unix.EPOLL_CTL_DEL, fd, nil) // fails only for a bad descriptor, which its owner notices
}

// Post runs f on the poller's goroutine. It returns false, and drops f, if the poller
// is closed.
func (p *Poller) Post(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return false
	}
	if p.mu.posted = append(p.mu.posted, f); len(p.mu.posted) == 1 { // otherwise it is already signaled
		p.wake()
	}
	return true
}

func (p *Poller) wake() {
	one := [8]byte{1}
	_, _ = unix.Write(p.event, one[:]) // a full counter also wakes it
}

// Close runs the posted functions and ends the goroutine. Watched descriptors remain
// their owners' to close.
func (p *Poller) Close() {
	p.mu.Lock()
	first := !p.mu.closed
	p.mu.closed = true
	if first {
		p.wake()
	}
	p.mu.Unlock()
	<-p.done
	if first {
		_ = p.epoll.Close()
		_ = unix.Close(p.event)
	}
}

func (p *Poller) run() {
	defer close(p.done)
	for {
		if err := p.raw.Read(p.once); err != nil {
			panic("poll: cannot wait on the epoll descriptor: " + err.Error())
		}

		p.mu.Lock()
		n, posted, closed := 0, p.mu.posted, p.mu.closed
		for i := range p.ready[:p.n] {
			fd := int(p.ready[i].Fd)
			if fd == p.event {
				var count [8]byte
				_, _ = unix.Read(fd, count[:])
			} else if f := p.mu.call[fd]; f != nil {
				p.called[n] = f
				n++
			}
		}
		p.mu.posted = nil
		p.mu.Unlock()

		for i := range n {
			p.called[i]()
			p.called[i] = nil
		}
		for _, f := range posted {
			f()
		}
		if closed {
			return
		}
	}
}

// poll collects the ready descriptors. The system calls below never block, so they
// bypass the scheduler.
func (p *Poller) poll(uintptr) bool {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), uintptr(unsafe.Pointer(&p.ready)), batch, 0, 0, 0)
	if errno != 0 {
		n = 0
	}
	p.n = int(n)
	return n > 0
}

// Take removes a connection from Go's poller. It closes nc and returns a duplicate
// descriptor, which the caller owns. On error nc is unchanged.
func Take(nc *net.TCPConn) (fd int, err error) {
	raw, err := nc.SyscallConn()
	if err != nil {
		return -1, err
	}
	var errno error
	err = raw.Control(func(s uintptr) { fd, errno = unix.FcntlInt(s, unix.F_DUPFD_CLOEXEC, 0) })
	if err = errors.Join(err, errno); err != nil {
		return -1, err
	}
	_ = nc.Close()
	return fd, nil
}

// Give wraps a descriptor in a connection. On error the descriptor is closed.
func Give(fd int) (*net.TCPConn, error) {
	f := os.NewFile(uintptr(fd), "socket")
	defer f.Close()
	nc, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	return nc.(*net.TCPConn), nil
}

// Read reads without blocking. It returns io.EOF, ErrAgain or a system error.
func Read(fd int, b []byte) (int, error) {
	n, err := transfer(unix.SYS_RECVFROM, fd, b, unix.MSG_DONTWAIT)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write writes without blocking, possibly less than b. It returns ErrAgain if nothing
// was written, or a system error.
func Write(fd int, b []byte) (int, error) {
	return transfer(unix.SYS_SENDTO, fd, b, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
}

func transfer(call uintptr, fd int, b []byte, flags uintptr) (int, error) {
	for {
		n, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags, 0, 0)
		switch {
		case errno == 0:
			return int(n), nil
		case errno == unix.EAGAIN:
			return 0, ErrAgain
		case errno != unix.EINTR:
			return 0, errno
		}
	}
}

// Hangup shuts down both directions of a connection, so that reads reach EOF. The
// descriptor stays open.
func Hangup(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RDWR) }

// Close closes a descriptor.
func Close(fd int) { _ = unix.Close(fd) }
