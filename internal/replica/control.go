package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ApplyLeaderAndISR handles a LeaderAndIsr request of any version (Kafka's
// ReplicaManager.becomeLeaderOrFollower). A request from a stale controller, or for another registration
// of this broker, changes nothing. Otherwise each partition is applied by itself and has its own result.
func (m *Manager) ApplyLeaderAndISR(r *kmsg.LeaderAndISRRequest) *kmsg.LeaderAndISRResponse {
	m.mu.Lock()
	defer m.mu.Unlock()

	rejected := m.CheckController(r.ControllerEpoch, r.BrokerEpoch)
	resp := r.ResponseKind().(*kmsg.LeaderAndISRResponse)
	resp.SetVersion(r.Version)
	resp.ErrorCode = int16(rejected)

	apply := func(topic string, id wire.UUID, s *kmsg.LeaderAndISRRequestTopicPartition) kmsg.LeaderAndISRResponseTopicPartition {
		out := kmsg.LeaderAndISRResponseTopicPartition{Topic: topic, Partition: s.Partition, ErrorCode: int16(rejected)}
		switch tp := (wire.TopicPartition{Topic: topic, Partition: s.Partition}); {
		case rejected != wire.None:
		case m.declinesLocked(tp, s):
			// The log has lost records, and the followers would truncate to it if this broker led.
			// A controller that has received the report of that loss elects it knowingly, and is obeyed.
			// This is the one error that makes a Kafka controller take the replica offline.
			out.ErrorCode = int16(wire.KafkaStorageError)
			out.UnknownTags.Set(wire.ExtensionTag, wire.LogEnd{Epoch: -1, Lost: true}.Encode())
		default:
			out.ErrorCode = int16(m.applyLocked(topic, id, s))
			// The response also carries what the controller needs from this replica: its log end for an
			// election, a request to hand over leadership, and a request to delay the removal of replicas.
			m.reportLocked(tp, s, &out)
			m.yieldLocked(tp, &out)
			m.holdRemovalLocked(tp, s, &out)
		}
		return out
	}

	for i := range r.PartitionStates { // v0 and v1
		s := &r.PartitionStates[i]
		resp.Partitions = append(resp.Partitions, apply(s.Topic, wire.UUID{}, s))
	}

	for i := range r.TopicStates {
		t := &r.TopicStates[i]
		of := kmsg.LeaderAndISRResponseTopic{TopicID: t.TopicID}
		of.Partitions = slices.Grow(of.Partitions, len(t.PartitionStates))
		for j := range t.PartitionStates {
			of.Partitions = append(of.Partitions, apply(t.Topic, t.TopicID, &t.PartitionStates[j]))
		}

		// Only version 5 and later group the results by topic.
		if r.Version >= 5 {
			resp.Topics = append(resp.Topics, of)
		} else {
			resp.Partitions = append(resp.Partitions, of.Partitions...)
		}
	}
	return resp
}

func (m *Manager) applyLocked(topic string, id wire.UUID, s *kmsg.LeaderAndISRRequestTopicPartition) wire.Code {
	tp := wire.TopicPartition{Topic: topic, Partition: s.Partition}
	if s.Partition < 0 || s.Partition >= maxPartitions {
		m.o.Logger.Warn("ignoring LeaderAndIsr request with an invalid partition index", "partition", tp.String())
		return wire.UnknownTopicOrPartition
	}

	p := m.Partition(tp)
	epoch := int32(-1)
	if p != nil {
		v := p.view.Load()
		if v.Role == Offline {
			return m.applyOfflineLocked(p, id, s)
		}
		if has := p.log.TopicID(); !id.IsZero() && !has.IsZero() && has != id {
			m.o.Logger.Error("topic id in LeaderAndIsr request does not match the log",
				"partition", tp.String(), "log", has.String(), "request", id.String())
			return wire.InconsistentTopicID
		}
		epoch = v.LeaderEpoch
	}

	switch {
	case s.LeaderEpoch < epoch:
		m.events.Count("ignoring LeaderAndIsr request with a stale leader epoch", nil,
			"partition", tp.String(), "epoch", epoch, "request", s.LeaderEpoch)
		return wire.StaleControllerEpoch
	case s.LeaderEpoch == epoch && p != nil:
		return m.sameEpochLocked(p, id)
	case !slices.Contains(s.Replicas, m.o.BrokerID):
		m.o.Logger.Warn("ignoring LeaderAndIsr request: this broker is not a replica",
			"partition", tp.String(), "replicas", s.Replicas)
		return wire.UnknownTopicOrPartition
	}

	return m.changeRoleLocked(p, tp, id, s)
}

// sameEpochLocked handles a request for the current leader epoch. The controller may
// add or drop a topic id without a new epoch, when inter.broker.protocol.version
// crosses 2.8. Everything else has been applied already.
func (m *Manager) sameEpochLocked(p *Partition, id wire.UUID) wire.Code {
	if was := p.unnamedID.Swap(id.IsZero()); was != id.IsZero() {
		m.updateFetcher(p)
	}

	has := p.log.TopicID()
	switch {
	case !id.IsZero() && has.IsZero():
		if err := p.log.SetTopicID(id); err != nil {
			return storage.Code(err)
		}
		m.table.setID(p.Topic, id)
		m.updateFetcher(p)
		return wire.None
	case id.IsZero() && !has.IsZero():
		return wire.None
	default:
		return wire.StaleControllerEpoch
	}
}

// changeRoleLocked makes this broker the leader or a follower of a partition in a new leader epoch.
// p is nil if the partition is not in the table yet. Its log is then opened or created, and the partition
// enters the table only once it has a role, which is Offline if the log may be in an offline directory.
func (m *Manager) changeRoleLocked(p *Partition, tp wire.TopicPartition, id wire.UUID, s *kmsg.LeaderAndISRRequestTopicPartition) wire.Code {
	v := &View{
		Role: Follower, LeaderID: s.Leader, LeaderEpoch: s.LeaderEpoch, PartitionEpoch: s.ZKVersion,
		ControllerEpoch: s.ControllerEpoch, EpochStart: -1,
		Replicas: slices.Clone(s.Replicas), ISR: slices.Clone(s.ISR),
		Adding: slices.Clone(s.AddingReplicas), Removing: slices.Clone(s.RemovingReplicas),
		Eligible: wire.Int32sIn(&s.UnknownTags, wire.EligibleTag),
		unclean:  s.LeaderRecoveryState != 0,
	}
	if s.Leader == m.o.BrokerID {
		v.Role = Leader
	}

	known := p != nil
	if !known {
		// An empty log that is created in another directory would be mistaken for the offline one. So only a
		// replica that the controller calls new gets a log, and the broker notes that it may now have two.
		if err := m.offlineLocked(tp); err != nil && s.IsNew {
			m.replacedOffline.Store(true)
		} else if err != nil {
			m.o.Logger.Error("partition is offline", "partition", tp.String(), "err", err)
			p = newPartition(m, tp, nil)
			v.Role = Offline
			p.view.Store(v)
			m.table.put(p)
			m.table.setID(p.Topic, id)
			m.roleChanged(p)
			return wire.KafkaStorageError
		}

		var c *config.Topic
		if m.o.Topic != nil {
			if c = m.o.Topic(tp.Topic); c == nil { // the cause has been logged
				return wire.UnknownServerError
			}
		}

		_, stored := m.o.Storage.Log(tp)
		log, err := m.openLocked(tp, id, c)
		// A log with another topic id may be the only copy of this topic's records. It stays as it is
		// until it has been compared with the other replicas; see identify.go.
		if errors.Is(err, storage.ErrInconsistentTopicID) {
			m.doubtLocked(tp, id, v)
		}
		if err != nil {
			m.o.Logger.Error("failed to open partition log", "partition", tp.String(), "err", err)
			return storage.Code(err)
		}

		p = newPartition(m, tp, log)
		p.doubtsEpoch = log.DoubtsLastEpoch()
		// A log that was already on disk may have lost its newest records without any sign. If it is elected,
		// it must adopt them from its followers rather than have them truncated (invariant 17).
		p.mayBeStale.Store(stored && m.cluster != nil && len(s.Replicas) > 1 && !m.Lost(tp))
	}

	// A broker that loses its replica forgets the topic's clients, so those that stay must not vouch for that time.
	if known && !slices.Equal(p.View().Replicas, v.Replicas) {
		p.Hosted().suspendWatch()
		m.table.changed.Wake()
	}

	p.unnamedID.Store(id.IsZero())
	// The election of a replica that may lack records is reported before become lets it serve.
	m.noteElectionLocked(p, s)
	if err := p.become(v); errors.Is(err, storage.ErrOffline) { // the directory failure has been logged
		return storage.Code(err)
	} else if err != nil {
		m.o.Logger.Error("failed to change partition role", "partition", tp.String(), "err", err)
		return storage.Code(err)
	}

	if !known {
		m.table.put(p)
	}
	if id.IsZero() {
		id = p.log.TopicID()
	}
	m.table.setID(p.Topic, id)
	p.changed()
	m.roleChanged(p)
	return wire.None
}

// offlineLocked returns an error if an offline directory holds, or may hold, the log
// of an existing partition. An empty log created elsewhere would be mistaken for it.
func (m *Manager) offlineLocked(tp wire.TopicPartition) error {
	log, known := m.o.Storage.Log(tp)
	for _, d := range m.o.Storage.Dirs() {
		if d.Err != nil && (!known || log.Dir() == d.Path) {
			return fmt.Errorf("its log may be in %s: %w", d.Path, d.Err)
		}
	}
	return nil
}

// openLocked returns a partition's log, creating it if necessary. A nil c selects the
// default config.
func (m *Manager) openLocked(tp wire.TopicPartition, id wire.UUID, c *config.Topic) (*storage.Log, error) {
	log, err := m.o.Storage.Create(tp, id, c)
	if vfs.NoSpace(err) {
		m.lackedSpace.Store(true)
	}
	if err != nil {
		return nil, err
	}
	if c != nil { // the config may have changed since the log was opened at startup
		log.SetConfig(c)
	}
	if !id.IsZero() && log.TopicID().IsZero() {
		return log, log.SetTopicID(id)
	}
	return log, nil
}

// SetAside renames the log of an earlier topic of the same name (see
// storage.Manager.SetAside) and removes the partition.
func (m *Manager) SetAside(tp wire.TopicPartition, id wire.UUID, created time.Time) (dir string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if dir, err = m.o.Storage.SetAside(tp, id, created); dir == "" || err != nil {
		return dir, err
	}
	if p := m.Partition(tp); p != nil {
		m.table.remove(p)
		p.end(Gone)
	}
	return dir, nil
}

// leaderEpochOfDelete in StopReplica means that the topic is being deleted; -1 comes
// from controllers that send no epoch. Both bypass the epoch check.
const leaderEpochOfDelete = -2

// StopReplica handles a StopReplica request of any version (Kafka's
// ReplicaManager.stopReplicas).
func (m *Manager) StopReplica(r *kmsg.StopReplicaRequest) *kmsg.StopReplicaResponse {
	m.mu.Lock()
	defer m.mu.Unlock()
	resp := r.ResponseKind().(*kmsg.StopReplicaResponse)
	resp.SetVersion(r.Version)
	if rejected := m.CheckController(r.ControllerEpoch, r.BrokerEpoch); rejected != wire.None {
		resp.ErrorCode = int16(rejected)
		return resp
	}
	deletedFrom := map[string][]int{} // for each log directory, indexes of resp.Partitions
	stop := func(topic string, partition, epoch int32, del bool) {
		tp := wire.TopicPartition{Topic: topic, Partition: partition}
		log, known := m.o.Storage.Log(tp)
		code := m.stopLocked(tp, epoch, del)
		if del && known && code == wire.None {
			deletedFrom[log.Dir()] = append(deletedFrom[log.Dir()], len(resp.Partitions))
		}
		resp.Partitions = append(resp.Partitions, kmsg.StopReplicaResponsePartition{
			Topic: topic, Partition: partition, ErrorCode: int16(code)})
	}
	EachStop(r, stop)
	if len(deletedFrom) > 0 {
		m.syncDeletions(deletedFrom, resp)
	}
	return resp
}

// EachStop calls stop for each partition of a request of any version.
func EachStop(r *kmsg.StopReplicaRequest, stop func(topic string, partition, epoch int32, del bool)) {
	for i := range r.Topics {
		t := &r.Topics[i]
		switch {
		case r.Version == 0:
			stop(t.Topic, t.Partition, -1, r.DeletePartitions)
		case r.Version < 3:
			for _, partition := range t.Partitions {
				stop(t.Topic, partition, -1, r.DeletePartitions)
			}
		default:
			for _, s := range t.PartitionStates {
				stop(t.Topic, s.Partition, s.LeaderEpoch, s.Delete)
			}
		}
	}
}

// syncDeletions makes the deletions durable, and fails those that a power loss could still undo.
func (m *Manager) syncDeletions(deletedFrom map[string][]int, resp *kmsg.StopReplicaResponse) {
	_ = m.o.Storage.SyncDeletions() // a failure takes the directory offline
	for _, d := range m.o.Storage.Dirs() {
		if d.Err == nil {
			continue
		}
		for _, i := range deletedFrom[d.Path] {
			resp.Partitions[i].ErrorCode = int16(wire.KafkaStorageError)
		}
	}
}

func (m *Manager) stopLocked(tp wire.TopicPartition, epoch int32, del bool) wire.Code {
	p := m.Partition(tp)
	if p != nil {
		v := p.view.Load()
		if v.Role == Offline {
			return wire.KafkaStorageError
		}
		if epoch != -1 && epoch != leaderEpochOfDelete && epoch < v.LeaderEpoch {
			return wire.FencedLeaderEpoch
		}
		if !del {
			p.stop()
			return wire.None
		}
		m.table.remove(p)
		p.end(Gone)
	}

	if !del {
		return wire.None
	}
	m.forgetLostLocked(tp)
	if err := m.offlineLocked(tp); err != nil {
		m.events.Warn("cannot delete a partition while a log directory is offline", "partition", tp.String(), "err", err)
		return wire.KafkaStorageError
	}

	// Even without a partition, a log may be left from before a restart.
	if err := m.o.Storage.Delete(tp); err != nil && storage.Code(err) != wire.NotLeaderOrFollower {
		m.o.Logger.Error("failed to delete partition log", "partition", tp.String(), "err", err)
		return storage.Code(err)
	}
	return wire.None
}
