package restproxy

import (
	"context"
	"net/http"
	"time"

	"barnabas/internal/sys/admission"
)

const (
	// maxAbandoned is how many requests whose senders have hung up go on while others wait. A sender
	// that times out and retries would otherwise fill the proxy with copies of one request.
	maxAbandoned = 32
	// giveWayInterval is how often a request checks whether it should make room.
	giveWayInterval = time.Second
)

var (
	errAbandoned = fail(http.StatusServiceUnavailable, "the brokers did not acknowledge it in time, and other requests need the proxy's room")
	errBacklog   = fail(http.StatusServiceUnavailable, "Many of this sender's requests to this topic are waiting for a leader, its replicas or a quota. "+
		"Nothing was stored; send it again.")
)

// budgetShare is half of what one sender can get, which leaves the rest to its other topics.
var budgetShare = share{limit: memoryBudget / 4, held: func(p *progress) int64 { return p.memory.ofBudget.Load() }}

// portShareOf returns a quarter of a port's connections. That is never more than sharedAllowances, so it
// leaves allowances to others too.
func portShareOf(connections int) share {
	return share{limit: int64(connections / 4), held: func(*progress) int64 { return 1 }}
}

// checkBacklog rejects a new request whose stream takes the room of others with its old ones.
func (s *Server) checkBacklog(r *http.Request, p *progress) error {
	isCrowded := admission.HTTPConnOf(r).IsCrowded() || s.allowances.areScarce()
	if isCrowded && p.isExcess(s.portShare) || s.memory.inUse() >= budgetShare.limit && p.isExcess(budgetShare) {
		return errBacklog
	}
	return nil
}

// watchRequest makes a slow request give way to others. It closes a stalled connection whose memory
// is awaited. It calls abandon if others lack room, and the request is old or its sender has hung up. A
// webhook's sender may never retry, so nothing is given up while there is room.
//
// It returns once ctx has ended, if not before.
func (s *Server) watchRequest(ctx context.Context, r *http.Request, p *progress, abandon func()) {
	conn := admission.HTTPConnOf(r)
	ticks := time.NewTicker(giveWayInterval)
	defer ticks.Stop()

	for {
		isFull := conn.IsAwaited() || s.allowances.areExhausted()
		if isFull && p.giveWay(s.portShare) || s.memory.wasShort(2*giveWayInterval) && p.giveWay(budgetShare) {
			abandon()
			return
		}

		switch hasHungUp := r.Context().Err() != nil; {
		case !hasHungUp:
			if s.allowances.areAwaited() && p.memory.hasAllowance.Load() {
				conn.CloseIfOverdue()
			}
		case s.abandoned.TryTake():
			<-ctx.Done()
			s.abandoned.Release()
			return
		case conn.IsAwaited():
			abandon()
			return
		}

		select {
		case <-ticks.C:
		case <-ctx.Done():
			return
		}
	}
}
