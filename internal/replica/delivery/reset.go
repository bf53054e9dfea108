package delivery

import (
	"context"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

// NoticeReset has a loaded share partition read its state again if its offsets may have been lowered to start, the
// stored start offset. Only a write shows a reset, and a window at the log end makes none until records reach it.
// A session can keep such a window loaded across a reset: a failover of a link removes members that still fetch.
func (m *Manager) NoticeReset(k Key, r *replica.Partition, start int64) {
	m.mu.Lock()
	p := m.mu.groups[k.Group][k]
	m.mu.Unlock()
	if p == nil {
		return
	}

	p.mu.Lock()
	loaded := p.mu.w.start
	p.mu.Unlock()
	if loaded > start && loaded >= r.HighWatermark() {
		p.verify()
	}
}

// UnloadBeyond closes the share partitions whose windows reach beyond the ends to which read-only logs were
// truncated. As after a change of leader, their locks are gone, and the next fetch reads the stored state.
// It returns after their last writes. The other share partitions of those logs keep their locks.
func (m *Manager) UnloadBeyond(ctx context.Context, ends map[wire.TopicPartition]int64) error {
	var open []*Partition
	m.mu.Lock()
	for _, group := range m.mu.groups {
		for _, p := range group {
			if _, truncated := ends[p.Replica.TopicPartition]; truncated {
				open = append(open, p)
			}
		}
	}
	m.mu.Unlock()

	var closing []*Partition
	for _, p := range open {
		select {
		case <-p.loadEnded: // a load may have read the state before a reset
		case <-ctx.Done():
			return ctx.Err()
		}

		p.mu.Lock()
		end := p.mu.w.end
		p.mu.Unlock()
		if end <= ends[p.Replica.TopicPartition] {
			p.verify() // its offsets may have been reset all the same
			continue
		}
		p.obsolete.Store(true)
		p.kick.Wake()
		closing = append(closing, p)
	}

	for _, p := range closing {
		select {
		case <-p.removed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
