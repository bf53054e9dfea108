package tier

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tier/catalog"
)

// MaxWait is how long a request for offsets should wait for the store to make progress. Its downloads go on for the retry.
const MaxWait = 5 * time.Second

const catalogPoll = 5 * time.Millisecond

// await waits for a new leader's first attempt to read the catalog.
func (l *Log) await(ctx context.Context) (*state, error) {
	for {
		s, err := l.current()
		if !errors.Is(err, replica.ErrPending) || l.m.ctx.Err() != nil || !pacing.Sleep(ctx, catalogPoll) {
			return s, err
		}
	}
}

// Earliest implements replica.TieredLog.
func (l *Log) Earliest(ctx context.Context) (int64, error) {
	if l.local.StartOffset() == 0 && !l.MayResume() {
		return 0, nil
	}
	_, err := l.await(ctx)
	return l.StartOffset(), err
}

// Uploaded returns the offset after the remote records. found is false if there are none.
func (l *Log) Uploaded(ctx context.Context) (end int64, found bool, err error) {
	s, err := l.await(ctx)
	if err != nil {
		return -1, false, err
	}
	return s.End, s.End > s.Start, nil
}

func (l *Log) localEpochs() (epochs []catalog.Epoch) {
	for epoch, start := range l.local.EpochStarts() {
		epochs = append(epochs, catalog.Epoch{Epoch: epoch, Start: start})
	}
	return epochs
}

// EpochForOffset returns the leader epoch of an offset, or -1.
func (l *Log) EpochForOffset(offset int64) int32 {
	epoch := l.local.EpochForOffset(offset)
	if s, err := l.current(); err == nil && epoch < 0 {
		return catalog.EpochAt(s.Epochs, offset)
	}
	return epoch
}

// EndOffsetForEpoch is that of storage.Log across both tiers. Without a catalog that reaches the
// local start, remote epochs seem to end there, so that nobody truncates below it.
func (l *Log) EndOffsetForEpoch(epoch int32) storage.EpochEnd {
	end := l.local.EndOffsetForEpoch(epoch)
	localStart := l.local.StartOffset()
	s, err := l.current()
	if err != nil || end.EndOffset < 0 || end.EndOffset > localStart || s.End < localStart {
		return end
	}
	for _, e := range s.Epochs {
		if e.Epoch > epoch {
			end.EndOffset = min(end.EndOffset, max(e.Start, s.Start))
			break
		}
		// DeleteRecords can skip records that were never uploaded, and whose epochs the catalog lacks.
		// So an epoch whose records are all deleted does not show that no later one followed it.
		first := max(e.Start, s.Start)
		if first < s.End && catalog.EpochAt(s.Epochs, first) == e.Epoch {
			end.Epoch = e.Epoch
		}
	}
	return end
}

// KnowsEndOf reports whether [Log.EndOffsetForEpoch] is exact for an epoch.
func (l *Log) KnowsEndOf(epoch int32) bool {
	localStart := l.local.StartOffset()
	if s, err := l.current(); err == nil && l.checkGap(s, localStart) == nil {
		return true
	}
	local := l.localEpochs()
	return len(local) > 0 && local[0].Epoch <= epoch
}

// OffsetForTimestamp is [Log.Search] with a wait of MaxWait.
func (l *Log) OffsetForTimestamp(ts int64) (storage.TimestampOffset, bool, error) {
	ctx, cancel := context.WithTimeout(l.m.ctx, MaxWait)
	defer cancel()
	return l.Search(ctx, ts)
}

// Search finds the first record with a timestamp of at least ts.
func (l *Log) Search(ctx context.Context, ts int64) (storage.TimestampOffset, bool, error) {
	at, found, err := l.local.OffsetForTimestamp(ts) // first, because records move from here to there
	if err != nil || l.local.StartOffset() == 0 {
		return at, found, err
	}
	err = l.eachSince(ctx, ts, func(remote storage.TimestampOffset) bool {
		at, found = remote, true
		return false
	})
	return at, found, err
}

// MaxTimestamp finds the first record with the largest timestamp.
func (l *Log) MaxTimestamp(ctx context.Context) (storage.TimestampOffset, bool, error) {
	at, found, err := l.local.MaxTimestamp()
	if err != nil || l.local.StartOffset() == 0 {
		return at, found, err
	}
	s, err := l.await(ctx)
	if err != nil {
		return at, false, err
	}
	// The largest timestamp of an entry that begins below the log start may be a deleted record's.
	least, most := max(at.Timestamp, 0), int64(0)
	for _, e := range slices.Concat(s.Pages, s.Segments) {
		if most = max(most, e.MaxTimestamp); e.Base >= s.Start {
			least = max(least, e.MaxTimestamp)
		}
	}
	if first, ok, err := l.Search(ctx, max(least, most)); ok || err != nil {
		return first, ok, err
	}
	err = l.eachSince(ctx, least, func(remote storage.TimestampOffset) bool {
		earlier := remote.Timestamp == at.Timestamp && remote.Offset < at.Offset
		if !found || earlier || remote.Timestamp > at.Timestamp {
			at, found = remote, true
		}
		return true
	})
	return at, found, err
}

var errStop = errors.New("stop")

// eachSince visits the records below the local start that have a timestamp of at least ts, until
// visit returns false.
func (l *Log) eachSince(ctx context.Context, ts int64, visit func(storage.TimestampOffset) bool) error {
	localStart := l.local.StartOffset()
	s, err := l.await(ctx)
	if err != nil {
		return err
	}

	r := l.waitingReader(ctx, s)
	for c, err := range r.chunks(s.Start, localStart, ts) {
		if err != nil {
			return err
		}
		e, err := r.batches(c)
		if err != nil {
			return err
		}

		for batches := record.Split(e.value.([]byte)); err == nil && batches.Next(); {
			b := batches.Batch()
			if b.MaxTimestamp() < ts || b.LastOffset() >= min(localStart, c.segment.End) {
				continue
			}
			err = b.Each(0, func(r *record.Record) error {
				at := storage.TimestampOffset{Timestamp: r.Timestamp, Offset: r.Offset, LeaderEpoch: b.LeaderEpoch()}
				if r.Timestamp >= ts && r.Offset >= s.Start && !visit(at) {
					return errStop
				}
				return nil
			})
		}

		if l.m.chunks.unpin(e, true); errors.Is(err, errStop) {
			return nil
		} else if err != nil {
			return err
		}
	}

	return l.checkGap(s, localStart)
}
