package replica

import (
	"context"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Rebuild asks for an offline replica to be replaced by an empty one in dir, which then copies
// its leader. Only the controller knows whether the old log is dispensable, so the decision is
// left to its next LeaderAndIsr request.
func (m *Manager) Rebuild(p *Partition, dir string) wire.Code {
	if m.cluster == nil || m.cluster.NotifyLogDirEvent == nil {
		return wire.KafkaStorageError
	}
	if err := m.o.Storage.Prefer(p.TopicPartition, dir); err != nil {
		return storage.Code(err)
	}
	p.rebuild.Store(true)
	m.rebuildRequested.Wake()
	return wire.None
}

// MayHaveReplacedOfflineLogs reports whether a log was created while a directory was offline,
// which may hold an earlier log of the same partition.
func (m *Manager) MayHaveReplacedOfflineLogs() bool { return m.replacedOffline.Load() }

// announceRebuilds makes the controller send those requests, until ctx ends.
func (m *Manager) announceRebuilds(ctx context.Context) {
	for {
		select {
		case <-m.rebuildRequested:
			m.cluster.NotifyLogDirEvent(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// applyOfflineLocked handles a LeaderAndIsr request for an offline replica. It rebuilds the
// replica if that was requested, another one leads, and no election can take this one for complete.
func (m *Manager) applyOfflineLocked(p *Partition, id wire.UUID, s *kmsg.LeaderAndISRRequestTopicPartition) wire.Code {
	self, tp := m.o.BrokerID, p.TopicPartition
	follows := s.Leader >= 0 && s.Leader != self && slices.Contains(s.Replicas, self)
	electable := slices.Contains(s.ISR, self) || slices.Contains(wire.Int32sIn(&s.UnknownTags, wire.EligibleTag), self)
	stale := s.LeaderEpoch < p.View().LeaderEpoch
	if stale || !p.rebuild.Swap(false) || !follows || electable {
		return wire.KafkaStorageError
	}
	if err := m.o.Storage.Abandon(tp); err != nil {
		m.events.Warn("failed to rebuild an offline replica", "partition", tp.String(), "err", err)
		return wire.KafkaStorageError
	}
	m.events.Info("rebuilding an offline replica in another log directory", "partition", tp.String())
	m.table.remove(p)
	p.end(Gone)
	empty := *s
	empty.IsNew = true
	return m.changeRoleLocked(nil, tp, id, &empty)
}
