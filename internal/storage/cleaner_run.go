package storage

import (
	"errors"
	"math"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/compact"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// cleanerRun is the state of one cleaner thread. Its offset map and buffers stay small
// until a log needs them.
type cleanerRun struct {
	k     *cleaner
	cfg   *config.Broker // keys and chunk are sized for it
	keys  *compact.OffsetMap
	chunk int    // bytes to buffer before a write
	batch []byte // read buffer
	out   []byte // batches to be written
	build record.Builder

	// State of the current pass.
	job  cleaning
	now  int64
	txns *compact.Transactions
	// aborts are those of all segments: a marker may be in the active one.
	aborts      *compact.Aborts
	last        map[int64]producerstate.LastBatch
	lastOffsets []int64                   // of last, sorted
	withTxns    map[*segment.Segment]bool // the dirty segments that have transactional batches
	deleteMs    int64
	legacyMs    int64 // v0 and v1 tombstones are retained in segments modified after this

	clockError int64 // what must be added to now for a time that is stored

	tombstones    tombstoneVerdict
	expiredBefore int64 // the log's Expired when the pass began
	expired       int64 // the Expired that the removals from this group require
	deferred      bool  // the next pass may remove expired tombstones or markers that this one must keep
}

func newCleanerRun(k *cleaner) *cleanerRun {
	r := &cleanerRun{k: k}
	r.configure(k.m.config.Load())
	return r
}

// configure applies changed settings.
func (r *cleanerRun) configure(b *config.Broker) {
	if b == r.cfg {
		return
	}
	threads := max(b.Int64("log.cleaner.threads"), 1)
	r.cfg = b
	mapBytes := r.k.m.offsetMapBytes(b) / threads
	r.k.m.o.Logger.Debug("cleaner thread configured", "threads", r.k.m.cleanerThreads(b), "offset_map_bytes", mapBytes)
	r.keys = compact.NewOffsetMap(mapBytes, b.Float64("log.cleaner.io.buffer.load.factor"))
	r.chunk = int(b.Int64("log.cleaner.io.buffer.size") / threads / 2) // the other half is for reading
}

// clean does one pass over a log. It reads the keys of the dirty records, and then rewrites the segments from
// the start of the log, group by group, without the records that those keys supersede.
func (r *cleanerRun) clean(job cleaning, now int64) error {
	l := job.log
	began := l.dir().now()
	l.noteCleaning(job.limit)

	r.configure(r.k.m.config.Load())
	defer r.keys.Clear()
	*r = cleanerRun{k: r.k, cfg: r.cfg, keys: r.keys, chunk: r.chunk, batch: r.batch[:0], out: r.out[:0], build: r.build, job: job, now: now}
	r.clockError = l.dir().stamp(began).UnixMilli() - began.UnixMilli()
	r.deleteMs = l.config.Load().DeleteRetentionMs
	r.expiredBefore = l.storedCompaction().Expired

	aborted, err := l.allAborts()
	if err != nil {
		return segment.Stale(err)
	}
	r.aborts = compact.NewAborts(aborted)
	if err := r.readKeys(); err != nil {
		return err
	}

	// The pass reaches only as far as the keys were read, which is below job.limit if the map has filled up.
	r.keys.Latest = max(r.keys.Latest, job.firstDirty-1)
	end := r.keys.Latest + 1
	if end == job.firstDirty && !job.expiry {
		return r.done(job.limit)
	}

	r.legacyMs = r.legacyHorizon()
	r.txns = compact.NewTransactions()

	// A client may still retry batches that this pass removes, and the log must recognize them as duplicates.
	if err := l.backfillBeforeRemoval(end); err != nil {
		return segment.Stale(err)
	}
	if err := r.syncBeforeCleaning(); err != nil {
		return segment.Stale(err)
	}

	// The last batch of an active producer stays, if only as an empty one, so that the log keeps its sequence.
	r.last = l.lastRecords()
	for _, batch := range r.last {
		r.lastOffsets = append(r.lastOffsets, batch.Offset)
	}
	slices.Sort(r.lastOffsets)

	r.aborts.Rewind()
	before, after := int64(0), int64(0)
	for _, group := range r.groups(end) {
		made, err := r.copyGroup(group)
		// Expiry is recorded before the swap, or a replica could miss a tombstone unnoticed (invariant 21).
		if err == nil {
			err = r.publishExpiry()
		}
		if err == nil {
			err = r.install(group, made)
		}
		if err != nil {
			if r.aborted() != nil { // err is only a consequence
				err = errAborted
			}
			return errors.Join(err, l.files().DropCleaned())
		}

		for _, s := range group {
			before += s.Size.Load()
		}
		after += made.Size.Load()
	}

	l.dir().events.Info("compacted log", "partition", l.tp.String(), "end_offset", end, "keys", r.keys.Len(),
		"bytes_before", before, "bytes_after", after, "duration", l.dir().now().Sub(began).Round(time.Millisecond))
	return r.done(end)
}

// syncBeforeCleaning makes durable the records that supersede those to be removed, and
// the producer state that results from the markers to be removed. A power loss must
// not take both.
func (r *cleanerRun) syncBeforeCleaning() error {
	l := r.job.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := r.aborted(); err != nil {
		return err
	}
	if err := l.allowGapsBelow(r.job.next); err != nil {
		return err
	}
	if l.flushed.Load() < r.job.next {
		if _, err := l.syncHeld(nil); err != nil {
			return err
		}
	}
	return l.keepProducers(r.job.next)
}

func (r *cleanerRun) done(end int64) error {
	l := r.job.log
	before := l.cleaned.Load()
	l.cleaned.Store(end)
	if l.move.Load() != nil || l.changes.Load() != r.job.changes { // the segments that replace these may be dirty
		l.cleaned.Store(min(before, l.segments.End()))
	}
	if r.job.expiry || r.deferred {
		l.expiryDue.Store(r.deferred)
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() == nil {
		if err := l.updateManifest(); err != nil {
			return err
		}
	}
	return l.dir().saveCleaned(true)
}

// aborted returns errAborted if the pass must be abandoned.
func (r *cleanerRun) aborted() error {
	select {
	case <-r.k.m.stop:
		return errAborted
	default:
	}
	l := r.job.log
	if l.state.Load() != loaded || l.changes.Load() != r.job.changes || l.move.Load() != nil || !l.dir().Online() || l.dir().space.Scarce() {
		return errAborted
	}
	return nil
}

// readKeys fills the offset map with the last offset of each key in the dirty section,
// until the map is full. It leaves the last offset that it has covered in r.keys.Latest.
func (r *cleanerRun) readKeys() error {
	segs := r.job.segments
	txns := compact.NewTransactions()
	txns.Add(r.aborts.Overlapping(r.job.firstDirty, r.job.limit))
	r.withTxns = map[*segment.Segment]bool{}
	full := errors.New("full")

	for i := max(segment.Floor(segs, r.job.firstDirty), 0); i < len(segs) && segs[i].Base < r.job.limit; i++ {
		transactional := false
		err := r.each(segs[i], func(b record.Batch) error {
			// copySegment must not skip such a segment, because its batches decide which markers stay.
			if b.Transactional() && !transactional {
				transactional = true
				r.withTxns[segs[i]] = true
			}

			// The keys of aborted records stay out of the map, or they would supersede committed records.
			if b.Control() {
				txns.Control(b)
			} else if !txns.Data(b) {
				if err := b.Each(0, func(x *record.Record) error {
					if x.Key == nil || x.Offset < r.job.firstDirty {
						return nil
					}
					if !r.keys.Put(x.Key, x.Offset) {
						return full
					}
					r.keys.Latest = x.Offset
					return nil
				}); err != nil {
					return err
				}
			}

			if b.LastOffset() >= r.job.firstDirty {
				r.keys.Latest = b.LastOffset()
			}
			return nil
		})
		if err == full {
			if r.keys.Len() == 0 && r.keys.Latest < r.job.firstDirty {
				return nil
			}
			break
		}
		if err != nil {
			return err
		}

		next := r.job.next
		if i+1 < len(segs) {
			next = segs[i+1].Base
		}
		r.keys.Latest = max(r.keys.Latest, next-1) // a gap at the segment's end
	}
	return nil
}

// each calls f for every batch of a segment, after verifying its checksum and the order of its
// offsets. It fails at the end of a span whose hash differs.
// The cleaner's output gets new checksums and hashes, so damage that passed here could not be found later.
func (r *cleanerRun) each(s *segment.Segment, f func(record.Batch) error) error {
	if s.Size.Load() == 0 {
		return nil
	}

	ref, err := s.File.Acquire()
	if err != nil {
		return segment.Stale(err)
	}
	defer ref.Release()
	window := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(window)

	sc := segment.Scan(ref.File, 0, s.Size.Load(), *window)
	spans, found := s.Spans.All(), manifest.Span{}
	for floor, end := s.Base, r.endOf(s); ; {
		ok, err := sc.Step()
		if err != nil {
			return s.Corrupt(-1, sc.Next, err)
		}

		// The batches and the spans must end together, or the file is not the one that the spans describe.
		if ok != (len(spans) > 0) {
			return s.Corrupt(-1, sc.Next, segment.ErrHash)
		} else if !ok {
			return nil
		}
		if found.Add(sc.Header, sc.Size); found.Size >= spans[0].Size {
			if spans[0].Hashed && found != spans[0] {
				return s.Corrupt(-1, sc.Pos, segment.ErrHash)
			}
			spans, found = spans[1:], manifest.Span{}
		}

		b, err := r.batchOf(&sc)
		if err != nil {
			return err
		}
		if err := b.Check(); err != nil {
			return s.Corrupt(b.BaseOffset(), sc.Pos, err)
		}
		// A batch's checksum does not cover its base offset, and a span may have no hash yet.
		if b.BaseOffset() < floor || b.BaseOffset() >= end || b.LastOffset() >= end {
			return s.Corrupt(b.BaseOffset(), sc.Pos, segment.ErrOrder)
		}
		floor = b.NextOffset()

		if err := f(b); err != nil {
			return err
		}
		if err := r.throttle(sc.Size); err != nil {
			return err
		}
	}
}

// batchOf returns the scanner's current batch. It reads only the part that the scanner's
// window lacks, so that each byte is copied from the page cache once.
func (r *cleanerRun) batchOf(sc *segment.Scanner) (record.Batch, error) {
	held := sc.Window[sc.Pos-sc.At : sc.Have]
	if int64(len(held)) >= sc.Size {
		return record.Batch(held[:sc.Size:sc.Size]), nil
	}
	if int64(cap(r.batch)) < sc.Size {
		r.batch = make([]byte, sc.Size)
	}
	b := r.batch[:sc.Size]
	n := copy(b, held)
	_, err := sc.File.ReadAt(b[n:], sc.Pos+int64(n))
	return record.Batch(b), err
}

// throttle enforces log.cleaner.io.max.bytes.per.second and checks for an abort.
func (r *cleanerRun) throttle(n int64) error {
	if err := r.aborted(); err != nil {
		return err
	}
	if !r.k.pace.Wait(int(n), 0, r.job.log.dir().now, r.k.m.stop, nil) {
		return errAborted
	}
	return nil
}

// legacyHorizon returns the delete horizon for old message formats, which store none.
// It is based on the modification time of the last clean segment.
func (r *cleanerRun) legacyHorizon() int64 {
	segs := r.job.segments
	for _, s := range slices.Backward(segs[:segment.Floor(segs, r.job.firstDirty-1)+1]) {
		if info, err := r.job.log.dir().FS().Stat(s.Path()); err == nil {
			return info.ModTime().UnixMilli() - r.deleteMs
		}
	}
	return 0
}

// lastRecords returns the last batch of each active producer.
func (l *Log) lastRecords() map[int64]producerstate.LastBatch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.LastBatches()
}

// groups merges adjacent segments as long as they fit into one.
func (r *cleanerRun) groups(end int64) [][]*segment.Segment {
	c := r.job.log.config.Load()
	segs := r.job.segments
	for len(segs) > 0 && segs[len(segs)-1].Base >= end {
		segs = segs[:len(segs)-1]
	}
	var groups [][]*segment.Segment
	for i := 0; i < len(segs); {
		from, size := i, int64(0)
		var offsets, times int
		for ; i < len(segs); i++ {
			s := segs[i]
			last := r.endOf(s) - 1
			if i > from && (size+s.Size.Load() > int64(c.SegmentBytes) || last-segs[from].Base > math.MaxInt32 ||
				(offsets+s.Offsets.Count())*segment.OffsetEntry > int(c.SegmentIndexBytes) || (times+s.Times.Count())*segment.TimeEntry > int(c.SegmentIndexBytes)) {
				break
			}
			size += s.Size.Load()
			offsets += s.Offsets.Count()
			times += s.Times.Count()
		}
		groups = append(groups, segs[from:i])
	}
	return groups
}

// endOf returns the base offset of the segment after s.
func (r *cleanerRun) endOf(s *segment.Segment) int64 {
	if i := segment.Floor(r.job.segments, s.Base) + 1; i < len(r.job.segments) {
		return r.job.segments[i].Base
	}
	return r.job.next
}

// allAborts returns the entries of all transaction indexes.
func (l *Log) allAborts() (all []txnindex.Entry, err error) {
	for _, s := range l.segments.All() {
		if err := l.loadTxns(s); err != nil {
			return nil, err
		}
		s.Txns.Visit(func(entries []txnindex.Entry) { all = append(all, entries...) })
	}
	return all, nil
}
