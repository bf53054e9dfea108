package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
)

// ErrNotYet means that [Pipeline.Receive] stopped waiting. The pipeline remains usable.
var ErrNotYet = errors.New("no response yet")

// errPipelineBroken means that the Conn no longer has the pipeline's socket.
var errPipelineBroken = errors.New("connection was closed with requests in flight")

// Pipeline keeps several requests of one API in flight on a Conn's current socket. One
// goroutine owns both. Using the Conn while requests are in flight closes that socket.
type Pipeline struct {
	c        *Conn
	nc       net.Conn
	header   wire.Header
	progress time.Time // of the last response, or when the first request was sent
	consumed int       // bytes of c.in

	// A separate goroutine writes: the broker may not read until its response is read.
	writer sync.WaitGroup
	mu     struct {
		sync.Mutex
		unsent, spare []byte
		writing       bool
	}
}

// Pipeline starts a pipeline on the socket of the last response. It returns nil if that
// is closed or due to be replaced. The caller must Close it.
func (c *Conn) Pipeline(key, version int16) *Pipeline {
	first, ok := wire.FirstFlexible(key)
	p := &Pipeline{c: c, nc: c.nc, header: wire.Header{Key: key, Version: version, Flexible: ok && version >= first}}
	if c.nc == nil || p.Expiring() || c.nc.SetWriteDeadline(time.Time{}) != nil {
		return nil
	}
	c.in = c.in[:0]
	return p
}

// Expiring reports whether the pipeline must end so that its SASL session is renewed.
func (p *Pipeline) Expiring() bool {
	l, ok := p.nc.(expiringConn)
	return ok && time.Now().After(l.renew)
}

// Send queues a request without blocking. Receive reports a failure to write it.
func (p *Pipeline) Send(appendBody func([]byte) []byte) {
	if p.c.unanswered == 0 {
		p.progress = time.Now()
	}
	p.c.unanswered++
	if err := p.c.encode(p.header, appendBody); err != nil {
		p.nc.Close()
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.unsent = append(p.mu.unsent, p.c.out...)
	if !p.mu.writing {
		p.mu.writing = true
		p.writer.Go(p.write)
	}
}

func (p *Pipeline) write() {
	for {
		p.mu.Lock()
		out := p.mu.unsent
		if p.mu.writing = len(out) > 0; !p.mu.writing {
			p.mu.Unlock()
			return
		}
		p.mu.unsent, p.mu.spare = p.mu.spare[:0], out
		p.mu.Unlock()
		if _, err := p.nc.Write(out); err != nil {
			p.nc.Close()
			return
		}
	}
}

// Receive returns the body of the next response, which is valid until the next call. It
// returns ErrNotYet at the given time or when ctx ends. After any other error the
// pipeline can only be closed.
func (p *Pipeline) Receive(ctx context.Context, until time.Time) ([]byte, error) {
	c := p.c
	if c.nc != p.nc {
		return nil, errPipelineBroken
	}
	frame, err := p.buffered()
	if frame == nil && err == nil {
		frame, err = p.await(ctx, until)
	}
	if err != nil {
		if !errors.Is(err, ErrNotYet) {
			c.reportFailure()
		}
		return nil, err
	}
	p.progress = time.Now()
	body, err := responseBody(frame, p.header, c.lastID-c.unanswered+1)
	if err == nil {
		c.unanswered--
	}
	return body, err
}

// await reads until a response is complete.
func (p *Pipeline) await(ctx context.Context, until time.Time) ([]byte, error) {
	timeout := p.progress.Add(p.c.o.Timeout)
	if until.After(timeout) {
		until = timeout
	}
	if err := p.nc.SetReadDeadline(until); err != nil {
		return nil, err
	}

	// A cancellation interrupts the read with a past deadline and leaves the socket open, because a Pipeline
	// survives it.
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		_ = p.nc.SetReadDeadline(time.Unix(1, 0))
	})
	defer func() {
		if !stop() {
			<-interrupted // or it could override the next deadline
		}
	}()

	for {
		readErr := p.fill()
		if frame, err := p.buffered(); frame != nil || err != nil {
			return frame, err
		}
		if errors.Is(readErr, os.ErrDeadlineExceeded) && time.Now().Before(timeout) {
			return nil, ErrNotYet
		}
		if readErr != nil {
			return nil, readErr
		}
	}
}

// buffered takes a complete response from the buffer, if it holds one.
func (p *Pipeline) buffered() ([]byte, error) {
	in := p.c.in[p.consumed:]
	if len(in) < 4 {
		return nil, nil
	}
	size, err := p.c.frameSize(in)
	if err != nil || len(in) < size {
		return nil, err
	}
	p.consumed += size
	return in[4:size], nil
}

// fill reads once. The buffer grows only when a single response has filled it.
func (p *Pipeline) fill() error {
	c := p.c
	if p.consumed > 0 {
		c.in = c.in[:copy(c.in, c.in[p.consumed:])]
		p.consumed = 0
	}
	if len(c.in) == cap(c.in) {
		size := 4096
		if len(c.in) >= 4 {
			size = min(2*len(c.in), 4+int(binary.BigEndian.Uint32(c.in)))
		}
		c.in = append(make([]byte, 0, size), c.in...)
	}
	n, err := p.nc.Read(c.in[len(c.in):cap(c.in)])
	c.in = c.in[:len(c.in)+n]
	if err == io.EOF {
		return fmt.Errorf("%w with %d requests in flight", err, c.unanswered)
	}
	return err
}

// Close ends the pipeline. It keeps the socket if every request has its response.
func (p *Pipeline) Close() {
	if c := p.c; c.nc == p.nc && (c.unanswered > 0 || len(c.in) > p.consumed) {
		c.drop()
	}
	p.writer.Wait()
}
