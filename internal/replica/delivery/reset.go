package delivery

import "barnabas/internal/replica"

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
