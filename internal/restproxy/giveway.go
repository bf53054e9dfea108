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

var errAbandoned = fail(http.StatusServiceUnavailable, "the sender has hung up, and other requests are waiting")

// watchRequest makes a slow request give way to others: it closes a stalled connection whose memory
// is awaited, and calls abandon if the sender has hung up and the port is full. A webhook's sender may
// hang up early and never retry, so nothing is given up while there is room.
//
// It returns once ctx has ended, if not before.
func (s *Server) watchRequest(ctx context.Context, r *http.Request, memory *claim, abandon func()) {
	conn := admission.HTTPConnOf(r)
	ticks := time.NewTicker(giveWayInterval)
	defer ticks.Stop()

	for {
		switch hasHungUp := r.Context().Err() != nil; {
		case !hasHungUp:
			if s.allowances.areAwaited() && memory.hasAllowance.Load() {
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
