package zookeeper

import (
	"context"
	"errors"
)

// Barrier returns once this session's reads reflect every write that the
// ensemble committed before the call. It retries after a connection loss.
func (c *Client) Barrier(ctx context.Context) error {
	return c.Retry(ctx, func() error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return c.GoBarrier()(ctx)
	})
}

// GoBarrier starts a barrier, so that reads can be pipelined behind it. They are
// current if wait returns nil.
//
// A sync is not enough: an ensemble's leader serves it locally, even if it has been
// deposed or has yet to apply a commit. A multi goes through the quorum, although
// one that only checks changes no znode and fires no watch.
func (c *Client) GoBarrier() (wait func(context.Context) error) {
	op := MultiOp(CheckOp("/", AnyVersion))
	if c.options.Standalone {
		op = SyncOp("/")
	}
	call := c.Go(op)
	return func(ctx context.Context) error {
		_, err := call.Wait(ctx)
		if failed := (*MultiError)(nil); errors.As(err, &failed) && IsNodeError(err) {
			return nil // the root is unreadable or missing; a failed multi is committed too
		}
		return err
	}
}
