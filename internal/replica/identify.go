package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
)

// A log whose topic id is not the controller's, and that is too new to be a deleted
// topic's, is not opened. Either its partition.metadata is corrupt, or a clock or a file
// time misleads, or the topic got a new id in ZooKeeper. The replicas that serve the topic
// under the controller's id decide. If one has an identical batch, the log is the topic's
// and its id is rewritten. If one has all committed records without that, the log is set
// aside and replicated again. Otherwise it may be the only copy, and stays as it is. A log whose
// manifest has the controller's id does not get here.

// idDoubt is a log with another topic id than the controller's.
type idDoubt struct {
	log  *storage.Log
	id   wire.UUID // the controller's
	view *View     // the role that the controller has assigned
}

type verdict int

const (
	undecided verdict = iota
	superseded
	sameTopic
)

func (m *Manager) doubtLocked(tp wire.TopicPartition, id wire.UUID, v *View) {
	if log, ok := m.o.Storage.Log(tp); ok {
		m.mu.doubts[tp] = &idDoubt{log, id, v}
		m.idDoubted.Wake()
	}
}

// currentDoubtsLocked forgets the logs that were opened or deleted, and returns the rest.
func (m *Manager) currentDoubtsLocked() map[wire.TopicPartition]*idDoubt {
	maps.DeleteFunc(m.mu.doubts, func(_ wire.TopicPartition, d *idDoubt) bool { return !m.unopenedLocked(d) })
	return maps.Clone(m.mu.doubts)
}

func (m *Manager) unopenedLocked(d *idDoubt) bool {
	log, _ := m.o.Storage.Log(d.log.Partition())
	return log == d.log && m.Partition(log.Partition()) == nil
}

// Unidentified is a log that is not opened because it has another id than its topic.
type Unidentified struct {
	Log     *storage.Log
	TopicID wire.UUID // the controller's
}

// Unidentified returns the logs whose topic id was in doubt at the last attempt, by partition.
// It does not wait for a role change, which a slow disk can hold up.
func (m *Manager) Unidentified() []Unidentified {
	if all := m.unidentified.Load(); all != nil {
		return *all
	}
	return nil
}

// publishDoubts returns the current doubts, and updates Unidentified.
func (m *Manager) publishDoubts() map[wire.TopicPartition]*idDoubt {
	m.mu.Lock()
	defer m.mu.Unlock()
	doubts := m.currentDoubtsLocked()
	var all []Unidentified
	for _, d := range doubts {
		all = append(all, Unidentified{d.log, d.id})
	}
	slices.SortFunc(all, func(a, b Unidentified) int {
		return cmp.Compare(a.Log.Partition().Partition, b.Log.Partition().Partition)
	})
	m.unidentified.Store(&all)
	return doubts
}

// identifyLogs resolves doubts, with backoff, until ctx ends.
func (m *Manager) identifyLogs(ctx context.Context) {
	var retry <-chan time.Time
	for backoff := repairInterval; ; {
		select {
		case <-m.idDoubted:
			backoff = repairInterval
		case <-retry:
			backoff = pacing.Double(backoff, maxRepairBackoff)
		case <-ctx.Done():
			return
		}
		doubts := m.publishDoubts()
		resolved := false
		for _, d := range doubts {
			resolved = m.resolve(d, m.askPeers(ctx, d)) || resolved
		}
		if resolved {
			m.publishDoubts()
			m.cluster.NotifyLogDirEvent(ctx)
		}
		if retry = nil; len(doubts) > 0 {
			retry = time.After(backoff)
		}
	}
}

// resolve applies a verdict, and reports whether the partition can be opened now.
func (m *Manager) resolve(d *idDoubt, v verdict) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	tp := d.log.Partition()
	switch {
	case m.mu.doubts[tp] != d || !m.unopenedLocked(d):
		return false
	case v == sameTopic:
		d.log.RewriteTopicID(d.id)
	case v == superseded && (m.Lost(tp) || !slices.Contains(d.view.ISR, m.o.BrokerID)): // an empty log must not lead
		dir, err := m.o.Storage.SetAsideLog(d.log)
		if err != nil {
			m.o.Logger.Error("failed to set aside a log with another topic id", "partition", tp.String(), "err", err)
			return false
		}
		m.o.Logger.Warn("set aside a log with another topic id; replicating the partition again", "partition", tp.String(), "dir", dir)
	default:
		return false
	}
	delete(m.mu.doubts, tp)
	return true
}

func (m *Manager) askPeers(ctx context.Context, d *idDoubt) (v verdict) {
	p := newPartition(m, d.log.Partition(), nil)
	for _, id := range without(d.view.Replicas, []int32{m.o.BrokerID}) {
		peer := p.newRepairPeer(ctx, id)
		// Without a leader no high watermark rises, and the election may be waiting for this log.
		if v = max(v, d.compare(peer, false)); v != sameTopic && d.compare(peer, true) == sameTopic {
			v = sameTopic
		}
		if peer.conn.Close(); v == sameTopic {
			break
		}
	}
	return v
}

// compare looks for a common batch from the log's end backwards, in doubling steps. With
// uncommitted, the only verdict that holds is sameTopic.
func (d *idDoubt) compare(peer *repairPeer, uncommitted bool) (v verdict) {
	start := d.log.StartOffset()
	last := max(d.log.EndOffset()-1, start)
	for offset := last; ; offset = max(offset-max(last-offset, 1), start) {
		set, err := peer.fetch(d.id, offset, uncommitted)
		if err != nil && !errors.Is(err, wire.OffsetOutOfRange) && !errors.Is(err, storage.ErrPeerDamaged) {
			return undecided
		}
		for s := record.Split(set); s.Next(); {
			if d.holds(s.Batch()) {
				return sameTopic
			}
		}
		reachesEnd := offset == last && (len(set) > 0 || err == nil && last == d.log.EndOffset())
		if reachesEnd || peer.id == d.view.LeaderID && !errors.Is(err, storage.ErrPeerDamaged) {
			v = superseded
		}
		if offset == start {
			return v
		}
	}
}

// holds reports whether the log has the batch, with its offset, epoch and timestamps.
func (d *idDoubt) holds(b record.Batch) bool {
	s, err := d.log.Read(b.BaseOffset(), len(b), d.log.EndOffset(), false)
	if err != nil {
		return false
	}
	defer s.Release()
	own := make([]byte, s.Len)
	n, _ := s.ReadAt(own, 0) // a short read does not match
	return bytes.Equal(own[:n], b)
}
