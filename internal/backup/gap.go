package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// A restore that may skip bad objects replaces their offsets by a gap: abort markers for the
// transactions that are open there, and then a batch without records. The real markers may have been
// in the object, and without any, a transaction would take the outcome of its producer's next one.
//
// A leader stores a gap in ZooKeeper before it appends it. So every later leader finds the same
// batches at those offsets, and the report can name it.

// maxFillerOffsets keeps a batch within the 32 bits of its offset delta.
const maxFillerOffsets = 1 << 30

var errMissing = errors.New("is missing")

func isBadObject(err error) bool {
	return errors.Is(err, errCorrupt) || errors.Is(err, errMissing) || isDenied(err)
}

// isDenied reports whether the store denies the reading of records, as opposed to a listing or its mark.
func isDenied(err error) bool {
	return errors.As(err, &readError{}) && errors.Is(err, bucket.ErrDenied)
}

func gapsPath(link string, tp wire.TopicPartition) string {
	return znode.RestoreGaps + "/" + link + "/" + tp.String()
}

// gapBatches builds the batches that fill a gap: an abort marker for each open transaction, as far as the gap has
// offsets for them, and then an empty batch up to the gap's end if offsets remain. Markers below offset are left out.
func gapBatches(g znode.Gap, offset int64) (set []byte) {
	next := g.First
	for _, open := range g.Aborted[:min(int64(len(g.Aborted)), g.End-g.First)] { // final markers abort any others
		producer := coordinator.Producer{ID: open.ProducerID, Epoch: open.Epoch}
		abort := coordinator.Marker{Producer: producer, CoordinatorEpoch: open.CoordinatorEpoch}
		marker := abort.Batch(time.UnixMilli(open.Timestamp))
		marker.SetBaseOffset(next)
		if next >= offset {
			set = append(set, marker...)
		}
		next++
	}
	if next == g.End {
		return set
	}
	filler := record.NewBuilder(record.BatchOptions{BaseOffset: max(next, g.End-maxFillerOffsets)})
	filler.KeepLastOffset(g.End - 1)
	batch, _ := filler.Build() // fails only to compress
	return append(set, batch...)
}

func (s *source) loadGaps(ctx context.Context, tp wire.TopicPartition) ([]znode.Gap, error) {
	if s.link == "" { // it is only read, and fills no topic
		return nil, nil
	}
	data, _, err := dynconfig.NewStore(s.destination.ZooKeeper).Get(ctx, gapsPath(s.link, tp))
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return znode.DecodeGaps(data)
}

// maySkip reports whether the restore has --skip-bad-objects, and returns false if that cannot be read. It reads the
// restore's znode each time, because the operator can add the option after the link was created.
func (s *source) maySkip(ctx context.Context) bool {
	if s.link == "" {
		return false
	}
	data, _, err := dynconfig.NewStore(s.destination.ZooKeeper).Get(ctx, restorePath(linkNamed(s.link)))
	if err != nil {
		return false
	}
	plan, err := znode.DecodeRestore(data)
	return err == nil && plan.SkipBad
}

// skip stores a gap for the bad object at an offset, and returns the batches that fill it. Offsets that the local log
// already has get no stored gap. For those it continues at the log's end, or returns an empty batch if nothing is left
// to restore.
func (s *source) skip(ctx context.Context, l *layout, tp wire.TopicPartition, offset int64, cause error) ([]byte, error) {
	p := s.destination.Replicas.Partition(tp)
	if p == nil || p.Log() == nil {
		return nil, wire.NotLeaderOrFollower
	}
	if end := p.Log().EndOffset(); offset < end && end < l.end {
		// The link wants to compare a batch that it has copied, and accepts later ones instead.
		batches, _, err := l.read(ctx, end)
		if !isBadObject(err) {
			return batches, err
		}
		offset = end
		cause = err
	} else if offset < end {
		return gapBatches(znode.Gap{First: offset, End: end}, offset), nil
	}

	producers, err := p.Log().Producers()
	if err != nil {
		return nil, err
	}
	var open []znode.OpenTransaction
	for _, p := range producers {
		if p.TxnStart >= 0 {
			open = append(open, znode.OpenTransaction{
				ProducerID: p.ID, Epoch: p.Epoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0),
				FirstOffset: p.TxnStart, Timestamp: p.LastTimestamp,
			})
		}
	}

	gap, err := l.planGap(ctx, offset, open)
	if err != nil {
		return nil, err
	}

	// Only a partition's first denied gap has the whole error, which keeps the znode small when the whole partition is
	// archived.
	if isDenied(cause) {
		gap.Denied = cause.Error()
		if slices.ContainsFunc(l.gaps, func(g znode.Gap) bool { return g.Denied != "" }) {
			gap.Denied = bucket.ErrDenied.Error()
		}
	}

	// The gap is stored before its batches are returned, so that the restore's report can name it.
	gaps := append(slices.Clone(l.gaps), gap)
	if err := putZnode(ctx, s.destination.ZooKeeper, gapsPath(s.link, tp), znode.EncodeGaps(gaps)); err != nil {
		return nil, err
	}
	l.gaps = gaps
	return gapBatches(gap, offset), nil
}

