package registry

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/znode"
)

const (
	// recordTimeout is how long the response to a committed change waits for ZooKeeper.
	recordTimeout = 5 * time.Second
	// upkeepPause spaces the background work on the znode, which every registry would otherwise
	// repeat for each new id.
	upkeepPause = time.Second
)

// observation is what a loaded replica shows of the topic.
type observation struct {
	catalog.Usage
	topicID string
	epoch   int32 // of the leader that it was read from
	end     int64
	copy    copyState
}

// afterObserving returns the znode's next content. The znode never gets ahead of the log, so a
// log with fewer ids has lost records.
func afterObserving(r znode.Registry, seen observation) znode.Registry {
	replaced := seen.topicID != r.TopicID
	truncated := seen.end < r.EndOffset
	switch {
	case seen.IDSum < r.IDSum && r.Mirrored && !replaced:
		// An operator had the mirror truncate it, as after a drill, and the records are set aside.
		r.IDFloor = r.HighestID
	case seen.IDSum < r.IDSum && seen.Foreign && !replaced && !truncated:
		// Another registry's permanent deletions lower the sum too, once they are compacted.
		r.IDFloor = r.HighestID
		seen.IDSum = r.IDSum
	case seen.IDSum < r.IDSum:
		r.IDFloor = r.HighestID
		r.LostIDSum = max(r.LostIDSum, r.IDSum)
	case replaced && seen.IDSum >= r.LostIDSum: // a restore or a mirror has brought it back
		r.LostIDSum = 0
	}
	if replaced || truncated || seen.IDSum != r.IDSum {
		r.EndOffset = seen.end
	}
	r.Mirrored = false
	r.TopicID = seen.topicID
	r.IDSum = seen.IDSum
	r.HighestID = max(r.HighestID, seen.HighestID)
	return r
}

func (s *store) observe() (seen observation, loaded bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.mu.replica
	if r == nil {
		return observation{}, false
	}
	return observation{r.catalog.Usage(), r.leader.topic.String(), r.leader.epoch, r.offset, r.copy}, true
}

// znodeOutdated compares the replica with the znode as it was last read. It does no I/O.
func (s *store) znodeOutdated() bool {
	seen, loaded := s.observe()
	o := s.topic.last.Load()
	switch {
	case !loaded || seen.copy.filling || s.cluster.copyState().filling:
		return false
	case !o.owned:
		return seen.LastOwn
	}
	return afterObserving(o.Registry, seen) != o.Registry
}

// record brings the znode up to date with the log, and learns its floor for new ids. It takes
// ownership if the log's last change is ours and no other registry runs.
func (s *store) record(ctx context.Context) error {
	for {
		err := s.recordOnce(ctx)
		if !errors.Is(err, errZnodeChanged) {
			return err
		}
	}
}

func (s *store) recordOnce(ctx context.Context) error {
	if err := s.cluster.RefreshCopied(ctx); err != nil { // also the barrier for the znode
		return err
	}

	// The znode is read before the log, so the log has all that the znode's writer saw.
	old, err := s.topic.read(ctx)
	if err != nil || old.malformed != nil {
		return errors.Join(err, old.malformed)
	}
	copied := s.cluster.copyState()
	if copied.filling {
		return nil // the copy is incomplete, which is no loss
	}

	exists, err := s.catchUp(ctx)
	if err != nil || !exists {
		return err
	}
	seen, loaded := s.observe()
	if !loaded || seen.copy != copied {
		return errLoading
	}
	if seen.IDSum < old.IDSum || seen.end < old.EndOffset {
		// The log of a former leader must not be taken for a loss.
		if err := s.cluster.checkEpochCurrent(ctx, seen.epoch); err != nil {
			return err
		}
	}

	if !old.owned {
		if !seen.LastOwn {
			return nil
		}
		err := s.cluster.checkGroupEmpty(ctx, s.group)
		if hasCode(err, catalog.NotPermitted) {
			return nil
		}
		if err != nil {
			return err
		}
		old.Group = s.group
	}

	next := afterObserving(old.Registry, seen)
	if s.topic.serving.Load() == s {
		next.Group = s.group // a broker without a registry has only the default
	}
	if next.IDFloor > s.idFloor() {
		s.change(func() { s.mu.idFloor = max(s.mu.idFloor, next.IDFloor) })
	}

	if old.owned && next == old.Registry {
		return nil
	}
	if next.TopicID != old.TopicID {
		if err := s.topic.pinCompaction(ctx); err != nil {
			return err
		}
	}
	if err := s.topic.write(ctx, old, next); err != nil {
		return err
	}

	if next.LostIDSum > old.LostIDSum {
		s.log.Error("the schema registry's topic has lost schemas; see barnabas status",
			"topic", wire.SchemasTopic, "highest_id", old.HighestID)
	}
	return nil
}

