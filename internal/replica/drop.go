package replica

// Drop stops serving a partition of a deleted topic and keeps its log, unless the
// partition has changed since it had this view.
func (m *Manager) Drop(p *Partition, view *View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Partition(p.TopicPartition) == p && p.View() == view {
		m.table.remove(p)
		p.end(Gone)
	}
}
