package replica

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	iothrottle "barnabas/internal/storage/throttle"
	"barnabas/internal/sys/tokenbucket"
)

// throttle limits the bytes that this broker sends or fetches for throttled replicas
// (KIP-73, Kafka's ReplicationQuotaManager). In-sync replicas count against it but
// are never delayed, so its debt needs a limit (invariant 12).
//
// By those rules a move never ends once writes use up the rate. So a rate that the balancer has
// marked counts neither in-sync replicas nor what is written during the move (invariant 21).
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

func (t *throttle) marked() bool { return t.config.Load().ThrottleIsMarked(t.key) }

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
func (p *Partition) ShouldThrottle(id int32) bool {
	if !p.Throttled() || slices.Contains(p.view.Load().ISR, id) {
		return false
	}

	now := p.m.o.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	exempt := slices.Contains(p.mu.isr.committed, id)
	if p.m.leading.marked() {
		move := p.moveLocked(id, now)
		exempt = move == nil || move.credit.Covers(1)
	}
	return !exempt && p.m.leading.wait(now) > 0
}

// SentToFollower counts the bytes of a response, which were read from an offset on, against the leader's throttle.
func (p *Partition) SentToFollower(id int32, from int64, bytes int) {
	if !p.Throttled() {
		return
	}
	now := p.m.o.Now()
	if !p.m.leading.marked() {
		p.m.leading.record(bytes, now)
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if move := p.moveLocked(id, now); move != nil && from >= move.countsFrom {
		move.countsFrom = from + 1
		p.m.leading.record(int(move.credit.Spend(int64(bytes))), now)
	}
}

// leaderMove is a leader's state for a follower that catches up under a marked throttle.
type leaderMove struct {
	credit iothrottle.Credit // in bytes
	// countsFrom keeps records from counting twice. A follower drops the responses in flight when it rolls a segment.
	countsFrom int64
}

// moveLocked updates the credit of a follower under a marked throttle. It returns nil if the
// high watermark waits for that follower, whose traffic is then free.
func (p *Partition) moveLocked(id int32, now time.Time) *leaderMove {
	s := &p.mu.isr
	i := slices.IndexFunc(s.followers, func(f follower) bool { return f.id == id })
	if i < 0 {
		return nil
	}

	f := &s.followers[i]
	if s.inMaximal(id) || s.aboutToJoin(f, now, p.m.o.LagTime()) {
		f.move = leaderMove{}
		return nil
	}
	f.move.credit.Earn(p.log.AppendedBytes())
	return &f.move
}

// followerThrottled reports whether the bytes fetched by this follower count against
// follower.replication.throttled.rate.
func (p *Partition) followerThrottled() bool {
	return p.log.Config().FollowerThrottledReplicas.Has(p.Index, p.m.o.BrokerID)
}

// followerMove is a follower's state under a marked throttle, and otherwise zero.
type followerMove struct {
	// credit is in records, since only the high watermark tells a follower of new writes.
	credit iothrottle.Credit
	// freeUntil follows the last time that it caught up. Until then, the leader's high watermark may wait for it.
	freeUntil time.Time
}

// exempt reports whether so many further fetches need not wait for the throttle.
func (m *followerMove) exempt(fetches int, now time.Time) bool {
	return now.Before(m.freeUntil) || m.credit.Covers(fetches)
}

// unpaid returns the bytes of a response that the partition's new writes do not pay for. The response
// has advanced the log by so many offsets.
func (m *followerMove) unpaid(d *partitionData, offsets int64) int {
	m.credit.Earn(d.hw)

	// A compacted log has fewer records than offsets, and old formats have no count.
	var records int64
	for s := record.Split(d.set); s.Next(); {
		records += int64(max(s.Batch().Count(), 0))
	}
	records = cmp.Or(records, offsets)
	if records <= 0 {
		return len(d.set)
	}

	share := float64(m.credit.Spend(records)) / float64(records)
	return int(share * float64(len(d.set)))
}

// countThrottled counts a response against the follower's throttle. at is the position after its append.
func (f *fetcher) countThrottled(c *followed, d *partitionData, at position) {
	if !c.p.followerThrottled() {
		c.move = followerMove{}
		return
	}

	now := f.m.o.Now()
	bytes := len(d.set)
	marked := f.m.following.marked()
	switch {
	case !marked:
		c.move = followerMove{}
	case c.inSync || now.Before(c.move.freeUntil):
		bytes = 0
	default:
		bytes = c.move.unpaid(d, at.end-c.at.end)
	}
	f.m.following.record(bytes, now)

	behind := d.hw > at.end
	if marked && !behind && len(d.set) > 0 {
		c.move = followerMove{freeUntil: now.Add(f.m.o.LagTime())}
	}

	// A delay discards the responses in flight, so a pipeline needs credit for all of them.
	if behind && len(d.set) > 0 && !c.move.exempt(2*f.depth(), now) {
		f.response.throttled = true
	}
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
			catchingUp := c.member && !c.inSync
			if catchingUp && c.p.followerThrottled() && !c.move.exempt(1, now) {
				f.s.forget(c)
				c.state, c.until = delayed, now.Add(wait)
				f.delayedParts = append(f.delayedParts, c)
			}
		}
	}
}
