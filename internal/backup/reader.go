package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sort"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/znode"
)

// reader reads the chunks of a source. It is a mirror.Reader.
type reader struct {
	*source
	layouts map[wire.TopicPartition]*layout
	lent    []byte // the chunk of the latest result, which is valid until the next read
}

// layout is what a listing showed of a partition.
type layout struct {
	archive    *archive
	prefix     string
	start, end int64
	gaps       []znode.Gap
	extents    []extent
	ahead      map[int]*download // by their index in extents
	denied     error             // why offsets without an extent may exist nevertheless
	err        error             // of a read at failedAt, which is not repeated at once
	failedAt   time.Time
}

// Read delivers one result for each position in turn, and stops once it has delivered maxBytes. If it found no
// batches, it sleeps for wait.
func (r *reader) Read(
	ctx context.Context, from []mirror.Position, maxBytes int, wait time.Duration, deliver func(int, mirror.Chunk),
) error {
	c, err := r.load(ctx)
	if err != nil {
		return err
	}

	r.readAhead(ctx, from)

	total := 0
	for i, at := range from {
		found := r.read(ctx, c, at)
		if err := ctx.Err(); err != nil { // as when leaders change, which is no problem of the partition
			return err
		}
		total += len(found.Batches)
		if deliver(i, found); total >= maxBytes {
			break
		}
	}
	if total == 0 {
		pacing.Sleep(ctx, wait)
	}
	return nil
}

// Close ends the reader's downloads.
func (r *reader) Close() {
	for _, l := range r.layouts {
		l.dropDownloads(math.MaxInt)
	}
}

// read returns a partition's batches at a position, which are valid until the next read. If an object is gone, it
// lists the partition again, since a sweep may have moved the chunk. A bad object becomes a gap if the restore allows
// that.
func (r *reader) read(ctx context.Context, c *contents, at mirror.Position) mirror.Chunk {
	recycle(r.lent)
	r.lent = nil

	l := r.layouts[at.TopicPartition]
	if l != nil && time.Since(l.failedAt) < retryBackoff {
		return mirror.Chunk{Err: l.err}
	}
	var found mirror.Chunk
	for moves := 0; moves <= maxMoves; moves++ {
		if l == nil || l.err != nil { // an object may have moved, expired, or been put back
			l.dropDownloads(math.MaxInt)
			var err error
			if l, err = r.list(ctx, c, at.TopicPartition, l != nil); err != nil {
				return mirror.Chunk{Err: err}
			}
			r.layouts[at.TopicPartition] = l
		}
		found = mirror.Chunk{Start: l.start, End: l.end}
		if at.Offset < l.start || at.Offset >= l.end {
			l.dropDownloads(math.MaxInt)
			return found
		}
		found.Batches, r.lent, found.Err = l.read(ctx, at.Offset)
		if !errors.Is(found.Err, bucket.ErrNotFound) {
			break
		}
		l.err = found.Err
	}
	if isDenied(found.Err) { // a revoked login denies every object, and must not turn them all into gaps
		if err := bucket.Verify(ctx, c.archive.store, c.ClusterID); err != nil {
			found.Err = err
		}
	}
	if isBadObject(found.Err) && r.maySkip(ctx) {
		found.Batches, found.Err = r.skip(ctx, l, at.TopicPartition, at.Offset, found.Err)
	}
	if isBadObject(found.Err) && r.link != "" {
		found.Err = fmt.Errorf("%w; put it back, or repeat the restore command with --skip-bad-objects or --give-up", found.Err)
	}
	if found.Err != nil && ctx.Err() == nil {
		l.err, l.failedAt = found.Err, time.Now()
		l.dropDownloads(math.MaxInt) // it may wait long for an operator, and other partitions can use the memory
	}
	return found
}

// list builds a partition's layout: the offsets to restore, the objects that hold them, and the gaps stored so far.
// stale is passed to locator.locate.
func (r *reader) list(ctx context.Context, c *contents, tp wire.TopicPartition, stale bool) (l *layout, err error) {
	saved := &c.partition(tp).Copy
	l = &layout{archive: c.archive, prefix: partitionPrefix(c.ids[tp.Topic], tp.Partition), start: saved.Start, end: saved.End}
	l.ahead = map[int]*download{}
	wanted := saved.Start
	if r.plan.Removed {
		wanted = min(wanted, saved.first())
	}
	l.extents, err = c.archive.chunks.locate(ctx, partitionID{c.ids[tp.Topic], int(tp.Partition)}, saved, wanted, stale)
	if isDenied(err) && r.maySkip(ctx) {
		l.denied = err
	} else if err != nil {
		return nil, err
	}
	// An unmounted directory must not pass for expired or missing records.
	if err := bucket.Verify(ctx, c.archive.store, c.ClusterID); err != nil {
		return nil, err
	}
	if l.denied != nil { // removed records that cannot be read have not expired, so they become a gap too
		l.start = wanted
	} else if r.plan.Removed {
		l.start = coveredFrom(l.extents, saved.Start)
	}
	l.gaps, err = r.loadGaps(ctx, tp)
	return l, err
}

// extentAt returns the index of the first extent that ends after an offset.
func (l *layout) extentAt(offset int64) int {
	return sort.Search(len(l.extents), func(i int) bool { return l.extents[i].end > offset })
}

// read returns batches beginning with the first that ends after offset. The offset must be within the layout. batches
// may share memory with chunk, so the caller may recycle chunk only when it has finished with them.
func (l *layout) read(ctx context.Context, offset int64) (batches, chunk []byte, err error) {
	for _, gap := range l.gaps {
		if gap.First <= offset && offset < gap.End {
			return gapBatches(gap, offset), nil, nil
		}
	}

	i := l.extentAt(offset)
	if i == len(l.extents) || l.extents[i].first > offset {
		if l.denied != nil {
			return nil, nil, l.denied
		}
		return nil, nil, fmt.Errorf("the object with offset %d %w from %s/%s", offset, errMissing, l.archive.name, l.prefix)
	}

	if chunk, err = l.fetch(ctx, i); err != nil {
		return nil, nil, err
	}
	batches, err = l.extents[i].selectBatches(chunk, offset)
	return batches, chunk, err
}

// selectBatches returns the extent's batches from the first that ends after offset, ready to be appended. data is the
// whole chunk. Any error is a rejectedError.
func (e extent) selectBatches(data []byte, offset int64) ([]byte, error) {
	from, to := 0, 0
	for batches := record.Split(data); batches.Next() && batches.Batch().NextOffset() <= e.end; {
		to = batches.Whole()
		if batches.Batch().NextOffset() <= offset {
			from = to
		}
	}
	if from == to {
		return nil, rejectedError{e.chunk.object(), fmt.Errorf("it has no batch between offsets %d and %d", offset, e.end)}
	}

	set, err := mirror.PrepareBatches(data[from:to])
	if err != nil {
		return nil, rejectedError{e.chunk.object(), err}
	}
	return set, nil
}

// rejectedError means that an object is as it was uploaded, but that no log accepts its batches.
type rejectedError struct {
	object string
	cause  error
}

func (e rejectedError) Error() string {
	return fmt.Sprintf("%s: %v: %v", e.object, errCorrupt, e.cause)
}
func (e rejectedError) Unwrap() error { return errCorrupt }
