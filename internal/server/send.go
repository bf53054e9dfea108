package server

import (
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/sys/poll"
)

const (
	// File slices below minSendfile are copied; larger ones use sendfile.
	minSendfile = 16 << 10
	// sendChunk bounds one write, so that the deadline is renewed.
	sendChunk = 1 << 20
	gatherMax = 64 << 10
	// Under TLS every byte is copied, so larger reads pay.
	gatherMaxTLS = 256 << 10
	// tlsRecord is the most that crypto/tls passes to one system call.
	tlsRecord = 16 << 10
)

var errShrunk = errors.New("segment was truncated while being sent")

// sender writes responses to a connection. One goroutine uses it at a time.
type sender struct {
	server *Server
	nc     net.Conn
	raw    syscall.RawConn // nil without TCP or sendfile: everything is copied
	tls    bool
	idle   *atomic.Int64
	writes *atomic.Int64
	armed  time.Time
	file   fileSender

	parked bool // nc is closed and the socket is fd
	fd     int
	unsent []byte // bytes that the socket did not accept while parked
}

// init points the sender at the connection's current socket and discards its earlier state. It runs for
// a new connection and after unparking.
func (s *sender) init(c *conn) {
	nc := c.nc
	*s = sender{server: c.s, nc: nc, idle: &c.s.maxIdle, writes: &c.writes}
	if secure, ok := nc.(*tls.Conn); ok {
		s.tls, nc = true, secure.NetConn()
	}
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil && canSendfile {
		s.raw = raw
		s.file.init(c.s.o.WatchRead)
	}
}

// bufferSizes sets a socket's buffers; 0 or less leaves them to the system.
func bufferSizes(nc net.Conn, send, receive int) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	if send > 0 {
		tcp.SetWriteBuffer(send)
	}
	if receive > 0 {
		tcp.SetReadBuffer(receive)
	}
}

// arm sets the write deadline, so that a client that stops reading a response is disconnected within
// connections.max.idle.ms. Kafka closes such a connection as idle too.
func (s *sender) arm() {
	idle := time.Duration(s.idle.Load())
	if idle < 0 {
		return
	}
	if now := time.Now(); now.Sub(s.armed) > idle/4 {
		s.nc.SetWriteDeadline(now.Add(idle))
		s.armed = now
	}
}

// park switches to the raw descriptor; init switches back.
func (s *sender) park(fd int) { s.parked, s.fd = true, fd }

// writeNow writes without blocking and keeps the remainder.
func (s *sender) writeNow(b []byte) error {
	n := 0
	if len(s.unsent) == 0 && len(b) > 0 {
		var err error
		if n, err = poll.Write(s.fd, b); err != nil && !errors.Is(err, poll.ErrAgain) {
			return err
		}
	}
	s.unsent = append(s.unsent, b[n:]...)
	return nil
}

// write sends b in chunks, so that the deadline is renewed while the client keeps reading. On a parked
// connection it does not block, and leaves the remainder in unsent.
func (s *sender) write(b []byte) error {
	if s.parked {
		return s.writeNow(b)
	}
	for len(b) > 0 {
		s.arm()
		n, err := s.nc.Write(b[:min(len(b), sendChunk)])
		if err != nil {
			return err
		}
		s.writes.Add(1)
		b = b[n:]
	}
	return nil
}

// send writes b with the file slices inserted.
func (s *sender) send(b []byte, inserts []api.Insert) error {
	if len(inserts) == 0 {
		return s.write(b)
	}

	total, large := len(b), false
	for i := range inserts {
		total += inserts[i].Len()
		large = large || s.isLarge(&inserts[i])
	}
	most := gatherMax
	if s.tls {
		most, large = gatherMaxTLS, s.raw != nil && total > tlsRecord
	}
	if large {
		s.cork(true)
		defer s.cork(false)
	}

	g := gather{s: s, buf: getBuffer(min(total, most))}
	defer func() { putBuffer(g.buf) }()
	at := 0
	for i := range inserts {
		ins := &inserts[i]
		if err := g.add(b[at:ins.At]); err != nil {
			return err
		}
		at = ins.At
		if err := g.addInsert(ins); err != nil {
			return err
		}
	}
	if err := g.add(b[at:]); err != nil {
		return err
	}
	return g.flush()
}

// isLarge reports whether an insert can use sendfile, and has at least minSendfile bytes.
func (s *sender) isLarge(ins *api.Insert) bool {
	f := ins.Slice
	if s.raw == nil || ins.Converted != nil || s.tls || s.parked || f.Len < minSendfile {
		return false
	}
	_, ok := f.File.Fd()
	return ok
}

// gather coalesces small pieces into one write.
type gather struct {
	s   *sender
	buf *buffer
	n   int
}

// add copies b into the buffer, and writes the buffer out whenever it needs more room.
func (g *gather) add(b []byte) error {
	for len(b) > 0 {
		n := copy(g.buf.b[g.n:], b)
		g.n += n
		b = b[n:]
		if len(b) > 0 {
			if err := g.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// addInsert appends the records of an insert to the response. A large slice that needs no conversion is
// written directly from memory, or from its file with sendfile where possible. The rest, including what
// sendfile left unsent, is copied through the buffer.
func (g *gather) addInsert(ins *api.Insert) error {
	f, size, off := ins.Slice, ins.Len(), 0
	if data := f.Bytes(); len(data) >= gatherMax && ins.Converted == nil {
		if err := g.flush(); err != nil {
			return err
		}
		return g.s.write(data)
	}

	if g.s.isLarge(ins) {
		err := g.flush()
		if err == nil {
			off, err = g.s.sendfile(ins)
		}
		if err != nil {
			return err
		}
	}

	for off < size {
		if g.n == len(g.buf.b) {
			if err := g.flush(); err != nil {
				return err
			}
		}
		n := min(len(g.buf.b)-g.n, size-off)
		if ins.Converted != nil {
			var err error
			if n, err = ins.Converted.Read(g.buf.b[g.n : g.n+n]); err != nil {
				return err
			}
		} else if m, err := f.ReadAt(g.buf.b[g.n:g.n+n], int64(off)); m < n {
			return errors.Join(errShrunk, err)
		}
		g.n += n
		off += n
	}
	return nil
}

func (g *gather) flush() error {
	n := g.n
	g.n = 0
	return g.s.write(g.buf.b[:n])
}
