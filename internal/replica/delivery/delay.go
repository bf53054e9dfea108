package delivery

import (
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
)

// delay is what a window remembers for share.delivery.delay.ms (invariant 14). None of it is
// stored: a new leader reads the timestamp of the first undelivered batch again.
type delay struct {
	// The batch that was last found too young ends before youngEnd, and counts as produced at since.
	// Its due time is not kept, so that a changed delay applies to it.
	youngEnd int64
	since    time.Time
	wake     time.Time // when the waiting fetches must look again; zero for never

	// The offsets below seenEnd existed at seenAt, whatever their timestamps say.
	seenEnd int64
	seenAt  time.Time
	// undatedEnd is the seenEnd of the last batch whose timestamp was missing or in the future.
	undatedEnd int64

	truncations int32 // the replica's CopyTruncations when those offsets were noted
}

// forgetTruncated drops the noted offsets if a link has truncated the log since. The new jobs at those
// offsets would inherit the age of the removed ones, and run at once.
func (d *delay) forgetTruncated(truncations int32) {
	if truncations != d.truncations {
		*d = delay{wake: d.wake, truncations: truncations}
	}
}

// sighting is a read of the log.
type sighting struct {
	end     int64     // the offsets below it were readable
	cluster time.Time // the cluster's time after the read
	at      time.Time // the monotonic time after that, so that no batch seems older than it is
}

// sight is called after a read, with the offset up to which the group may read.
func (m *Manager) sight(end int64) sighting {
	cluster := m.clusterTime()
	return sighting{end: end, cluster: cluster, at: time.Now()}
}

func (m *Manager) clusterTime() time.Time {
	now := m.o.Now()
	if m.o.Stamp != nil {
		return m.o.Stamp(now)
	}
	return now
}

// holdBack keeps a from growing the window into a batch that is too young. Redeliveries continue.
func (p *Partition) holdBack(a *acquisition, b record.Batch, seen sighting) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a.grow = a.grow && p.mu.w.admit(a.c, b.LastOffset(), b.MaxTimestamp(), seen)
}

// admit reports whether the batch that ends at last is old enough. If not, it notes when it will be.
func (w *window) admit(c *config.Group, last, timestamp int64, seen sighting) bool {
	if last < w.end {
		return true
	}

	// One sighting covers all batches that were readable then. With one for each batch, a run of
	// future timestamps would cost a delay for each of them.
	d := &w.delay
	if last >= d.seenEnd {
		d.seenEnd, d.seenAt = seen.end, seen.at
	}
	since := d.seenAt
	if age := seen.cluster.Sub(time.UnixMilli(timestamp)); timestamp >= 0 && age >= 0 {
		since = earlier(since, seen.at.Add(-age))
	} else {
		d.undatedEnd = d.seenEnd
	}

	due := since.Add(c.Delay)
	if !due.After(seen.at) {
		return true
	}
	d.youngEnd, d.since, d.wake = last+1, since, due
	return false
}

// awaitsDelay reports whether the first undelivered batch is known to be too young. Fetches then
// neither read the log nor renew the lease for it.
func (w *window) awaitsDelay(c *config.Group, now time.Time) bool {
	return c.Delay > 0 && w.end < w.delay.youngEnd && now.Before(w.delay.since.Add(c.Delay))
}

// followDelay moves the wake-up after a change of the delay, and reports whether it has.
func (w *window) followDelay(c *config.Group, now time.Time) bool {
	if !w.awaitsDelay(c, now) {
		return false
	}
	due := w.delay.since.Add(c.Delay)
	if due.Equal(w.delay.wake) {
		return false
	}

	w.delay.wake = due
	w.tidy()
	return true
}

// holdsUndated reports whether the window alone knows the age of an undelivered batch. If it were
// closed, the wait would start again, and workers that stay for less than the delay would never get that batch.
func (w *window) holdsUndated(c *config.Group) bool {
	return c.Delay > 0 && w.end < w.delay.undatedEnd
}

// awaitsDelay reports whether a share partition is loaded, and has nothing before a batch that is too young.
func (m *Manager) awaitsDelay(k Key) bool {
	m.mu.Lock()
	p := m.mu.groups[k.Group][k]
	m.mu.Unlock()
	if p == nil {
		return false
	}

	c := p.config()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.w.start == p.mu.w.end && p.mu.w.awaitsDelay(c, time.Now())
}

// Delay returns a group's share.delivery.delay.ms.
func (m *Manager) Delay(group string) time.Duration { return m.o.Config(group).Delay }
