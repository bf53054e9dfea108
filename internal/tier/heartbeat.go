package tier

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/config"
	"barnabas/internal/origin"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// A cluster that starts from copied disks has the original's id, so the mark does not tell them
// apart. The controller therefore keeps replacing a heartbeat in the store, and records each one in
// ZooKeeper first. A cluster that finds one which it did not record is fenced: it only reads the store,
// until an operator names that heartbeat in config.TierTakeover (invariant 8). A copy that starts
// first finds none; package origin fences it, so that it sends none either.

// HeartbeatKey is the object that holds a znode.TierHeartbeat.
const HeartbeatKey = "heartbeat"

const (
	maxHeartbeatInterval = 5 * time.Second
	// startupWait is how long after startup appends wait for a catalog, in case the disks are old copies.
	startupWait = 3 * time.Second
)

var errUnsettled = fmt.Errorf("%w: the broker has just started", errChanging)

var errFenced = errors.New("this cluster's metadata is a copy or was restored, and another copy has used the store since")

var errOutdated = errors.New("it lacks this cluster's latest heartbeat. If that lasts, the controller uses " +
	"another copy of the store, or another copy of the cluster uses this one")

// heartbeats are those in the store and in ZooKeeper.
type heartbeats struct {
	stored, own   znode.TierHeartbeat
	storedVersion string
	ownVersion    int32
	// outdated means that this is not the store to which the cluster has been writing, but a copy of it.
	outdated bool
}

// foreign is false for an older heartbeat: a write is pending, or the store itself is a copy.
func (h heartbeats) foreign() bool { return h.stored.Sequence >= h.own.Sequence && h.stored != h.own }

func (m *Manager) heartbeatInterval() time.Duration { return min(m.interval, maxHeartbeatInterval) }

// heartbeatTimeout is the time within which a running cluster replaces its heartbeat.
func (m *Manager) heartbeatTimeout() time.Duration { return 2 * m.heartbeatInterval() }

// readHeartbeats also fences this broker, or ends that. The caller has checked the mark.
func (m *Manager) readHeartbeats(ctx context.Context) (h heartbeats, err error) {
	if err := m.readOwnHeartbeat(ctx, &h); err != nil {
		return h, err
	}
	data, version, err := bucket.Read(ctx, m.store, HeartbeatKey)
	if err != nil && !errors.Is(err, bucket.ErrNotFound) {
		return h, err
	}
	h.stored, h.storedVersion = znode.DecodeTierHeartbeat(data), version
	h.outdated = h.stored.Sequence < h.own.Sequence && h.stored.ID != h.own.Previous
	if h.foreign() { // it may have been recorded since, or the read was stale
		if err := errors.Join(m.o.ZooKeeper.Barrier(ctx), m.readOwnHeartbeat(ctx, &h)); err != nil {
			return h, err
		}
	}
	var fenced error
	if h.foreign() {
		m.wasFenced.Store(true)
		fenced = fmt.Errorf("%s is read-only: %w. Partitions that end before their remote records reject writes. %s",
			m.o.Location, errFenced, origin.Remedy(h.stored.ID))
	} else if h.outdated {
		fenced = fmt.Errorf("%s is read-only: %w", m.o.Location, errOutdated)
	}
	m.report(&m.fenceErr, "fenced from the remote store; keeping all local segments", fenced)
	return h, nil
}

func (m *Manager) readOwnHeartbeat(ctx context.Context, h *heartbeats) error {
	data, stat, err := m.o.ZooKeeper.Get(ctx, znode.TieredTopics)
	if h.own, h.ownVersion = znode.DecodeTierHeartbeat(data), stat.Version; errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	return err
}

