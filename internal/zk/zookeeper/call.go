package zookeeper

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/zk/jute"
)

// Limits at which Go blocks (invariant 8).
const (
	maxUnsent  = 4 << 20
	maxPending = 16384
)

var (
	// ErrClosed is returned for calls on a closed client and calls that Close interrupted.
	ErrClosed = errors.New("zookeeper: client closed")
	// ErrRequestTooLarge is returned for a request that exceeds Options.MaxRequest, on
	// which a server would drop the connection.
	ErrRequestTooLarge = errors.New("zookeeper: request exceeds jute.maxbuffer; raise -Djute.maxbuffer on the servers and in KAFKA_OPTS")
)

// Call is an operation in flight.
type Call struct {
	code      jute.Op
	xid       int32
	watch     bool
	watchMode jute.WatchMode // of an AddWatchOp
	watchType jute.WatchType // of a RemoveWatchesOp
	raw       bool
	chroot    bool     // an internal call that sets up the chroot
	path      string   // server path, for the watch or the chroot
	paths     []string // of a multi's ops, for its error
	done      chan struct{}
	queued    time.Time
	result    Result
	err       error

	response jute.Record // of a RawOp
}

// Done returns a channel that is closed when the call completes.
func (call *Call) Done() <-chan struct{} { return call.done }

// Wait returns the result. If ctx ends first, it returns its error and the operation
// stays in flight.
func (call *Call) Wait(ctx context.Context) (*Result, error) {
	select {
	case <-call.done:
		return &call.result, call.err
	default:
	}
	select {
	case <-call.done:
		return &call.result, call.err
	case <-ctx.Done():
		return &Result{}, ctx.Err()
	}
}

func (call *Call) finish(err error) {
	call.err = err
	close(call.done)
}

// Go queues op and returns without waiting, except as in invariant 8. The calls of one
// goroutine are sent in order.
func (c *Client) Go(op Op) *Call {
	call := newCall(&op)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waitForCapacityLocked()
	c.queueLocked(call, &op)
	return call
}

// GoAll is Go for ops that must be sent consecutively on one connection. It never
// splits them, so they may exceed the limit on unsent bytes.
func (c *Client) GoAll(ops []Op) []*Call {
	calls := make([]*Call, len(ops))
	if len(ops) == 0 {
		return calls
	}
	for i := range ops {
		calls[i] = newCall(&ops[i])
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waitForCapacityLocked()
	for i, call := range calls {
		c.queueLocked(call, &ops[i])
	}
	return calls
}

func newCall(op *Op) *Call {
	call := &Call{code: op.code, watch: op.watch, watchMode: op.watchMode, watchType: op.watchType, raw: op.raw, response: op.response, done: make(chan struct{})}
	if op.code == jute.OpMulti {
		call.paths = make([]string, len(op.ops))
		for i := range op.ops {
			call.paths[i] = op.ops[i].path
		}
	}
	return call
}

func (c *Client) waitForCapacityLocked() {
	for c.mu.state == connected && !c.mu.closing && (len(c.mu.out) >= maxUnsent || c.mu.pending.len() >= maxPending) {
		c.mu.waiting++
		c.capacity.Wait()
		c.mu.waiting--
	}
}

// queueLocked appends the encoded request to the writer's buffer.
func (c *Client) queueLocked(call *Call, op *Op) {
	if err := c.unavailableLocked(); err != nil {
		call.finish(err)
		return
	}
	e := jute.Encoder{B: c.mu.out}
	before := len(e.B)
	start := e.BeginFrame()
	xid := c.nextXidLocked()
	(&jute.RequestHeader{Xid: xid, Op: op.code}).Encode(&e)
	path, err := c.encode(&e, op)
	if err == nil && len(e.B)-start > c.options.MaxRequest {
		err = ErrRequestTooLarge
	}
	if err != nil {
		c.mu.out = e.B[:before]
		call.finish(err)
		return
	}
	e.EndFrame(start)
	c.mu.out = e.B
	if call.watch || call.code == jute.OpAddWatch || call.code == jute.OpRemoveWatches {
		call.path = path
	}
	call.xid, call.queued = xid, time.Now()
	c.mu.pending.push(call)
	c.wakeWriterLocked()
}

// unavailableLocked returns the reason why calls are currently rejected, or nil.
func (c *Client) unavailableLocked() error {
	switch {
	case c.mu.closing:
		return ErrClosed
	case c.mu.state == connected:
		return nil
	case c.mu.state == expired, c.mu.state == authFailed:
		return c.mu.endErr
	}
	return jute.ErrConnectionLoss
}

func (c *Client) nextXidLocked() int32 {
	c.mu.xid++
	if c.mu.xid <= 0 {
		c.mu.xid = 1 // negative xids are reserved
	}
	return c.mu.xid
}

// failAllLocked fails all pending calls, in order.
func (c *Client) failAllLocked(err error) {
	for call := c.mu.pending.pop(); call != nil; call = c.mu.pending.pop() {
		call.finish(err)
	}
	c.mu.out = c.mu.out[:0]
	c.capacity.Broadcast()
}

// callQueue is a FIFO.
type callQueue struct {
	calls []*Call
	head  int
}

func (q *callQueue) len() int { return len(q.calls) - q.head }

func (q *callQueue) push(call *Call) {
	if q.head > 64 && q.head*2 > len(q.calls) {
		n := copy(q.calls, q.calls[q.head:])
		clear(q.calls[n:])
		q.calls, q.head = q.calls[:n], 0
	}
	q.calls = append(q.calls, call)
}

func (q *callQueue) first() *Call {
	if q.len() == 0 {
		return nil
	}
	return q.calls[q.head]
}

func (q *callQueue) pop() *Call {
	if q.len() == 0 {
		return nil
	}
	call := q.calls[q.head]
	q.calls[q.head] = nil
	if q.head++; q.head == len(q.calls) {
		q.calls, q.head = q.calls[:0], 0
	}
	return call
}
