package replica

import "time"

// Reasons why a replica leaves the ISR.
const (
	reasonLagged     = "follower did not catch up within replica.lag.time.max.ms"
	reasonReassigned = "replica was reassigned"
	reasonOffline    = "controller took the replica offline (broker shutdown, failure detection, ZooKeeper session expiry or log directory failure)"
)

// logTransition logs what a LeaderAndIsr request changed.
func (p *Partition) logTransition(old, v *View, end int64) {
	switch {
	case v.Role == Leader && old.Role == Leader:
		reason := reasonOffline
		if len(without(old.ISR, v.Replicas)) > 0 || len(v.Removing) > 0 && len(without(without(old.ISR, v.ISR), v.Removing)) == 0 {
			reason = reasonReassigned
		}
		p.logISRChange(old.ISR, v.ISR, reason)
	case v.Role == Leader:
		p.m.events.Count("became leader", []any{"previous_leader", old.LeaderID},
			"partition", p.TopicPartition.String(), "leader_epoch", v.LeaderEpoch, "isr", v.ISR, "replicas", v.Replicas, "log_end_offset", end)
	case old.Role != Follower || old.LeaderID != v.LeaderID:
		p.m.events.Count("became follower", []any{"previous_leader", old.LeaderID},
			"partition", p.TopicPartition.String(), "leader_epoch", v.LeaderEpoch, "leader", v.LeaderID, "log_end_offset", end)
	}
}

// logISRChange logs a committed change on the leader. The caller does not hold p.mu.
func (p *Partition) logISRChange(old, isr []int32, shrinkReason string) {
	name := p.TopicPartition.String()
	if added := without(isr, old); len(added) > 0 {
		p.m.events.Count("ISR expansion", []any{"added", added}, "partition", name, "isr", isr)
	}
	if removed := without(old, isr); len(removed) > 0 {
		p.m.events.Count("ISR shrink", []any{"removed", removed, "reason", shrinkReason}, "partition", name, "isr", isr)
		if p.underMin() {
			p.m.events.Warn("ISR is below min.insync.replicas; rejecting acks=all", "partition", name, "isr", isr)
		}
	}
}

// logLagging gives the figures behind a proposed shrink, which distinguish a slow
// follower from one that has stopped fetching.
func (p *Partition) logLagging(followers []follower) {
	for _, f := range followers {
		now, lastFetch := p.m.o.Now(), "never"
		if f.session != nil && f.session.LastFetch().After(f.fetched) {
			f.fetched = f.session.LastFetch()
		}
		if !f.fetched.IsZero() {
			lastFetch = now.Sub(f.fetched).Round(time.Millisecond).String()
		}
		p.m.events.Count("follower is lagging; proposing to remove it from the ISR", []any{"replica", f.id, "max_lag", p.m.o.LagTime()},
			"partition", p.TopicPartition.String(), "follower_log_end_offset", f.end, "log_end_offset", p.log.EndOffset(),
			"since_last_fetch", lastFetch)
	}
}
