package storage

import (
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
)

// sortedLogs caches the table of logs as a sorted slice, so that periodic work
// neither walks a map nor sorts. Manager.mu guards it.
type sortedLogs struct {
	logs  []*Log                // replaced, never modified
	stale []wire.TopicPartition // added, replaced or removed since
}

func (s *sortedLogs) invalidate(tp wire.TopicPartition) { s.stale = append(s.stale, tp) }

// of returns the logs of the table. Appending to the result copies it.
func (s *sortedLogs) of(table map[wire.TopicPartition]*Log) []*Log {
	if len(s.stale) == 0 {
		return s.logs
	}
	slices.SortFunc(s.stale, checkpoint.ComparePartitions)
	merged, rest := make([]*Log, 0, len(table)), s.logs
	for _, tp := range slices.Compact(s.stale) {
		i, found := slices.BinarySearchFunc(rest, tp, func(l *Log, tp wire.TopicPartition) int { return checkpoint.ComparePartitions(l.tp, tp) })
		merged, rest = append(merged, rest[:i]...), rest[i:]
		if found {
			rest = rest[1:]
		}
		if l := table[tp]; l != nil {
			merged = append(merged, l)
		}
	}
	s.logs, s.stale = slices.Clip(append(merged, rest...)), nil
	return s.logs
}

// tableChangedLocked is called after a partition's entry in the table of logs has changed.
func (m *Manager) tableChangedLocked(tp wire.TopicPartition) {
	m.mu.sorted.invalidate(tp)
	for _, d := range m.dirs {
		d.logsChanged()
	}
}
