package dynconfig

import (
	"context"
	"errors"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// Store is ZooKeeper for request handlers. Every call is retried after a connection
// loss. A read follows a sync and not a barrier, so that clients' reads cause no
// quorum writes. Use it only for a response or a conditional write (invariant 1).
type Store struct{ zk *zookeeper.Client }

// NewStore returns a Store on a session.
func NewStore(zk *zookeeper.Client) Store { return Store{zk} }

// Connected reports whether the session has a connection to a server.
func (s Store) Connected() bool { return s.zk.Connected() }

// Barrier makes the reads that follow it current, at the cost of a write through the quorum.
func (s Store) Barrier(ctx context.Context) error { return s.zk.Barrier(ctx) }

// read pipelines a sync and a lookup, unless ctx has its outcome. The server runs a session's
// requests in order.
func (s Store) read(ctx context.Context, l Lookup) (*zookeeper.Result, error) {
	known := preloadedIn(ctx)
	if o, found := known.find(l); found && ctx.Err() == nil {
		return o.result, o.err
	}

	result := &zookeeper.Result{}
	err := s.zk.Retry(ctx, func() (err error) {
		if err := ctx.Err(); err != nil {
			return err
		}
		calls := s.zk.GoAll([]zookeeper.Op{zookeeper.SyncOp("/"), l.toOp()})
		if _, err = calls[0].Wait(ctx); err == nil {
			result, err = calls[1].Wait(ctx)
		}
		return err
	})
	known.keep(l, result, err)
	return result, err
}

// Get reads a znode.
func (s Store) Get(ctx context.Context, path string) ([]byte, jute.Stat, error) {
	r, err := s.read(ctx, DataOf(path))
	return r.Data, r.Stat, err
}

// Exists reports whether a znode exists.
func (s Store) Exists(ctx context.Context, path string) (jute.Stat, bool, error) {
	r, err := s.read(ctx, ExistenceOf(path))
	if errors.Is(err, jute.ErrNoNode) {
		return jute.Stat{}, false, nil
	}
	return r.Stat, err == nil, err
}

// Children lists a znode's children, in no order.
func (s Store) Children(ctx context.Context, path string) ([]string, error) {
	r, err := s.read(ctx, childrenOf(path))
	return r.Children, err
}

// Set replaces the data of a znode that has this version.
func (s Store) Set(ctx context.Context, path string, data []byte, version int32) (stat jute.Stat, err error) {
	err = s.zk.Retry(ctx, func() error {
		stat, err = s.zk.Set(ctx, path, data, version)
		return err
	})
	return stat, err
}

// Delete deletes a znode that has this version.
func (s Store) Delete(ctx context.Context, path string, version int32) error {
	again := false
	return s.zk.Retry(ctx, func() error {
		err := s.zk.Delete(ctx, path, version)
		if again && errors.Is(err, jute.ErrNoNode) {
			return nil // an attempt whose response was lost deleted it
		}
		again = true
		return err
	})
}

// CreateRecursive creates a persistent znode and its missing parents.
func (s Store) CreateRecursive(ctx context.Context, path string, data []byte) error {
	return s.zk.Retry(ctx, func() error {
		_, _, err := s.zk.CreateRecursive(ctx, path, data, zookeeper.Persistent)
		return err
	})
}