// checkStore fails unless this broker may read the store, and finds out whether it is fenced.
func (m *Manager) checkStore(ctx context.Context) error {
	if err := m.checkMark(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	_, err := m.readHeartbeats(ctx)
	return err
}

// fenced returns why this broker may change neither tier, as of the last check.
func (m *Manager) fenced() error {
	if !m.Enabled() {
		return nil
	}
	if err := m.fenceErr.Load(); err != nil {
		return *err
	}
	switch err := m.o.Origin.Check(); {
	case errors.Is(err, origin.ErrPending):
		return errChanging
	case err != nil:
		m.wasFenced.Store(true)
		return fmt.Errorf("%s is read-only: %w", m.o.Location, err)
	}
	return nil
}

// sendHeartbeats begins with a wait, in which an original that is running fences even the newest copy of
// its disks. Every broker then sends one, so that its changes fence the copies from before its start.
func (m *Manager) sendHeartbeats() {
	if claimed, err := m.claimed(m.ctx); claimed || err != nil {
		pacing.Sleep(m.ctx, m.heartbeatTimeout())
	}
	var seen sighting
	for ok := true; ok; ok = pacing.Sleep(m.ctx, m.heartbeatInterval()) {
		var err error
		confirmed := m.o.Origin.Await(m.ctx) == nil
		if !m.isSettled() || m.o.IsController() {
			err = m.sendHeartbeat(&seen, confirmed)
		}
		if confirmed && !m.isSettled() {
			close(m.settled)
		}
		m.report(&m.heartbeatErr, "writing the heartbeat to the remote store failed", err)
	}
}

// sighting says since when the store has had a heartbeat.
type sighting struct {
	id    string
	since time.Time
}

func (m *Manager) sendHeartbeat(seen *sighting, confirmed bool) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(m.ctx, catalogTimeout)
	defer cancel()
	if m.checkMark(ctx) != nil {
		return nil // watch reports it
	}

	h, err := m.readHeartbeats(ctx)
	if err != nil {
		return err
	}

	// A heartbeat's age counts from when this broker first saw it, so no other machine's clock is involved.
	if seen.id != h.stored.ID {
		*seen = sighting{h.stored.ID, time.Now()}
	}

	switch stopped := began.Sub(seen.since) >= m.heartbeatTimeout(); {
	case h.outdated && !stopped: // another copy of the cluster may be using it
	case h.foreign():
		if stopped && m.o.Config.Load().String(config.TierTakeover) == seen.id {
			m.o.Logger.Warn("taking over the remote store from another copy of this cluster", "heartbeat", seen.id)
			m.o.Origin.Approve()
			err = errors.Join(m.create(ctx, znode.TieredTopics, nil), m.advance(ctx, h))
		}
	case confirmed:
		// Skipping a heartbeat would let another copy's pass for an older one.
		if h.stored != h.own {
			h.stored = h.own
			h.storedVersion, err = bucket.Write(ctx, m.store, HeartbeatKey, h.own.Encode(), bucket.IfVersion(h.storedVersion))
		}
		if err == nil {
			err = m.advance(ctx, h)
		}
	}

	if errors.Is(err, bucket.ErrConflict) || errors.Is(err, jute.ErrBadVersion) || errors.Is(err, jute.ErrNoNode) {
		return nil // another broker was first, or Claim has not finished
	}
	return err
}

// advance records and writes the successor of the stored heartbeat.
func (m *Manager) advance(ctx context.Context, h heartbeats) error {
	next := znode.TierHeartbeat{Sequence: h.stored.Sequence + 1, ID: rand.Text(), Previous: h.stored.ID}.Encode()
	if _, err := m.o.ZooKeeper.Set(ctx, znode.TieredTopics, next, h.ownVersion); err != nil {
		return err
	}
	_, err := bucket.Write(ctx, m.store, HeartbeatKey, next, bucket.IfVersion(h.storedVersion))
	return err
}

func (m *Manager) isSettled() bool {
	select {
	case <-m.settled:
		return true
	default:
		return false
	}
}

func (m *Manager) awaitSettled(ctx context.Context) error {
	select {
	case <-m.settled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// fencedStore rejects the changes of a fenced broker, whatever step it is in.
type fencedStore struct {
	bucket.Store
	m *Manager
}

func (s fencedStore) Put(ctx context.Context, key string, r io.ReaderAt, n int64, c bucket.Condition) (string, error) {
	if err := s.m.fenced(); err != nil {
		return "", err
	}
	return s.Store.Put(ctx, key, r, n, c)
}

func (s fencedStore) Delete(ctx context.Context, key string) error {
	if err := s.m.fenced(); err != nil {
		return err
	}
	return s.Store.Delete(ctx, key)
}
