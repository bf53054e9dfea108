package cli

import (
	"context"
	"io"
	"time"

	"barnabas/internal/sys/pacing"
)

// ShutdownTimeout is how long a command that is ending waits for a broker that does not respond.
const ShutdownTimeout = 5 * time.Second

// signalDelay is how long after the end of a pipe the signal that caused it may arrive.
const signalDelay = 250 * time.Millisecond

// ConfirmEndOfInput returns an error if standard input has ended because of a signal. Ctrl-C
// reaches every process of a pipeline, and the writer may exit before this process sees it.
func (c *Call) ConfirmEndOfInput() error {
	if c.Piped {
		pacing.Sleep(c.Context, signalDelay)
	}
	return c.Context.Err()
}

// Interruptible returns a reader whose Read returns when ctx ends. If in is such a reader
// already, ctx must be derived from its context.
func Interruptible(ctx context.Context, in io.Reader) io.Reader {
	if outer, ok := in.(*interruptible); ok {
		in = outer.in
	}
	return &interruptible{ctx: ctx, in: in}
}

type interruptible struct {
	ctx    context.Context
	in     io.Reader
	buffer [64 << 10]byte // an interrupted read keeps it, and no other read follows
}

// Read implements io.Reader.
func (r *interruptible) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	var n int
	done := make(chan error, 1)
	go func() { // ends with the process at the latest
		var err error
		n, err = r.in.Read(r.buffer[:min(len(p), len(r.buffer))])
		done <- err
	}()
	select {
	case err := <-done:
		return copy(p, r.buffer[:n]), err
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	}
}

// EndWithReader is for a command whose only work is to print records. The command is then canceled as soon
// as the reader of its output exits. Kafka's scripts notice that only at their next write.
func (c *Call) EndWithReader() {
	if out, ok := c.RawOut().(interface{ WatchReader() }); ok && !c.Script {
		out.WatchReader()
	}
}

// Draining returns the context for writes that are in flight when stop ends. It outlives stop until the
// count of acknowledged writes has stood still for ShutdownTimeout. Kafka's scripts wait without that limit.
func (c *Call) Draining(stop context.Context, acknowledged func() int64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	if c.Script {
		return ctx, cancel
	}
	unregister := context.AfterFunc(stop, func() {
		defer cancel()
		for {
			before := acknowledged()
			if !pacing.Sleep(ctx, ShutdownTimeout) || acknowledged() == before {
				return
			}
		}
	})
	return ctx, func() {
		unregister()
		cancel()
	}
}
