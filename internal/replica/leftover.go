package replica

import (
	"errors"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrInUse reports that a Leftover may be a replica, so nothing was done to it.
var ErrInUse = errors.New("the log may be in use")

// Leftover is what this broker had of a partition at one moment. A caller takes it before it
// reads the assignment, so that a replica which is assigned after that read is left alone.
type Leftover struct {
	Log  *storage.Log // nil if there was none
	view *View        // nil if the partition had no role
}

// Leftover returns the log of a partition, if it belongs to the topic with this id.
func (m *Manager) Leftover(tp wire.TopicPartition, id wire.UUID) Leftover {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.leftoverLocked(tp)
	if l.Log == nil || l.Log.CorrectedTopicID(id) != id {
		return Leftover{}
	}
	return l
}

func (m *Manager) leftoverLocked(tp wire.TopicPartition) (l Leftover) {
	l.Log, _ = m.o.Storage.Log(tp)
	if p := m.Partition(tp); p != nil {
		l.view = p.View()
	}
	return l
}

// RemovedBy returns the logs with records that a request would delete, unless it says that their topic is deleted.
func (m *Manager) RemovedBy(r *kmsg.StopReplicaRequest) (removed []Leftover) {
	m.mu.Lock()
	defer m.mu.Unlock()
	EachStop(r, func(topic string, partition, epoch int32, del bool) {
		if !del || epoch == leaderEpochOfDelete {
			return
		}
		l := m.leftoverLocked(wire.TopicPartition{Topic: topic, Partition: partition})
		fenced := l.view != nil && epoch != -1 && epoch < l.view.LeaderEpoch
		if !fenced && l.Log != nil && l.Log.Err() == nil && l.Log.EndOffset() > 0 {
			removed = append(removed, l)
		}
	})
	return removed
}

// MatchedEpoch returns the last leader epoch in which a partition's leader was seen to have all
// records of the local log. It is 0 if there was none since startup.
func (m *Manager) MatchedEpoch(tp wire.TopicPartition) int32 {
	if p := m.Partition(tp); p != nil {
		return p.matchedEpoch.Load()
	}
	return 0
}

// DeleteLeftover deletes the log as StopReplica would. The caller makes that durable.
func (m *Manager) DeleteLeftover(l Leftover) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	tp := l.Log.Partition()
	if m.leftoverLocked(tp) != l {
		return ErrInUse
	}
	return m.stopLocked(tp, leaderEpochOfDelete, true).Err()
}

// SetAsideLeftover renames the log to a stray directory.
func (m *Manager) SetAsideLeftover(l Leftover) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	tp := l.Log.Partition()
	if m.leftoverLocked(tp) != l {
		return ErrInUse
	}
	if p := m.Partition(tp); p != nil {
		m.table.remove(p)
		p.end(Gone)
	}
	dir, err := m.o.Storage.SetAsideLog(l.Log)
	if err != nil {
		return err
	}
	m.forgetLostLocked(tp)
	m.events.Warn("set aside the log of a removed replica; its partition is offline or may have lost records",
		"partition", tp.String(), "dir", dir)
	return nil
}
