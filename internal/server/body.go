package server

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// firstGrowth is what is allocated ahead of a frame's bytes, unless the connection has
	// already sent a larger frame.
	firstGrowth = 64 << 10
	// spoolAfter is how long an incomplete frame may hold or await memory that others need
	// (invariant 8). It is checked every spoolCheck.
	spoolAfter = 200 * time.Millisecond
	spoolCheck = spoolAfter / 2
	// Once a frame has begun, each minProgress bytes must arrive within Options.Stall, or
	// within Stall/stallChecks if it cannot be spooled and others wait for memory.
	minProgress = 4 << 10
	stallChecks = 15
)

var errStalledHoldingMemory = errors.New(
	"timeout reading an incomplete request while others wait for memory (queued.max.request.bytes)")

// bodyReader receives one frame. It belongs to the connection's reading goroutine.
type bodyReader struct {
	*frame
	c    *conn
	have int // bytes received

	maySpool bool
	counted  int64         // its part of Server.incomplete
	began    time.Time     // set if maySpool
	waited   time.Duration // for memory

	due      int // the offset to reach within Options.Stall of progress
	progress time.Time
}

// body reads a frame into a buffer that grows as the bytes arrive.
func (in *frameReader) body(f *frame) (err error) {
	in.r += 4
	b := bodyReader{frame: f, c: in.c}
	if b.maySpool = f.budget != nil && !in.authenticating() && !f.mayHoldSecrets(); b.maySpool {
		b.began = time.Now()
	}
	defer b.count(0)
	for err == nil && (f.buf == nil || b.have < f.size) {
		switch {
		case f.buf == nil:
			err = b.grow(b.firstSize())
		case b.maySpool && f.budget.Waiting() > 0 && time.Since(b.began)-b.waited > spoolAfter:
			err = b.spool()
		case b.have == len(f.buf.b):
			err = b.grow(min(f.size, 2*b.have))
		default:
			err = b.read(f.buf.b[b.have:])
		}
	}
	in.filled = max(in.filled, b.have)
	return err
}

// mayHoldSecrets reports whether the frame is kept out of the spool because its API can carry passwords
// or keys. Bare SASL tokens are not listed: body spools nothing during authentication.
func (f *frame) mayHoldSecrets() bool {
	if f.api == nil {
		return true
	}
	switch kmsg.Key(f.api.Key) {
	case kmsg.SASLAuthenticate, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.AlterUserSCRAMCredentials,
		kmsg.Envelope, kmsg.DescribeCluster: // the last carries the mirror and restore commands
		return true
	}
	return false
}

// firstSize returns how much is allocated before the bytes arrive (invariant 3).
func (b *bodyReader) firstSize() int {
	if b.size <= b.c.in.filled && b.budget == b.c.s.memory.requests {
		return b.size
	}
	return min(b.size, firstGrowth)
}

// count sets the frame's part of Server.incomplete.
func (b *bodyReader) count(n int64) {
	if n != b.counted {
		b.c.s.incomplete.Add(n - b.counted)
		b.counted = n
	}
}

// grow replaces the buffer with one of at least n bytes. For a large frame it first charges the added
// bytes, and waits for them if necessary. If waitsForSenders ends that wait, it spools the frame
// instead.
func (b *bodyReader) grow(n int) error {
	more := int64(bufferSize(n))
	if b.buf != nil {
		more -= int64(len(b.buf.b))
	}
	if b.budget != nil && !b.budget.Try(&b.claim, more) {
		asked := time.Now()
		granted := b.budget.TakeUnless(&b.claim, more, b.c.interrupted, b.waitsForSenders, spoolCheck)
		b.waited, b.due = b.waited+time.Since(asked), 0 // invariant 6
		select {
		case <-b.c.interrupted:
			return errShutdown
		default:
		}
		if !granted {
			return b.spool()
		}
	}
	bigger := getBuffer(n)
	if b.buf != nil {
		copy(bigger.b, b.buf.b)
		putBuffer(b.buf)
	}
	if b.buf = bigger; b.maySpool {
		b.count(int64(len(bigger.b)))
	}
	return nil
}

// waitsForSenders reports whether a frame that waits for memory should be spooled instead. It must be
// allowed in the spool, and have begun at least spoolAfter ago. The server's incomplete frames must also
// amount to over half of what is in use in this frame's budget. If complete requests hold that memory,
// the broker is the bottleneck, and spooling would add to its work.
func (b *bodyReader) waitsForSenders() bool {
	return b.maySpool && time.Since(b.began) >= spoolAfter && b.c.s.incomplete.Load() > b.budget.Used()/2
}

// spool releases the frame's memory and receives the rest into the spool. It then waits for memory and
// reads the frame back. If the spool is full or a write to it fails, the frame continues in memory. A
// failure to read it back is an error.
func (b *bodyReader) spool() error {
	b.maySpool = false
	stored := spooled{spool: b.c.s.spool}
	defer stored.release()
	tail := getBuffer(spoolBlock) // what follows the stored blocks; like a small frame, it is not charged
	defer putBuffer(tail)
	if b.buf != nil {
		if !stored.append(b.buf.b[:b.have-b.have%spoolBlock]) {
			return nil
		}
		copy(tail.b, b.buf.b[stored.size():b.have])
	}
	putBuffer(b.buf)
	b.buf, b.due = nil, 0
	b.claim.Release()
	b.count(0)

	for b.have < b.size {
		if b.have-stored.size() == spoolBlock && !stored.append(tail.b) {
			break
		}
		if err := b.read(tail.b[b.have-stored.size():]); err != nil {
			return err
		}
	}

	if !b.budget.Take(&b.claim, int64(bufferSize(b.have)), b.c.interrupted) {
		return errShutdown
	}
	b.buf, b.due = getBuffer(b.have), 0
	copy(b.buf.b[stored.size():b.have], tail.b)
	if err := stored.readInto(b.buf.b); err != nil {
		return fmt.Errorf("reading a spooled request: %w", err)
	}
	return nil
}

// read receives the frame's next bytes into p. It may return without any.
func (b *bodyReader) read(p []byte) error {
	in, stall := &b.c.in, b.c.s.o.Stall
	p = p[:min(len(p), b.size-b.have)]
	if in.r < in.w {
		n := copy(p, in.buf[in.r:in.w])
		in.r, b.have = in.r+n, b.have+n
		return nil
	}

	interval := stall / stallChecks
	if b.maySpool {
		interval = min(interval, spoolCheck)
	}
	if b.have >= b.due {
		b.progress, b.due = time.Now(), b.have+minProgress
		b.c.nc.SetReadDeadline(b.progress.Add(interval))
		in.stalled = true
	}

	n, err := in.receive(p)
	if b.have += n; !isTimeout(err) {
		return err
	}

	paused := time.Since(b.progress)
	keepsMemory := b.budget != nil && b.buf != nil && !b.maySpool
	switch {
	case b.c.s.stopping(), paused >= stall:
		return errStalled
	case keepsMemory && b.budget.Waiting() > 0 && paused >= stall/stallChecks:
		return errStalledHoldingMemory
	}
	b.c.nc.SetReadDeadline(time.Now().Add(interval))
	return nil
}
