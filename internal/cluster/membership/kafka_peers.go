package membership

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// This file keeps znode.KafkaBrokers current. Kafka would serve the old log of a topic that was
// deleted without it, so the controller must know whether a dead broker ran Kafka. Every broker
// records what it sees, because the Kafka broker may itself have been the controller.

// peerKinds holds the identifications that ZooKeeper may not reflect yet. TrackKafkaPeers drains it.
type peerKinds struct {
	wake wakeup.Signal

	mu struct {
		sync.Mutex
		isBarnabas map[int32]bool // the latest for each broker
	}
}

func newPeerKinds() *peerKinds {
	k := &peerKinds{wake: wakeup.NewSignal()}
	k.mu.isBarnabas = map[int32]bool{}
	return k
}

// takeInto moves the identifications to pending, where they replace older ones.
func (k *peerKinds) takeInto(pending map[int32]bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.Copy(pending, k.mu.isBarnabas)
	clear(k.mu.isBarnabas)
}

// NotePeer takes the result of identifying another broker. It does not block.
func (m *Member) NotePeer(id int32, isBarnabas bool) {
	k := m.peerKinds
	k.mu.Lock()
	k.mu.isBarnabas[id] = isBarnabas
	k.mu.Unlock()

	k.wake.Wake()
}

// TrackKafkaPeers writes what NotePeer has learned to ZooKeeper, until ctx ends.
func (m *Member) TrackKafkaPeers(ctx context.Context) {
	// A broker that has replaced Kafka may run and stop again while no other is up to identify it.
	pending := map[int32]bool{m.id: true}
	failing := false
	for {
		m.peerKinds.takeInto(pending)
		err := m.savePeerKinds(ctx, pending)

		var retry <-chan time.Time
		if err != nil {
			retry = time.After(retryBackoff)
		}
		newFailure := err != nil && !failing
		if newFailure && ctx.Err() == nil && m.zk.Connected() {
			m.log.Warn("recording which brokers run Kafka failed; retrying", "err", err)
		}
		failing = err != nil

		select {
		case <-m.peerKinds.wake:
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}

// savePeerKinds removes from pending the identifications that it has saved.
func (m *Member) savePeerKinds(ctx context.Context, pending map[int32]bool) error {
	for _, id := range slices.Sorted(maps.Keys(pending)) {
		save := m.recordKafka
		if pending[id] {
			save = m.forgetKafka
		}
		if err := save(ctx, id); err != nil {
			return err
		}
		delete(pending, id)
	}
	return nil
}

func (m *Member) recordKafka(ctx context.Context, id int32) error {
	_, _, err := m.zk.CreateRecursive(ctx, znode.KafkaBrokerPath(id), nil, zookeeper.Persistent)
	if errors.Is(err, jute.ErrNodeExists) {
		return nil
	}
	return err
}

func (m *Member) forgetKafka(ctx context.Context, id int32) error {
	// A cluster without Kafka thus writes nothing. A stale read only keeps the record until the next
	// change of controller, so it needs no barrier.
	path := znode.KafkaBrokerPath(id)
	_, recorded, err := m.zk.Exists(ctx, path)
	if err != nil || !recorded {
		return err
	}

	// The identification may be old, and the broker may have run Kafka again since. One that is
	// still registered will be identified again, but nothing would restore a dead one's record.
	stillRegistered := zookeeper.CheckOp(znode.BrokerPath(id), zookeeper.AnyVersion)
	_, err = m.zk.Multi(ctx, stillRegistered, zookeeper.DeleteOp(path, zookeeper.AnyVersion))
	if errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	return err
}
