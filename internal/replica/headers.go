package replica

import (
	"context"
	"time"

	"barnabas/internal/storage"
)

const (
	maxCompareBackoff = 30 * time.Second
	// maxSegmentBackoff is long because every loaded log may be waiting for a peer that denies its fetches.
	maxSegmentBackoff = 10 * time.Minute
	// compareShare bounds the time spent on a doubt that stays, as it does while a replica is
	// down: the backoff is at least this many times the last attempt.
	compareShare = 10
	// compareFetchBytes is small because most comparisons are of one or two batches.
	compareFetchBytes = 64 << 10
)

type compareRetry struct {
	backoff time.Duration
	at      time.Time
	peers   peerState // before the last attempt
}

// peerState is what decides whether a partition's other replicas can respond.
type peerState struct {
	leaderEpoch int32
	alive       int
}

func (m *Manager) peerStateOf(log *storage.Log) (s peerState) {
	p := m.Partition(log.Partition())
	if p == nil {
		return s
	}
	v := p.view.Load()
	s.leaderEpoch = v.LeaderEpoch
	for _, id := range v.Replicas {
		if m.isAlive(id) {
			s.alive++
		}
	}
	return s
}

// compareFunc makes one attempt at a log, and reports whether it needs no further one.
type compareFunc func(log *storage.Log, peers []storage.Peer, leaderEpoch int32) bool

// compareHeaders compares the batch headers that storage has in doubt with the other replicas,
// until ctx ends. Nothing waits for it.
func (m *Manager) compareHeaders(ctx context.Context) {
	m.compareQueued(ctx, m.o.Storage.TakeDoubted, m.o.Storage.NewComparer(ctx.Done()).Compare, maxCompareBackoff)
}

// compareSegments is compareHeaders for the segments without a confirmed fingerprint. After a restart
// most logs have one, so they have their own queue.
func (m *Manager) compareSegments(ctx context.Context) {
	m.compareQueued(ctx, m.o.Storage.TakeUnconfirmed, m.o.Storage.NewComparer(ctx.Done()).CompareSegments, maxSegmentBackoff)
}

// compareQueued compares the logs that take returns, one at a time.
func (m *Manager) compareQueued(ctx context.Context, take func() []*storage.Log, compare compareFunc, maxBackoff time.Duration) {
	tick := time.NewTicker(repairInterval)
	defer tick.Stop()
	pending := map[*storage.Log]compareRetry{}
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for _, log := range take() {
			pending[log] = compareRetry{}
		}
		m.compareDue(ctx, compare, maxBackoff, pending)
	}
}

// compareDue makes an attempt at each pending log whose backoff has ended, as it does with a new
// leader epoch or a replica's return. After a crash that is every log, so they share one connection
// to each broker, and one timeout if it is unresponsive.
func (m *Manager) compareDue(ctx context.Context, compare compareFunc, maxBackoff time.Duration, pending map[*storage.Log]compareRetry) {
	brokers := map[int32]*repairPeer{}
	for log, retry := range pending {
		began, peers := time.Now(), m.peerStateOf(log)
		if peers.leaderEpoch != retry.peers.leaderEpoch || peers.alive > retry.peers.alive {
			retry = compareRetry{}
		}
		retry.peers = peers
		pending[log] = retry
		if began.Before(retry.at) || ctx.Err() != nil {
			continue
		}
		if m.compareLog(ctx, compare, log, brokers) {
			delete(pending, log)
			continue
		}
		retry.backoff = min(max(2*retry.backoff, repairInterval), maxBackoff)
		retry.at = time.Now().Add(max(retry.backoff, compareShare*time.Since(began)))
		pending[log] = retry
	}
	for _, peer := range brokers {
		peer.conn.Close()
	}
}

// compareLog reports whether the log needs no further attempt. It adds the peers that it lacks
// to brokers.
func (m *Manager) compareLog(ctx context.Context, compare compareFunc, log *storage.Log, brokers map[int32]*repairPeer) bool {
	p := m.Partition(log.Partition())
	if p == nil || p.log != log {
		return log.Err() != nil
	}
	v := p.view.Load()
	if v.Role == Idle || len(v.Replicas) == 0 {
		return log.Err() != nil
	}
	var peers []storage.Peer
	for _, id := range without(v.Replicas, []int32{m.o.BrokerID}) {
		peer := brokers[id]
		if peer == nil {
			peer = p.newRepairPeer(ctx, id)
			brokers[id] = peer
		}
		peer.p, peer.maxBytes, peer.wait = p, compareFetchBytes, 0
		peers = append(peers, peer)
	}
	rejections := log.Rejections()
	if v.Role == Leader && log.HasSuspect() {
		p.compareSuspect(ctx, peers, v.LeaderEpoch)
	}
	done := compare(log, peers, v.LeaderEpoch)
	if log.Rejections() != rejections && p.view.Load().Role == Leader {
		m.adopted(p) // a coordinator has loaded the batch in the wrong place, or without the records that belong there
	}
	return done
}

// prepareToFetch returns the log's error, or drops a last batch that the follower must fetch again.
func (p *Partition) prepareToFetch(log *storage.Log) error {
	dropped, err := log.DropDoubtfulTail()
	if dropped {
		p.setFollowerHW(log, min(p.hw.Load(), log.EndOffset()))
	}
	return err
}
