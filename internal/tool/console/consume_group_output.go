package console

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"
)

// atomicWrite is PIPE_BUF of Linux. A pipe takes a write of up to that size whole, or blocks.
const atomicWrite = 4096

// shortestPause keeps the wait for an empty pipe from spinning.
const shortestPause = 20 * time.Microsecond

// A pipe is shared once another writer exceeds one of these during a wait. They leave room for the
// command's own notes, after 2>&1.
const (
	mostForeignBytes  = 1024
	mostForeignWrites = 8
)

// groupOutput is the standard output of a member. It knows how many bytes the reader has taken, and
// a rebalance need not wait for a write that is blocked: that write goes on in the background.
//
// The reading goroutine calls Write. Each write has a goroutine, which waits for that of the write
// before it, so the output keeps its order and has no hole.
type groupOutput struct {
	c   *cli.Call
	ctx context.Context // of the reading
	// isMeasured is set if the bytes in the pipe can be counted. Otherwise a written byte counts as taken.
	isMeasured bool

	// Only awaitTaken uses these.
	emptiedAt int64 // the bytes that had been sent when the pipe was last seen empty
	isShared  bool  // another program fills the pipe too

	flushed chan struct{} // closed when the last write has ended
	sent    atomic.Int64  // the bytes that Write has accepted
	written atomic.Int64  // those of them that the file or pipe has accepted
	failure atomic.Pointer[error]

	// wasRead is set once the reader has taken a byte. Another writer can lower the result of taken again.
	wasRead atomic.Bool
}

func newGroupOutput(c *cli.Call) *groupOutput {
	o := &groupOutput{c: c, ctx: c.Context, flushed: make(chan struct{})}
	_, o.isMeasured = c.UnreadOutput()
	close(o.flushed)
	return o
}

// Write implements io.Writer. It returns when the bytes are written, or when the reading is canceled.
func (o *groupOutput) Write(p []byte) (int, error) {
	data := bytes.Clone(p)
	previous, flushed := o.flushed, make(chan struct{})
	o.flushed = flushed
	o.sent.Add(int64(len(data)))

	go func() { // ends with the process at the latest
		defer close(flushed)
		<-previous
		o.writeInPieces(o.c.Out, data)
	}()

	o.flush()
	if err := o.failure.Load(); err != nil {
		return 0, *err
	}
	return len(p), nil
}

// writeInPieces keeps the count of written bytes exact while the pipe is full. A larger write would
// block when the pipe has an unknown part of it.
func (o *groupOutput) writeInPieces(w io.Writer, data []byte) {
	for len(data) > 0 && o.failure.Load() == nil {
		piece := data
		if o.isMeasured && len(piece) > atomicWrite {
			// Another writer's bytes may come between two pieces, and should not split a line.
			piece = data[:atomicWrite]
			if end := bytes.LastIndexByte(piece, '\n'); end >= 0 {
				piece = piece[:end+1]
			}
		}

		n, err := w.Write(piece)
		o.written.Add(int64(n))
		data = data[n:]
		if err != nil {
			o.failure.Store(&err)
		}
	}
}

// flush waits until all bytes are written, or the reading is canceled.
func (o *groupOutput) flush() {
	select {
	case <-o.flushed:
	case <-o.ctx.Done():
	}
}

// awaitTaken waits until the reader has taken all bytes. It stops waiting for good once the pipe has
// shown another writer, since it may then never be empty. It fails only if the reading is canceled.
func (o *groupOutput) awaitTaken() error {
	previous, foreignWrites := o.emptiedAt, 0
	for start := time.Now(); !o.isShared && o.ctx.Err() == nil; {
		taken, sent := o.taken(), o.sent.Load()
		if max(taken, 0) >= sent {
			o.emptiedAt = sent
			break
		}

		// Our own writes have ended, so only another writer's can lower the count.
		if taken < previous {
			foreignWrites++
		}
		previous = taken
		o.isShared = foreignWrites > mostForeignWrites || taken < o.emptiedAt-mostForeignBytes

		// No event tells that a pipe is empty. A pause that is a fraction of the wait so far
		// leaves a quick reader hardly idle, and costs few wakeups for a slow one.
		pause := min(max(time.Since(start)/16, shortestPause), observeInterval)
		pacing.Sleep(o.ctx, pause)
	}
	return o.ctx.Err()
}

// isFlushed reports whether all writes have ended. No reading may be running.
func (o *groupOutput) isFlushed() bool { return isClosed(o.flushed) }

// taken returns a lower bound of the bytes that the reader has taken. It is negative if the pipe
// still has bytes that another writer put there before ours.
func (o *groupOutput) taken() int64 {
	// In this order, a write between the two steps only lowers the result.
	written := o.written.Load()
	unread, _ := o.c.UnreadOutput()
	if written > int64(unread) {
		o.wasRead.Store(true)
	}
	return written - int64(unread)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
