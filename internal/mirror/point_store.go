package mirror

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// A recovery point has a znode of its own, as gzipped JSON. It changes every few seconds, so it is
// no part of the state, which all brokers would read again each time.

// pointInterval is how often supervise reloads the points while there are unfinished topics.
const pointInterval = 5 * time.Second

// pointPath returns the znode of a link's recovery point. It hashes the link's id, because a client has
// chosen that.
func pointPath(linkID string) string {
	sum := sha256.Sum256([]byte(linkID))
	return fmt.Sprintf("%s/%x", znode.MirrorPoints, sum[:16])
}

// point returns a link's point as this broker last read it, or nil.
func (v *view) point(linkID string) *plan.RecoveryPoint {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.points[linkID]
}

// loadPoint reads a link's point if it has changed. It returns nil if there is none.
func (v *view) loadPoint(ctx context.Context, linkID string) (*plan.RecoveryPoint, error) {
	stat, exists, err := v.store.zk.Exists(ctx, pointPath(linkID))
	if err != nil || !exists {
		return nil, err
	}
	if known := v.point(linkID); known != nil && known.Zxid >= stat.Mzxid {
		return known, nil
	}
	data, stat, err := v.store.zk.Get(ctx, pointPath(linkID))
	if err != nil {
		return nil, err
	}
	point, err := plan.DecodePoint(data)
	if err != nil {
		return nil, fmt.Errorf("znode %s is malformed; delete it: %w", pointPath(linkID), err)
	}
	point.Zxid = stat.Mzxid
	v.mu.Lock()
	defer v.mu.Unlock()
	if known := v.mu.points[linkID]; known == nil || known.Zxid < point.Zxid {
		v.mu.points[linkID] = point
	}
	return point, nil
}

// savePoint stores a link's recovery point. It fails with a conflict if the state has changed since basis, so
// a sync cannot replace the point after a failover has marked topics to go back to it.
func (m *Manager) savePoint(ctx context.Context, basis *state.Tree, linkID string, point *plan.RecoveryPoint) error {
	data, err := point.Encode(maxTransaction)
	if err != nil {
		return err
	}
	zk := m.store.zk
	unchanged := zookeeper.CheckOp(znode.Mirror, basis.Version)
	_, err = zk.Multi(ctx, unchanged, zookeeper.SetOp(pointPath(linkID), data, zookeeper.AnyVersion))
	if errors.Is(err, jute.ErrNoNode) {
		if err := zk.EnsurePaths(ctx, znode.MirrorPoints); err != nil {
			return err
		}
		_, err = zk.Multi(ctx, unchanged, zookeeper.CreateOp(pointPath(linkID), data, zookeeper.Persistent))
	}
	if err == nil {
		_, err = m.loadPoint(ctx, linkID)
	}
	return err
}

// refreshPoints reloads the recovery points that are still needed, so that CleanupLimit advances, and drops
// the others from memory. It ignores errors, because an old point only keeps compaction further behind.
func (v *view) refreshPoints(current *state.Tree) {
	ctx, cancel := context.WithTimeout(v.ctx, peerTimeout)
	defer cancel()
	needed := current.LinksWithPoints()
	for id := range needed {
		_, _ = v.loadPoint(ctx, id)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.mu.points, func(id string, _ *plan.RecoveryPoint) bool { return !needed[id] })
}

// forgetPoints deletes the znodes of the recovery points that neither an unfinished consistent link nor a
// topic that is going back needs. A deletion fails if the state has changed since current.
func (m *Manager) forgetPoints(ctx context.Context, current *state.Tree) error {
	names, _, err := m.store.zk.Children(ctx, znode.MirrorPoints)
	if errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	needed := map[string]bool{}
	for id := range current.LinksWithPoints() {
		needed[path.Base(pointPath(id))] = true
	}
	for _, name := range names {
		if err == nil && !needed[name] {
			_, err = m.store.zk.Multi(ctx, zookeeper.CheckOp(znode.Mirror, current.Version),
				zookeeper.DeleteOp(znode.MirrorPoints+"/"+name, zookeeper.AnyVersion))
		}
	}
	return err
}

// CleanupLimit returns the offset from which a log must be neither compacted nor tiered, because a
// failover may set those records aside. It is for every replica, and does no I/O.
func (a *Agent) CleanupLimit(log *storage.Log) int64 {
	current := a.state()
	tp := log.Partition()
	t, mirrored := current.Topics[tp.Topic]
	if !mirrored || t.State == Finished || t.ID != state.TopicID(log.TopicID()) {
		return math.MaxInt64
	}
	link := current.Links[t.Link]
	mayGoBack := t.Rewind || (link.ID == t.LinkID && link.FollowsCuts())
	if !mayGoBack || tp.Topic == wire.SchemasTopic {
		return math.MaxInt64
	}
	point := a.point(t.LinkID)
	switch {
	case point == nil:
		return 0
	case point.LeavesOut(tp.Topic):
		return math.MaxInt64
	}
	at, _ := point.Position(tp, t) // zero until a later cut has the partition
	return at.Stable
}
