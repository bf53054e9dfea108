package replica

import (
	"context"
	"errors"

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
