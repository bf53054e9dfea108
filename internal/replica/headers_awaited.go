package replica

import (
	"context"
	"time"

	"barnabas/internal/storage"
)

// compareAwaited compares the batches that truncations wait for, until ctx ends. It runs beside
// compareHeaders, which may be busy with thousands of logs, or for minutes with one.
func (m *Manager) compareAwaited(ctx context.Context) {
	tick := time.NewTicker(repairInterval)
	defer tick.Stop()
	comparer := m.o.Storage.NewAwaitedComparer(ctx.Done())
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		brokers := map[int32]*repairPeer{}
		for _, a := range m.o.Storage.TakeAwaited() {
			m.compareLog(ctx, func(_ *storage.Log, peers []storage.Peer, leaderEpoch int32) bool {
				comparer.CompareAwaited(a, peers, leaderEpoch)
				return true
			}, a.Log, brokers)
		}
		for _, peer := range brokers {
			peer.conn.Close()
		}
	}
}