// planGap returns the gap that replaces the bad object at first. Each open transaction needs one offset for its
// abort marker, so a gap that is too short is extended over the following batches.
func (l *layout) planGap(ctx context.Context, first int64, open []znode.OpenTransaction) (znode.Gap, error) {
	gap := znode.Gap{First: first, End: l.objectEnd(first), Aborted: open}
	for gap.End-gap.First < int64(len(open)) && gap.End < l.end {
		batches, _, err := l.read(ctx, gap.End)
		switch {
		case isBadObject(err):
			gap.End = l.objectEnd(gap.End)
		case err != nil:
			return gap, err
		default:
			gap.End = record.Batch(batches).NextOffset()
		}
	}
	return gap, nil
}

// objectEnd returns the end of the extent that holds offset. If none does, it returns where the next extent begins.
// The result is at most l.end.
func (l *layout) objectEnd(offset int64) int64 {
	for _, e := range l.extents {
		if e.first > offset {
			return min(e.first, l.end)
		}
		if e.end > offset {
			return min(e.end, l.end)
		}
	}
	return l.end
}

// describeGaps returns the problems of a restore that has skipped objects.
func (r *restorer) describeGaps(ctx context.Context, link string) (problems []string, err error) {
	const mostGaps, mostTransactions = 100, 10 // the text is stored in a znode
	if err := r.o.ZooKeeper.Barrier(ctx); err != nil {
		return nil, err
	}
	stored, err := glob(ctx, r.o.ZooKeeper, znode.RestoreGaps+"/"+link+"/*")
	if err != nil || len(stored) == 0 {
		return nil, err
	}

	for _, at := range slices.Sorted(maps.Keys(stored)) {
		gaps, err := znode.DecodeGaps(stored[at])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", at, err)
		}
		for _, g := range gaps {
			cause := "is missing or corrupt"
			if g.Denied != "" {
				cause = "cannot be read (" + g.Denied + ")"
			}
			text := fmt.Sprintf("%s lacks offsets %d to %d, whose object %s", path.Base(at), g.First, g.End-1, cause)

			var open []string
			for _, t := range g.Aborted {
				open = append(open, fmt.Sprintf("producer %d from offset %d", t.ProducerID, t.FirstOffset))
			}
			if len(open) > 0 {
				text += "; the transactions that were open there are aborted: " + prose.First(open, mostTransactions)
			}
			problems = append(problems, text)
		}
	}

	if more := len(problems) - mostGaps; more > 0 {
		problems = append(problems[:mostGaps], fmt.Sprintf("%d more gaps are in %s/%s", more, znode.RestoreGaps, link))
	}
	return append(problems, "the result is not exact: transactions at a gap may be torn, groups skip its records, "+
		"and a compacted topic may hold stale keys"), nil
}

// forgetGaps deletes the gaps that an earlier restore stored under the same link name. Otherwise the new restore
// would skip those offsets too.
func (r *restorer) forgetGaps(ctx context.Context, link string) error {
	stored, err := glob(ctx, r.o.ZooKeeper, znode.RestoreGaps+"/"+link+"/*")
	for at := range stored {
		err = errors.Join(err, dynconfig.NewStore(r.o.ZooKeeper).Delete(ctx, at, zookeeper.AnyVersion))
	}
	return err
}
