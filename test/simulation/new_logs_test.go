package simulation

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// A broker records in the background that a log exists and fsyncs every record. A power loss before that takes
// no acknowledged record, but may be reported (docs/reference/limits.md). This file allows only those reports.

// newLogTime is how long a broker must serve with free space before a log is no longer new.
const newLogTime = 2 * time.Second

// noteNewLog is called before each disk operation. A log is new again whenever a move works on it.
func (m *machine) noteNewLog(op vfs.Op, name string) {
	if !m.w.ledger.durableRecords {
		return
	}
	tp, isNew := layout.ParsePartitionDir(path.Base(name))
	isNew = isNew && op == vfs.OpMkdir
	if dir, _, moving := strings.Cut(name, layout.FutureDirSuffix); moving {
		tp, isNew = layout.ParseFutureDir(path.Base(dir) + layout.FutureDirSuffix)
	}

	if isNew {
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		m.newLogs[tp] = time.Now()
	}
}

// ageLogsLocked is called when a process ends.
func (p *process) ageLogsLocked() {
	if p.servingSince.IsZero() {
		return
	}
	since := p.servingSince
	if full := p.m.full.Load(); full != nil {
		since = later(since, full.until)
	}
	maps.DeleteFunc(p.m.newLogs, func(_ wire.TopicPartition, created time.Time) bool {
		return time.Since(later(since, created)) > newLogTime
	})
}

// excuseNewLogsLocked is called after a power loss. An empty log may be missing altogether.
func (m *machine) excuseNewLogsLocked() {
	for _, p := range m.w.tree.partitions() {
		_, isNew := m.newLogs[p.TopicPartition]
		if slices.Contains(p.Replicas, int32(m.host)) && (isNew || !m.hasLogLocked(p.TopicPartition)) {
			m.w.newAtPowerLoss.Store(p.TopicPartition, true)
		}
	}
}

func (m *machine) hasLogLocked(tp wire.TopicPartition) bool {
	for _, dir := range m.dirs {
		if exists, _ := vfs.Exists(m.disk, path.Join(dir, tp.String())); exists {
			return true
		}
	}
	return false
}

// checkLossReport handles a new child of znode.Losses or znode.PlainLosses.
func (w *world) checkLossReport(data []byte) {
	if !w.ledger.durableRecords {
		return
	}
	losses, err := znode.DecodeLosses(data)
	w.must(err)
	for _, loss := range losses {
		if _, excused := w.newAtPowerLoss.Load(wire.TopicPartition{Topic: loss.Topic, Partition: loss.Partition}); !excused {
			w.history.add("check", "the possible loss of %s-%d is not that of a new log", loss.Topic, loss.Partition)
			w.history.violate(falseAlarm, "a possible loss is reported")
		}
	}
}
