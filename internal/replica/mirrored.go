package replica

import (
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// WriteMode says who may append to a partition.
type WriteMode int8

// The write modes.
const (
	Writable WriteMode = iota // clients and coordinators
	Mirrored                  // only a Mirror
	Frozen                    // only Mirror.Rewind and Mirror.Finish
)

var (
	// ErrReadOnly rejects an append to a partition that is not Writable.
	ErrReadOnly = fmt.Errorf("topic is read-only while it is mirrored or restored: %w", wire.PolicyViolation)
	// ErrEpochInUse rejects a leader's truncation in an epoch that has records. Followers
	// could not distinguish those from the records that would replace them.
	ErrEpochInUse = errors.New("waiting for a new leader epoch")
	// ErrOnlyRemote rejects a truncation of records that are only in the remote store.
	ErrOnlyRemote = errors.New("the logs differ at records that are only in tiered storage here; " +
		"delete the topic here to copy it again")

	errMayResume = errors.New("the leader is looking for its records in tiered storage")
	errWriteMode = errors.New("the state of the link has changed")
	errComparing = errors.New("the leader is comparing its log with its followers")
)

// WriteMode returns who may append now.
func (p *Partition) WriteMode() WriteMode {
	if p.m.o.WriteMode == nil {
		return Writable
	}
	return p.m.o.WriteMode(p)
}

// Mirror changes a leader's log to match one in another cluster, during one leader epoch.
type Mirror struct {
	*Partition
	Epoch int32
}

// check returns an error unless the log may be changed. The caller holds role.
func (m Mirror) check(mode WriteMode) error {
	if _, code := m.Leading(m.Epoch); code != wire.None {
		return code
	}
	if m.WriteMode() != mode {
		return errWriteMode
	}

	// Until now, the topic's clients were in another cluster. It must not seem unused as soon as the copy ends.
	m.Hosted().restartWatch()

	end := m.log.EndOffset()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.holdsLocked(true) {
		return errComparing
	}
	m.mu.isr.appending(end)
	return nil
}

// exclusively runs f while nothing else appends, and then wakes all waiters.
func (m Mirror) exclusively(mode WriteMode, f func() error) error {
	defer m.changed()
	m.role.Lock()
	defer m.role.Unlock()
	if err := m.check(mode); err != nil {
		return err
	}
	return f()
}

// AppendBatches appends whole v2 batches at their own offsets, and writes the leader epoch into them.
func (m Mirror) AppendBatches(set []byte) error {
	if t := m.tiered(); t != nil && t.MayResume() {
		return errMayResume
	}
	for s := record.Split(set); s.Next(); {
		s.Batch().SetLeaderEpoch(m.Epoch)
	}
	m.role.RLock()
	info := storage.AppendInfo{FirstOffset: m.log.EndOffset()}
	err := m.check(Mirrored)
	if err == nil {
		err = m.log.OwnCompaction()
	}
	if err == nil {
		m.mayBeStale.Store(false)
		err = appendSet(m.log, set)
	}
	info.LastOffset = m.log.EndOffset() - 1
	m.role.RUnlock()
	if err != nil {
		return err
	}
	m.CountAppend(&info, len(set))
	info.SyncDeferred = m.log.CommitEnd() <= info.LastOffset
	m.appended(&info, len(set))
	return m.KeepPaceWithDisk()
}

// RaiseStart deletes the committed records below an offset. If that is beyond the log end
// offset, the log restarts there.
func (m Mirror) RaiseStart(offset int64) error {
	if offset <= m.log.EndOffset() {
		offset = min(offset, m.hw.Load())
	}
	if offset <= m.Records().StartOffset() {
		return nil
	}

	t := m.tiered()
	if t != nil && t.MayResume() {
		return errMayResume
	}

	defer m.StartMoved()
	return m.exclusively(Mirrored, func() error {
		restarts := offset > m.log.EndOffset()
		if restarts {
			m.mayBeStale.Store(false)
			if err := m.log.TruncateFullyAndStartAt(offset); err != nil {
				return err
			}
			if err := m.log.AssignEpoch(m.Epoch); err != nil {
				return err
			}
		}

		if t != nil {
			t.FollowStart(offset)
		}
		if t != nil && !restarts { // the catalog comes first
			return nil
		}
		return m.log.RaiseStartOffset(offset)
	})
}

// Expired returns the offset below which the topic's own retention keeps nothing.
func (m Mirror) Expired() (int64, error) {
	if t := m.tiered(); t != nil {
		return t.Expired(), nil
	}
	settings := m.log.Config()
	return m.log.ExpiredBelow(storage.Limits{Ms: settings.RetentionMs, Bytes: settings.RetentionBytes})
}

// AwaitsStore is [TieredLog.Backlog], or false if the topic is not tiered.
func (m Mirror) AwaitsStore() (waits bool, cause error) {
	if t := m.tiered(); t != nil {
		return t.Backlog()
	}
	return false, nil
}

// Truncate sets the records from an offset on aside, committed ones too. Followers then diverge,
// as after an unclean election. Nothing may be appended until the log is Replicated.
func (m Mirror) Truncate(offset int64) error { return m.truncate(Mirrored, offset) }

// Rewind is Truncate for a partition that is no longer copied, and has no final markers yet.
func (m Mirror) Rewind(offset int64) error { return m.truncate(Frozen, offset) }

// CopyTruncations counts how often Truncate or Rewind has removed records. After each, committed offsets
// are used again, although the leader is the same.
func (p *Partition) CopyTruncations() int32 { return p.copyTruncations.Load() }

func (m Mirror) truncate(mode WriteMode, offset int64) error {
	t := m.tiered()
	switch end := m.log.EndOffset(); {
	case t == nil || offset >= end:
		return m.truncateLocal(mode, offset)
	case end > m.View().EpochStart:
		return ErrEpochInUse
	case offset < m.log.Compaction().Cleaned: // as truncateLocal will
		offset = 0
	}
	if err := m.exclusively(mode, func() error { return nil }); err != nil {
		return err
	}
	return t.TruncateCopy(offset, func() error { return m.truncateLocal(mode, offset) })
}

func (m Mirror) truncateLocal(mode WriteMode, offset int64) error {
	return m.exclusively(mode, func() error {
		v, end := *m.view.Load(), m.log.EndOffset()
		if offset >= end {
			return nil
		}

		// Followers find a divergence by leader epoch. They could not tell records of this epoch from their replacements.
		if end > v.EpochStart {
			return ErrEpochInUse
		}
		if offset < m.log.Compaction().Cleaned { // invariant 16
			offset = 0
		}

		m.mayBeStale.Store(false)
		m.log.SetHighWatermark(min(m.hw.Load(), offset)) // first, as in rewind
		if err := m.log.TruncateTo(offset); err != nil {
			return err
		}

		// The epoch has no records, so it now starts at the new log end. The log end offsets that were noted at the
		// followers' last fetches are from before the truncation, and must not be compared with their next ones.
		v.EpochStart = m.log.EndOffset()
		m.mu.Lock()
		for i := range m.mu.isr.followers {
			m.mu.isr.followers[i].endAtFetch = -1
		}
		m.hw.Store(min(m.hw.Load(), v.EpochStart))
		m.view.Store(&v)
		m.mu.Unlock()
		m.copyTruncations.Add(1)

		// The log is truncated by now. Its epoch and its compaction state each follow, even if the other fails.
		return errors.Join(m.log.AssignEpoch(m.Epoch), m.log.OwnCompaction())
	})
}

// Finish appends the markers that the log's producers need, and fsyncs the log.
func (m Mirror) Finish(markers func([]storage.ProducerInfo) []record.Batch) error {
	err := m.exclusively(Frozen, func() error {
		producers, err := m.log.Producers()
		if err != nil {
			return err
		}
		m.mayBeStale.Store(false) // adopted records would come after the markers
		for _, b := range markers(producers) {
			request := storage.AppendRequest{Records: b, LeaderEpoch: m.Epoch, LogAppendTime: -1, Origin: storage.Coordinator}
			if _, err := m.log.Append(request); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return m.log.Flush()
}

// Replicated reports whether the whole log is committed, and every log of the ISR ends where it does.
func (m Mirror) Replicated() bool {
	end := m.log.EndOffset()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, code := m.Leading(m.Epoch); code != wire.None || m.hw.Load() != end {
		return false
	}
	differs := func(f follower) bool { return f.end != end && m.mu.isr.inMaximal(f.id) }
	return !slices.ContainsFunc(m.mu.isr.followers, differs)
}
