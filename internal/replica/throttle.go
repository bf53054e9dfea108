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
	window  time.Duration // the longest burst
	windows float64       // the largest debt, in windows

	mu struct {
		sync.Mutex
		tokenbucket.Bucket
	}
}

const (
	// maxThrottleDelay bounds one delay, so that a new rate takes effect promptly.
	maxThrottleDelay = time.Second
	// shortestBurst is what a follower of a near leader may save up, as time at the rate.
	shortestBurst = 100 * time.Millisecond
	// minThrottledFetch keeps the cost of a request small beside that of its bytes.
	minThrottledFetch = 128 << 10
)

func newThrottle(key string, c *config.Dynamic) *throttle {
	t := &throttle{key: key, config: c, windows: float64(c.Load().Int("replication.quota.window.num"))}
	t.window = c.Load().Duration("replication.quota.window.size.seconds")
	t.mu.Burst = t.window
	return t
}

// newFollowerThrottle allows only short bursts, because a copy at full speed delays producers. A
// leader needs the whole window: a fetch that it withholds records from waits for its max wait.
func newFollowerThrottle(c *config.Dynamic) *throttle {
	t := newThrottle("follower.replication.throttled.rate", c)
	t.fitBurst(0)
	return t
}

// fitBurst sizes the bucket for fetches that take so long. It must hold the tokens for one fetch
// and those earned meanwhile, or a slow link would not reach the rate.
func (t *throttle) fitBurst(fetch time.Duration) {
	if t.window > time.Second { // above the default: the operator wants long bursts
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	b := &t.mu.Bucket
	tokens := b.Capacity() - b.Used
	b.Burst = min(max(2*fetch, shortestBurst), t.window)
	b.Used = max(0, b.Capacity()-tokens)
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
	b.LimitDebt(max(1, t.windows*t.window.Seconds()*b.Rate)) // a rate of zero stays in debt
	if b.Debt() == 0 {
		return 0
	}
	return max(b.Delay(maxThrottleDelay), time.Millisecond)
}

// wait returns the delay before the next throttled transfer.
func (t *throttle) wait(now time.Time) time.Duration { return t.record(0, now) }

// fetchSize returns how many bytes to request for a throttled partition, at most limit. In-sync
// partitions wait for the same response, so it is no more than the bucket holds. The bucket fills
// if such fetches are too small for the rate, as from a distant leader.
func (t *throttle) fetchSize(limit int32) int32 {
	if t.config.Load().Int64(t.key) == math.MaxInt64 {
		return limit
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return int32(min(float64(limit), max(t.mu.Capacity()-t.mu.Used, minThrottledFetch)))
}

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

// throttled reports whether the throttle may slow c down (invariant 12).
func (c *followed) throttled() bool { return !c.inSync && c.p.followerThrottled() }

// applyThrottle delays throttled, out-of-sync partitions while the throttle is
// exceeded (AbstractFetcherThread.buildFetch, shouldFollowerThrottle).
func (f *fetcher) applyThrottle(now time.Time) {
	wait := f.m.following.wait(now)
	if wait == 0 {
		return
	}
	for _, t := range f.topics {
		for _, c := range t.parts {
			if c.member && c.throttled() {
				f.s.forget(c)
				c.state, c.until = delayed, now.Add(wait)
				f.delayedParts = append(f.delayedParts, c)
			}
		}
	}
}
