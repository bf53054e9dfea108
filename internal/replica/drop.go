package replica

import (
	"fmt"
	"time"

	"barnabas/internal/protocol/wire"
)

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

// DeleteTopic deletes the logs of the topic with this name and id, as StopReplica would.
// A log without an id is the topic's too, unless it is in use or another topic has reused the
// name; reused is zero if none has. It is then set aside if its files are older than that.
func (m *Manager) DeleteTopic(name string, id wire.UUID, reused time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, log := range m.o.Storage.Logs() {
		tp := log.Partition()
		if tp.Topic != name {
			continue
		}
		has := log.CorrectedTopicID(id)
		switch unclaimed := has.IsZero() && m.Partition(tp) == nil; {
		case has == id, unclaimed && reused.IsZero():
			if code := m.stopLocked(tp, leaderEpochOfDelete, true); code != wire.None {
				return fmt.Errorf("deleting %s: %w", tp, code)
			}
		case unclaimed && log.WrittenBefore(reused): // file times are no reason to delete
			dir, err := m.o.Storage.SetAsideLog(log)
			if err != nil {
				return fmt.Errorf("setting %s aside: %w", tp, err)
			}
			m.events.Warn("set aside the log of a deleted topic of the same name", "partition", tp.String(), "dir", dir)
		}
	}
	return m.o.Storage.SyncDeletions()
}
