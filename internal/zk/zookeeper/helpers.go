package zookeeper

import (
	"context"
	"errors"

	"barnabas/internal/zk/jute"
)

// Retry calls f again on the next connection while it fails with
// jute.ErrConnectionLoss. A failed attempt may have executed a write, which f must
// treat as success. Retry returns any other error of f, or that of ctx or
// WaitConnected.
func (c *Client) Retry(ctx context.Context, f func() error) error {
	for {
		err := f()
		if !errors.Is(err, jute.ErrConnectionLoss) {
			return err
		}
		if err := c.WaitConnected(ctx); err != nil {
			return err
		}
	}
}

// CreateRecursive is Create that first creates missing ancestors, as persistent nodes
// with null data. As with Create, a connection loss is an error.
func (c *Client) CreateRecursive(ctx context.Context, path string, data []byte, mode CreateMode, acl ...jute.ACL) (string, jute.Stat, error) {
	made, stat, err := c.Create(ctx, path, data, mode, acl...)
	if !errors.Is(err, jute.ErrNoNode) {
		return made, stat, err
	}
	above := withParents([]string{parent(path)})
	ops := make([]Op, len(above))
	for i, p := range above {
		ops[i] = CreateOp(p, nil, Persistent)
	}
	if err := ctx.Err(); err != nil {
		return "", jute.Stat{}, err
	}
	for i, call := range c.GoAll(ops) {
		// An ancestor that exists may be one that this session could not create.
		if _, err := call.Wait(ctx); err != nil && !errors.Is(err, jute.ErrNodeExists) && !c.deniedButExists(ctx, above[i], err) {
			return "", jute.Stat{}, err
		}
	}
	return c.Create(ctx, path, data, mode, acl...)
}

func (c *Client) deniedButExists(ctx context.Context, path string, createErr error) bool {
	if !errors.Is(createErr, jute.ErrNoAuth) {
		return false
	}
	_, exists, _ := c.Exists(ctx, path)
	return exists
}

// EnsurePaths creates the missing nodes and ancestors in the given order, as
// persistent nodes with null data. It takes two round trips, writes nothing if all
// exist, and retries after a connection loss.
func (c *Client) EnsurePaths(ctx context.Context, paths ...string) error {
	all := withParents(paths)
	return c.Retry(ctx, func() error {
		if err := ctx.Err(); err != nil {
			return err
		}
		ops := make([]Op, len(all))
		for i, path := range all {
			ops[i] = ExistsOp(path, false)
		}
		var missing []Op
		for i, call := range c.GoAll(ops) {
			switch _, err := call.Wait(ctx); {
			case errors.Is(err, jute.ErrNoNode):
				missing = append(missing, CreateOp(all[i], nil, Persistent))
			case err != nil:
				return err
			}
		}
		for _, call := range c.GoAll(missing) {
			if _, err := call.Wait(ctx); err != nil && !errors.Is(err, jute.ErrNodeExists) {
				return err
			}
		}
		return nil
	})
}

// Read is one result of GetMany or ChildrenMany.
type Read struct {
	Data     []byte
	Children []string
	Stat     jute.Stat
	Err      error // see IsNodeError
}

// IsNodeError reports whether a read failed because the node is missing or unreadable.
// Other errors concern the server, session or connection, and say nothing about the
// node.
func IsNodeError(err error) bool {
	return errors.Is(err, jute.ErrNoNode) || errors.Is(err, jute.ErrNoAuth) || errors.Is(err, jute.ErrBadArguments)
}

// GetMany reads the data of all paths, pipelined and in order. If watch is set, it
// watches each node that exists. It resumes after a connection loss, and returns an
// error only if it cannot complete.
func (c *Client) GetMany(ctx context.Context, paths []string, watch bool) ([]Read, error) {
	return c.readMany(ctx, paths, func(path string) Op { return GetOp(path, watch) })
}

// ChildrenMany is GetMany for the names of children.
func (c *Client) ChildrenMany(ctx context.Context, paths []string, watch bool) ([]Read, error) {
	return c.readMany(ctx, paths, func(path string) Op { return ChildrenOp(path, watch) })
}

func (c *Client) readMany(ctx context.Context, paths []string, op func(string) Op) ([]Read, error) {
	reads := make([]Read, len(paths))
	done := 0
	err := c.Retry(ctx, func() error {
		if err := ctx.Err(); err != nil {
			return err
		}
		calls := make([]*Call, len(paths)-done)
		for i, path := range paths[done:] {
			calls[i] = c.Go(op(path))
		}
		for _, call := range calls {
			r, err := call.Wait(ctx)
			if err != nil && !IsNodeError(err) {
				return err
			}
			reads[done] = Read{r.Data, r.Children, r.Stat, err}
			done++
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return reads, nil
}
