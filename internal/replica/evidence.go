package replica

import (
	"slices"
	"time"
)

// This file is what the failure detector learns from replication, and what it may ask of it.

// awaitResponse marks the start of a fetch. A retry continues the wait of the one that failed.
func (f *fetcher) awaitResponse() { f.waited.CompareAndSwap(0, 1) }

// OverdueLeaders returns the leaders that have responded to no fetch of some fetcher for
// replica.fetch.wait.max.ms. It must be called once per interval, and counts time only
// in these calls, so that a pause of this process counts against nobody.
func (m *Manager) OverdueLeaders(interval time.Duration) map[int32]bool {
	if m.fetchers == nil {
		return nil
	}
	allowed := m.cluster.Config.Load().Duration("replica.fetch.wait.max.ms")
	overdue := map[int32]bool{}
	m.fetchers.mu.Lock()
	defer m.fetchers.mu.Unlock()
	for key, f := range m.fetchers.mu.all {
		calls := f.waited.Load()
		late := calls > 1 && time.Duration(calls)*interval > allowed // at the first call, it may have just begun
		if calls > 0 && f.waited.CompareAndSwap(calls, calls+1) && late {
			overdue[key.leader] = true
		}
	}
	return overdue
}

// DropLagging proposes removing a follower from each ISR in which it has been behind for
// lag, unless that would leave too few replicas for acks=all anyway.
func (m *Manager) DropLagging(follower int32, lag time.Duration) {
	for _, p := range m.table.all() {
		v := p.view.Load()
		if v.Role != Leader || v.solo || m.isr == nil {
			continue
		}
		var change *isrChange
		p.mu.Lock()
		if p.view.Load() == v && p.mu.change == nil {
			change = p.proposeLocked(v, p.mu.isr.dropLagging(follower, p.log.EndOffset(), m.o.Now(), lag))
		}
		p.mu.Unlock()
		if change != nil {
			m.events.Count("link to a follower is broken; proposing to remove it from the ISR", []any{"replica", follower},
				"partition", p.TopicPartition.String())
		}
		m.submit(change)
	}
}

// SetFailing names the brokers for which a high watermark waits only where they are in the
// ISR. One that is kept out but still fetches would otherwise set the pace of acks=all.
func (m *Manager) SetFailing(brokers []int32) {
	added := slices.ContainsFunc(brokers, func(id int32) bool { return !m.isFailing(id) })
	if m.failing.Store(&brokers); !added {
		return
	}
	for _, p := range m.table.all() {
		if v := p.view.Load(); v.Role == Leader && !v.solo {
			p.advance(p.log.CommitEnd(), 0)
		}
	}
}

func (m *Manager) isFailing(broker int32) bool {
	brokers := m.failing.Load()
	return brokers != nil && slices.Contains(*brokers, broker)
}
