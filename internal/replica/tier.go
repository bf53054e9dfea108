package replica

import (
	"context"
	"errors"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// ErrPending means that remote records are being downloaded. The partition's subscribers are
// notified when the call is worth repeating.
var ErrPending = errors.New("remote records are being downloaded")

// Records is a partition's log as consumers see it. The methods are those of storage.Log.
// Only OffsetForTimestamp waits for a remote store.
type Records interface {
	StartOffset() int64
	Read(offset int64, maxBytes int, upTo int64, minOne bool) (storage.Slice, error)
	AbortedTransactions(from, upTo int64) ([]storage.AbortedTxn, error)
	OffsetForTimestamp(ts int64) (storage.TimestampOffset, bool, error)
	EndOffsetForEpoch(epoch int32) storage.EpochEnd
}

// TieredLog is a log whose oldest records are in a remote store. Replication and repair know
// only its local part.
type TieredLog interface {
	Records
	// Earliest waits for the log start offset, of which StartOffset may be a lower bound.
	Earliest(ctx context.Context) (int64, error)
	// Deletable returns how far, up to offset, a follower may delete local records. It does
	// not block, and has the rest checked for a later call.
	Deletable(offset int64) int64
	// MayResume reports whether an append to an emptied or restored log could take the offsets of remote records.
	MayResume() bool

	// The rest serves a leader that is a [Mirror].

	// FollowStart has the log start offset raised soon. It does not block.
	FollowStart(offset int64)
	// Expired returns the offset below which the topic's own retention kept nothing when it was last applied.
	Expired() int64
	// Backlog reports whether appends should wait for the store, and the error with which that fails.
	Backlog() (waits bool, cause error)
	// TruncateCopy sets the remote records from an offset on aside, and then calls truncateLocal.
	TruncateCopy(offset int64, truncateLocal func() error) error
}

// tiered returns nil unless the topic is tiered.
func (p *Partition) tiered() TieredLog {
	if p.m.o.Tier == nil {
		return nil
	}
	return p.m.o.Tier(p)
}

// Records returns the partition's records in both tiers. Its log must not be nil.
func (p *Partition) Records() Records {
	if t := p.tiered(); t != nil {
		return t
	}
	return p.log
}

// Earliest returns a leader's log start offset across both tiers.
func (p *Partition) Earliest(ctx context.Context) (int64, error) {
	if t := p.tiered(); t != nil {
		return t.Earliest(ctx)
	}
	return p.log.StartOffset(), nil
}

// deletable returns how far a follower may follow its leader's local start offset.
func (p *Partition) deletable(offset int64) int64 {
	if t := p.tiered(); t != nil && offset > p.log.SharedStart() {
		return t.Deletable(offset)
	}
	return offset
}

// RaiseLocalStart deletes the local records below an offset, if this broker still leads as in v.
func (p *Partition) RaiseLocalStart(v *View, offset int64) error {
	if offset <= p.log.SharedStart() {
		return nil
	}
	defer p.StartMoved()
	p.role.RLock()
	defer p.role.RUnlock()
	if _, code := p.Leading(v.LeaderEpoch); code != wire.None {
		return wire.NotLeaderOrFollower
	}
	return p.log.RaiseStartOffset(offset)
}

// ResumeAt empties the log and starts it at a later offset, below which the remote store has every
// record, with these markers. It fails unless this broker still leads as in v, and the log still ends at end.
func (p *Partition) ResumeAt(v *View, end, offset int64, markers [][]byte) error {
	defer p.StartMoved()

	// This is deferred before the lock is taken, so that the high watermark advances after p.role is released.
	var last storage.AppendInfo
	var bytes int
	defer func() {
		if bytes > 0 {
			p.advance(last.LastOffset+1, bytes)
		}
	}()

	p.role.Lock()
	defer p.role.Unlock()
	if _, code := p.Leading(v.LeaderEpoch); code != wire.None || p.Comparing() || p.log.EndOffset() != end {
		return wire.NotLeaderOrFollower
	}

	p.mayBeStale.Store(false) // as after an append
	if err := p.log.TruncateFullyAndStartAt(offset); err != nil {
		return err
	}
	if err := p.log.AssignEpoch(v.LeaderEpoch); err != nil || len(markers) == 0 {
		return err
	}

	for _, marker := range markers {
		info, err := p.log.Append(storage.AppendRequest{
			Records: marker, LeaderEpoch: v.LeaderEpoch, LogAppendTime: -1, Origin: storage.Coordinator,
		})
		if err != nil {
			return err
		}
		last, bytes = info, bytes+len(marker)
	}
	return p.log.Flush()
}

// errNotUploaded delays a follower that would have to drop its whole log.
var errNotUploaded = errors.New("the remote store has not confirmed the records below the leader's local start offset")

// producersIn returns the producer snapshot beside a leader's earliest offset, or nil.
func producersIn(earliest listedOffset) (snapshot []byte) {
	earliest.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == wire.ProducersTag {
			snapshot = value
		}
	})
	return snapshot
}
