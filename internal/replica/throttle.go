package replica

import (
	"math"
	"slices"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/tokenbucket"
)

// throttle limits the bytes that this broker sends or fetches for throttled replicas
// (KIP-73, Kafka's ReplicationQuotaManager). In-sync replicas count against it but
// are never delayed, so its debt needs a limit (invariant 12).
type throttle struct {
	key     string // the property with the rate in bytes per second
	config  *config.Dynamic
	windows float64 // the largest debt, in multiples of the bucket's capacity

	mu struct {
		sync.Mutex
		tokenbucket.Bucket
	}
}

// maxThrottleDelay bounds one delay, so that a new rate takes effect promptly.
const maxThrottleDelay = time.Second

func newThrottle(key string, c *config.Dynamic) *throttle {
	t := &throttle{key: key, config: c, windows: float64(c.Load().Int("replication.quota.window.num"))}
	t.mu.Burst = c.Load().Duration("replication.quota.window.size.seconds")
	return t
}

// record counts bytes and returns the delay before the next throttled transfer.
func (t *throttle) record(bytes int, now time.Time) time.Duration {
	rate := t.config.Load().Int64(t.key)
	if rate == math.MaxInt64 {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	b := &t.mu.Bucket
	b.Rate = float64(rate)
	b.Refill(now)
	b.Used += float64(bytes)
	b.LimitDebt(max(1, t.windows*b.Capacity())) // a rate of zero stays in debt
	if b.Debt() == 0 {
		return 0
	}
	return max(b.Delay(maxThrottleDelay), time.Millisecond)
}

// wait returns the delay before the next throttled transfer.
func (t *throttle) wait(now time.Time) time.Duration { return t.record(0, now) }

// Throttled reports whether the bytes sent to followers count against
// leader.replication.throttled.rate.
func (p *Partition) Throttled() bool {
	return p.m.leading != nil && p.log.Config().LeaderThrottledReplicas.Has(p.Index, p.m.o.BrokerID)
}

// ShouldThrottle reports whether to withhold records from a follower: it is out of
// sync and the throttle is exceeded (ReplicaManager.shouldLeaderThrottle).
func (p *Partition) ShouldThrottle(follower int32) bool {
	return p.Throttled() && !slices.Contains(p.view.Load().ISR, follower) && !p.inSync(follower) && p.m.leading.wait(p.m.o.Now()) > 0
}

// inSync reports whether a replica is in the committed ISR.
func (p *Partition) inSync(id int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.mu.isr.committed, id)
}

// RecordThrottled counts bytes of throttled partitions that were sent to followers.
func (m *Manager) RecordThrottled(bytes int) { m.leading.record(bytes, m.o.Now()) }

// followerThrottled reports whether the bytes fetched by this follower count against
// follower.replication.throttled.rate.
func (p *Partition) followerThrottled() bool {
	return p.log.Config().FollowerThrottledReplicas.Has(p.Index, p.m.o.BrokerID)
}

// applyThrottle delays throttled, out-of-sync partitions while the throttle is
// exceeded (AbstractFetcherThread.buildFetch, shouldFollowerThrottle).
func (f *fetcher) applyThrottle(now time.Time) {
	wait := f.m.following.wait(now)
	if wait == 0 {
		return
	}
	for _, t := range f.topics {
		for _, c := range t.parts {
			if c.member && !c.inSync && c.p.followerThrottled() {
				f.s.forget(c)
				c.state, c.until = delayed, now.Add(wait)
				f.delayedParts = append(f.delayedParts, c)
			}
		}
	}
}
