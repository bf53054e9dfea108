package storage

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/compact"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
	"barnabas/internal/sys/vfs"
)

// copying is a cleaned segment being written.
type copying struct {
	file     vfs.File
	base     int64
	size     int64
	index    *segment.Indexer
	spans    manifest.Spans
	modified time.Time
}

// copyGroup writes what a group of segments retains to .cleaned files, and returns their segment for install.
// The files and their names are durable on return, because the swap removes the sources (invariant 12).
func (r *cleanerRun) copyGroup(group []*segment.Segment) (*segment.Segment, error) {
	l := r.job.log
	base := group[0].Base
	name := func(suffix string) string {
		return layout.OffsetName(base, suffix) + layout.CleanedSuffix
	}
	file, err := l.files().BeforeSync().OpenFile(name(layout.LogSuffix), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	c := &copying{file: file, base: base, index: segment.NewIndexer(int(l.config.Load().IndexIntervalBytes))}
	r.txns.Retained = nil
	for _, s := range group {
		if err := r.copySegment(c, s); err != nil {
			return nil, err
		}
	}
	if err := r.write(c); err != nil {
		return nil, err
	}
	if err := l.dir().SyncFile(file); err != nil {
		return nil, err
	}

	c.index.Finish(base)
	for suffix, data := range map[string][]byte{
		layout.IndexSuffix: c.index.Offsets, layout.TimeIndexSuffix: c.index.Times, layout.TxnIndexSuffix: txnindex.Append(nil, r.txns.Retained),
	} {
		// A segment without aborts has no transaction index file.
		if suffix == layout.TxnIndexSuffix && len(data) == 0 {
			continue
		}
		if err := l.files().BeforeSync().WriteSynced(name(suffix), data); err != nil {
			return nil, err
		}
	}

	// Records without timestamps and tombstones of old formats expire by the file's modification time, so a
	// new time would postpone their expiry with each pass.
	if err := l.dir().keepModTime(l.files().Join(name(layout.LogSuffix)), c.modified); err != nil {
		return nil, err
	}

	s := l.files().NewSegment(base, l.dir().now().UnixMilli())
	s.Size.Store(c.size)
	s.Spans.Set(c.spans)
	s.MaxTimestamp.Store(c.index.MaxTs)
	s.MaxOffset.Store(c.index.MaxOff)
	s.LastTimeEntry = c.index.LastTs
	s.KnownMax.Store(true)
	s.Txns.Reset()
	s.Txns.SetSaved(slices.Clone(r.txns.Retained))

	err = l.files().TrySync()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, segment.ErrStale // the partition was deleted
	}
	return s, l.dir().FailOn(err)
}

func (r *cleanerRun) copySegment(c *copying, s *segment.Segment) error {
	l := r.job.log
	info, err := l.dir().FS().Stat(s.Path())
	if err != nil {
		return segment.Stale(err)
	}
	c.modified = info.ModTime()
	legacy := info.ModTime().UnixMilli() > r.legacyMs
	r.txns.Add(r.aborts.Overlapping(s.Base, r.endOf(s)))
	if r.nothingRetained(s) {
		return r.aborted()
	}
	filter := compact.Filter{
		Keys: r.keys, Transactions: r.txns, LastBatches: r.last, Now: r.now, DeleteRetentionMs: r.deleteMs,
		MayExpire: r.mayExpire, Builder: &r.build, Stamp: r.now + r.clockError,
	}
	return r.each(s, func(b record.Batch) error {
		kept, err := filter.Apply(b, legacy)
		if err != nil || len(kept) == 0 {
			return err
		}
		r.out = append(r.out, kept...)
		if len(r.out) < r.chunk {
			return nil
		}
		return r.write(c)
	})
}

// nothingRetained reports whether readKeys has already shown that all of a segment is
// removed, so that it need not be read again.
func (r *cleanerRun) nothingRetained(s *segment.Segment) bool {
	end := r.endOf(s)
	if !r.keys.AllSuperseded(s.Base, end) || r.withTxns[s] {
		return false
	}
	i, _ := slices.BinarySearch(r.lastOffsets, s.Base)
	return i == len(r.lastOffsets) || r.lastOffsets[i] >= end
}

// write appends the buffered batches to the new segment.
func (r *cleanerRun) write(c *copying) error {
	if len(r.out) == 0 {
		return nil
	}
	if _, err := c.file.WriteAt(r.out, c.size); err != nil {
		return err
	}
	at := c.size
	for sp := record.Split(r.out); sp.Next(); {
		b := sp.Batch()
		c.index.Add(c.base, b, at, int64(len(b)))
		c.spans.Add(b, int64(len(b)))
		at += int64(len(b))
	}
	if whole := at &^ (writebackStep - 1); whole > c.size { // or the final fsync would be one burst
		if err := r.job.log.dir().FailOn(c.file.StartWriteback(whole)); err != nil {
			return err
		}
	}
	n := int64(len(r.out))
	r.job.log.dir().wrote(len(r.out))
	c.size = at
	r.out = r.out[:0]
	return r.throttle(n)
}

// install replaces a group with its cleaned segment. It holds maintenance; readers
// that find an old segment closed wait for it and retry.
func (r *cleanerRun) install(group []*segment.Segment, made *segment.Segment) error {
	l := r.job.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := r.aborted(); err != nil {
		return err
	}
	segs := l.segments.All()
	at := segment.Floor(segs, group[0].Base)
	if at < 0 || at+len(group) >= len(segs) || !slices.Equal(segs[at:at+len(group)], group) {
		return errAborted // retention deleted them first
	}
	return l.replaceSegments(at, len(group), made, l.listCompacted)
}

// replaceSegments swaps a segment in for n from an index on. The manifest lists both versions
// meanwhile, which is the job of list. The caller holds maintenance.
func (l *Log) replaceSegments(at, n int, made *segment.Segment, list func(*manifest.Segment) error) error {
	segs := l.segments.All()
	end := segs[at+n].Base
	if err := l.voidEntriesBelow(end); err != nil {
		return err
	}
	if err := l.checkpointThrough(end); err != nil {
		return err
	}
	if err := list(new(made.Describe(end, nil))); err != nil {
		return err
	}
	deleted, err := l.files().SwapIn(made.Base, segs[at:at+n])
	if err != nil {
		l.dir().Fail(err)
		return err
	}
	l.dir().removeLater(deleted, l.config.Load().FileDeleteDelayMs)
	l.listing().Swapped()
	for _, merged := range segs[at+1 : at+n] {
		l.snapshots().SegmentMerged(merged.Base)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments.Replace(at, n, made)
	l.listing().SetDue(true)
	return nil
}
