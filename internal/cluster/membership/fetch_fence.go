package membership

import (
	"math"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

// A dead broker stays registered until its session expires. Until then it could fetch again
// from any leader, so one replica's bound proves nothing. Instead each replica sets a fetch
// fence: it sends an unreachable broker no records. The leader adds its log end offset. The
// controller needs the fetch fences of all other replicas (invariant 10).

const (
	// unbounded is the offset of a follower's fetch fence.
	unbounded = math.MaxInt64
	// returnGrace is how long a broker that fetches although it is unreachable gets no new fetch fence.
	returnGrace = 30 * time.Second
)

// fenceFetches sets a fetch fence for a replica outside the ISR. A leader adds its offset only in
// the next update, when Withholds is in effect.
func (a *absences) fenceFetches(p *replica.Partition, broker int32) {
	view := p.View()
	inactive, _ := p.Inactive(broker) // false on a follower
	switch b, ok := a.bounds[p.TopicPartition][broker]; {
	case !ok && (inactive || view.Role == replica.Follower && !slices.Contains(view.ISR, broker)):
		a.set(p.TopicPartition, broker, bound{offset: unbounded, fetchFence: true, epoch: view.LeaderEpoch})
	case ok && b.offset == unbounded && inactive:
		if end := p.Log().EndOffset(); p.View() == view {
			a.set(p.TopicPartition, broker, bound{offset: end, fetchFence: true, epoch: view.LeaderEpoch})
		}
	}
}

// Withholds reports whether a fetch fence forbids sending records to a follower. It then has
// the follower's fetch fences withdrawn. Any other bound is withdrawn before it returns.
func (m *Member) Withholds(tp wire.TopicPartition, follower int32) bool {
	m.withdrawBounds(tp, follower)
	if !m.absent.Load().bounds[tp][follower].fetchFence {
		return false
	}
	m.returned.Store(follower, time.Now())
	if wake := m.wakeAbsent.Load(); wake != nil {
		(*wake)()
	}
	return true
}

func (m *Member) hasReturned(broker int32) bool {
	at, ok := m.returned.Load(broker)
	return ok && time.Since(at.(time.Time)) < returnGrace
}
