package storage

import (
	"cmp"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Cordoned reports whether cordoned.log.dirs includes the log directory at path.
func (m *Manager) Cordoned(path string) bool { return m.config.Load().Cordoned(path) }

// significantLogs is the size below which this broker's logs are not what fills a disk.
const significantLogs = 1 << 30

// Capacity reports whether all log directories are cordoned, and whether its logs have
// filled all the others above the disk limit.
func (m *Manager) Capacity() (cordoned, full bool) {
	open := slices.DeleteFunc(slices.Clone(m.dirs), func(d *logDir) bool { return m.Cordoned(d.Path()) })
	if len(open) == 0 || slices.ContainsFunc(open, func(d *logDir) bool { return d.Online() && !m.aboveLimit(d) }) {
		return len(open) == 0, false
	}
	var size int64
	for _, l := range m.Logs() {
		stats, _ := l.Stats() // unlike Size, it loads no idle log; an unusable one counts as empty
		if size += stats.Size; size >= significantLogs {
			return false, true
		}
	}
	return false, false
}

func (m *Manager) aboveLimit(d *logDir) bool {
	return d.space.UsedPercent() > m.config.Load().Int("balance.disk.limit.percent")
}

// clearlyEmptier is the difference in percentage points that breaks a tie between
// directories. A smaller one may be two readings of one file system.
const clearlyEmptier = 10

// emptiest returns the best online directory for a new log: one that can have its name, is not full, not
// cordoned, below the disk limit, has the fewest logs and the most space, in that order.
// An assigned replica must be created even if all are cordoned.
func (m *Manager) emptiest(tp wire.TopicPartition) *logDir {
	if m.placed == nil && len(m.dirs) > 1 {
		m.placed = map[*logDir]int{}
		for _, l := range m.everyLog() {
			m.placed[l.dir()]++
		}
	}
	rank := func(d *logDir) int {
		switch {
		case d.belongsToKeeper(tp.String()):
			return 4
		case d.space.Full(), d.space.Denied():
			return 3
		case m.Cordoned(d.Path()):
			return 2
		case m.aboveLimit(d):
			return 1
		}
		return 0
	}
	var best *logDir
	for _, d := range m.dirs {
		if d.Online() && (best == nil ||
			cmp.Or(rank(d)-rank(best), m.placed[d]-m.placed[best], (d.space.UsedPercent()-best.space.UsedPercent())/clearlyEmptier) < 0) {
			best = d
		}
	}
	return best
}
