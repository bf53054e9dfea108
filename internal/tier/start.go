package tier

import (
	"context"
	"errors"

	"barnabas/internal/replica"
	"barnabas/internal/tier/catalog"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// The log start offset rises in the catalog first, where followers look for it. If the store serves reads
// but denies writes, nothing is uploaded either, and only deletion can free the disks. The leader then
// records the offset in ZooKeeper. Every replica applies it to the catalog that it reads, and the next
// catalog that is written has it.

// unwrittenError means that the store did not accept a catalog, although this leader has read the
// current one, has found that it agrees with the log, and is not fenced.
type unwrittenError struct{ error }

func (e unwrittenError) Unwrap() error { return e.error }

func isUnwritten(err error) bool { return errors.As(err, new(unwrittenError)) }

// deleteBelow raises the log start offset on request. An offset that leaves no record that is only
// remote also replaces a missing or corrupt catalog.
func (l *Log) deleteBelow(ctx context.Context, v *replica.View, offset int64) error {
	err := l.exclusive(ctx, func(ctx context.Context) error {
		return l.refreshHeld(ctx, v, offset >= l.local.StartOffset())
	})
	switch s := l.state.Load(); {
	case err != nil && !isUnwritten(err):
		return err
	case s.view.LeaderEpoch != v.LeaderEpoch:
		return errChanging
	case offset > s.Start:
		return l.raiseStart(ctx, s, offset)
	}
	return nil
}

// raiseStart raises the log start offset. s is from a refresh that succeeded or ended in an unwrittenError.
func (l *Log) raiseStart(ctx context.Context, s *state, offset int64) error {
	var err error
	if s.owned {
		err = l.update(ctx, s, func(c catalog.Catalog) catalog.Catalog { return c.RaiseStart(offset) })
	}
	if !s.owned || isUnwritten(err) {
		err = l.exclusive(ctx, func(ctx context.Context) error { return l.recordStart(ctx, s, offset) })
	}
	if err != nil {
		return err
	}
	return l.p.RaiseLocalStart(s.view, offset)
}

// recordStart writes only while ZooKeeper has the leader epoch of s, so every later leader reads the
// offset. The caller holds writing.
func (l *Log) recordStart(ctx context.Context, s *state, offset int64) error {
	epoch := s.view.LeaderEpoch
	for {
		r, err := l.confirm(ctx, epoch)
		if err != nil {
			return err
		}

		next := *l.state.Load()
		if !s.continues(&next) || r.Generation != s.topic.Generation || l.truncations.Load() != s.truncations {
			return errChanging
		}
		if offset <= next.Start { // a concurrent call went further
			return nil
		}

		if r.Starts == nil {
			r.Starts = map[int32]znode.TieredStart{}
		}
		r.Starts[l.p.Index] = znode.TieredStart{Offset: offset, LeaderEpoch: epoch}
		_, err = l.m.o.ZooKeeper.Multi(ctx, zookeeper.CheckOp(znode.StatePath(l.p.Topic, l.p.Index), r.stateVersion),
			zookeeper.SetOp(r.path, r.Encode(), r.version))
		if errors.Is(err, jute.ErrBadVersion) {
			continue
		}

		if err == nil {
			next.topic = r
			l.publish(next.withRecordedStart(l.p.Index))
		}
		return err
	}
}

// withRecordedStart applies the offset of recordStart. A later leader's catalog has it already,
// unless that leader's log had gone back.
func (s state) withRecordedStart(partition int32) state {
	recorded := s.topic.Starts[partition]
	if recorded.Offset <= s.Start || recorded.LeaderEpoch < s.LeaderEpoch {
		return s
	}
	s.Catalog = s.RaiseStart(recorded.Offset)
	s.LeaderEpoch = recorded.LeaderEpoch // or that leader's records below the offset would seem to diverge
	s.owned = false
	return s
}
