package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"barnabas/internal/mirror/state"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// maxTransaction bounds the bytes of a write, well below jute.maxbuffer.
const maxTransaction = 768 << 10

// store keeps the state in ZooKeeper, and a copy of it.
type store struct {
	zk      *zookeeper.Client
	changed func()
	turn    semaphore.Semaphore // serializes loads and updates
	current atomic.Pointer[state.Tree]
}

// load reads the state if it has changed, and renews the watch.
func (s *store) load(ctx context.Context) error {
	return s.turn.Do(ctx, func() error { return s.loadLocked(ctx) })
}

// loadLocked is load for a caller that holds turn. The state takes several reads, so it publishes one only if
// znode.Mirror has not changed meanwhile. A malformed state is read again even without a change.
func (s *store) loadLocked(ctx context.Context) error {
	return s.zk.Retry(ctx, func() error {
		for next := s.current.Load(); ; { // until nothing has changed during the read
			stat, _, err := s.zk.ExistsW(ctx, znode.Mirror)
			if err != nil {
				return err
			}
			retry := next.Malformed != nil && next == s.current.Load() // a repair does not set znode.Mirror
			if stat.Mzxid == next.Zxid && !retry {
				if s.current.Swap(next) != next && next.Malformed == nil {
					s.changed()
				}
				return nil
			}
			if next, err = s.read(ctx, stat); err != nil {
				return err
			}
		}
	})
}

func (s *store) read(ctx context.Context, root jute.Stat) (*state.Tree, error) {
	next := state.NewTree()
	next.Zxid, next.Version = root.Mzxid, root.Version
	data, _, err := s.zk.Get(ctx, znode.Mirror)
	if err != nil && !zookeeper.IsNodeError(err) {
		return nil, err
	}
	_ = json.Unmarshal(data, &next.Root) // the zero value is safe
	if err := readChildren(ctx, s.zk, znode.MirrorLinks, next.Links, &next.Malformed); err != nil {
		return nil, err
	}
	return next, readChildren(ctx, s.zk, znode.MirrorTopics, next.Topics, &next.Malformed)
}

// readChildren decodes the children of a znode. A malformed one gets the zero value.
func readChildren[T any](ctx context.Context, zk *zookeeper.Client, dir string, into map[string]T, bad *error) error {
	names, _, err := zk.Children(ctx, dir)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = dir + "/" + name
	}
	reads, err := zk.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}
	for i, read := range reads {
		var node, zero T
		if read.Err != nil || json.Unmarshal(read.Data, &node) != nil {
			node, *bad = zero, fmt.Errorf("znode %s is unreadable or malformed; repair or delete it", paths[i])
		}
		into[names[i]] = node
	}
	return nil
}

// update stores what change does to the root and the two maps of a copy of the state. change is called again
// after a conflict or a lost response, so it must be idempotent. A large update takes several transactions, and
// writes the links after the topics.
func (s *store) update(ctx context.Context, change func(*state.Tree) error) error {
	return s.turn.Do(ctx, func() error {
		for {
			old := s.current.Load()
			if old.Malformed != nil {
				return old.Malformed
			}
			next := *old
			next.Links, next.Topics = maps.Clone(old.Links), maps.Clone(old.Topics)
			if err := change(&next); err != nil {
				return err
			}
			writes := slices.Concat(diff(znode.MirrorTopics, old.Topics, next.Topics),
				diff(znode.MirrorLinks, old.Links, next.Links))
			if len(writes) == 0 && next.Root == old.Root {
				return nil
			}
			err := s.write(ctx, &next, writes)
			if err := s.loadLocked(ctx); err != nil {
				return err
			}
			if !isConflict(err) {
				return err
			}
		}
	})
}

func isConflict(err error) bool {
	return errors.Is(err, jute.ErrBadVersion) || errors.Is(err, jute.ErrConnectionLoss)
}

// writeOverhead is the bytes of a write besides its data: the path and the ACL.
const writeOverhead = 512

type write struct {
	op   zookeeper.Op
	name string // of the link or topic
	size int
}

// diff returns the writes that turn the children of the znode dir from old into next. They check no versions,
// because store.write makes each transaction conditional on znode.Mirror.
func diff[T any](dir string, old, next map[string]T) (writes []write) {
	for name, node := range next {
		before, existed := old[name]
		if existed && reflect.DeepEqual(before, node) {
			continue
		}
		data, _ := json.Marshal(node) // cannot fail for these types
		op := zookeeper.CreateOp(dir+"/"+name, data, zookeeper.Persistent)
		if existed {
			op = zookeeper.SetOp(dir+"/"+name, data, zookeeper.AnyVersion)
		}
		writes = append(writes, write{op, name, writeOverhead + len(data)})
	}
	for name := range old {
		if _, kept := next[name]; !kept {
			writes = append(writes, write{zookeeper.DeleteOp(dir+"/"+name, zookeeper.AnyVersion), name, writeOverhead})
		}
	}
	return writes
}

// write applies writes in order, in transactions of at most maxTransaction bytes of them. Each also sets
// znode.Mirror at the expected version, which detects another writer and fires the brokers' watches. A failure
// leaves the earlier transactions in place.
func (s *store) write(ctx context.Context, next *state.Tree, writes []write) error {
	for _, w := range writes {
		if w.size > maxTransaction {
			return fmt.Errorf("the state of the link or topic %s would exceed the %d bytes of its znode", w.name, maxTransaction)
		}
	}

	if next.Version == 0 {
		if err := s.zk.EnsurePaths(ctx, znode.MirrorTopics, znode.MirrorLinks); err != nil {
			return err
		}
	}
	root, _ := json.Marshal(next.Root) // cannot fail for this type
	for version := next.Version; ; version++ {
		ops := []zookeeper.Op{zookeeper.SetOp(znode.Mirror, root, version)}
		for size := 0; len(writes) > 0 && size+writes[0].size <= maxTransaction; writes = writes[1:] {
			ops, size = append(ops, writes[0].op), size+writes[0].size
		}
		if _, err := s.zk.Multi(ctx, ops...); err != nil || len(writes) == 0 {
			return err
		}
	}
}