// recordChange follows a committed change. The change stands even if ZooKeeper is down, and
// upkeep records it later.
func (s *store) recordChange(ctx context.Context) {
	if !s.znodeOutdated() || !s.cluster.ZooKeeper.Connected() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if err := s.record(ctx); err != nil {
		s.warn("cannot record the highest schema id in ZooKeeper yet", "err", err)
	}
}

// upkeep is the state of the goroutine that keeps the znode up to date without any request:
// after an upgrade, a restore, a loss, or an outage of ZooKeeper.
type upkeep struct {
	*store
	watching  bool
	inspected leader // whose last batch has been looked at
}

func (s *store) keepUp(ctx context.Context) {
	watch, unsubscribe := s.cluster.ZooKeeper.Subscribe(znode.RegistryPath)
	defer unsubscribe()
	u := upkeep{store: s}
	for ctx.Err() == nil {
		metadataChanged := s.cluster.Metadata.Changed()
		s.mu.RLock()
		replicaChanged := s.mu.changed
		s.mu.RUnlock()
		if err := u.step(ctx); err != nil {
			s.log.Debug("cannot update the schema registry's znode; retrying", "err", err)
			pacing.Sleep(ctx, upkeepPause)
			continue
		}
		select {
		case <-watch:
			u.watching = false
		case <-metadataChanged:
		case <-replicaChanged:
		case <-ctx.Done():
		}
	}
}

func (u *upkeep) step(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if !u.watching {
		if _, _, err := u.cluster.ZooKeeper.ExistsW(ctx, znode.RegistryPath); err != nil {
			return err
		}
		if err := u.topic.Load(ctx); err != nil {
			return err
		}
		u.watching = true
	}
	if u.cluster.Metadata.Topic(wire.SchemasTopic) == nil {
		return u.confirmAbsence(ctx)
	}
	u.absent.Store(false)
	if o := u.topic.last.Load(); o.owned && !o.Mirrored && u.cluster.copyState().filling {
		if err := u.topic.update(ctx, func(r *znode.Registry) { r.Mirrored = true }); err != nil {
			return err
		}
	}
	if err := u.loadIfOurs(ctx); err != nil || !u.znodeOutdated() {
		return err
	}
	err := u.record(ctx)
	pacing.Sleep(ctx, upkeepPause)
	return err
}

// confirmAbsence asks ZooKeeper, because the metadata may lag.
func (u *upkeep) confirmAbsence(ctx context.Context) error {
	if !u.topic.last.Load().owned || u.absent.Load() {
		return nil
	}
	exists, err := u.cluster.TopicExists(ctx)
	if err != nil {
		return err
	}
	if exists {
		return errNoTopic
	}
	u.absent.Store(true)
	return nil
}

// loadIfOurs starts the follower, unless the topic is another registry's. That is loaded only
// for a request.
func (u *upkeep) loadIfOurs(ctx context.Context) error {
	if u.topic.last.Load().owned || u.cluster.copyState().filling {
		u.start()
		return nil
	}
	l, err := u.cluster.leader()
	if err != nil || l == u.inspected {
		return nil // a leader comes with a change of the metadata
	}
	own, err := u.cluster.lastBatchIsOwn(ctx, l)
	if err != nil {
		return err
	}
	if own {
		u.start()
	}
	u.inspected = l
	return nil
}

func (c *Cluster) lastBatchIsOwn(ctx context.Context, l leader) (own bool, err error) {
	end, err := c.offset(ctx, l, latestOffset)
	if err != nil || end == 0 {
		return false, err
	}
	got, err := c.fetch(ctx, l, end-1, -1, 0)
	if errors.Is(err, errDiverged) { // retention has emptied it
		return false, nil
	}
	batches := record.Split(got.set)
	if err != nil || !batches.Next() {
		return false, err
	}
	err = batches.Batch().Each(maxBatchBytes, func(r *record.Record) error {
		own = isOwn(r)
		return nil
	})
	return own, err
}
