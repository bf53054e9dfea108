package storage

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/txnindex"
)

// commit indexes the new segment, makes it durable and swaps it in.
func (r *rewrite) commit() error {
	l, d := r.log, r.log.dir()
	p, aborted, err := r.transactionsBefore()
	if err != nil {
		return err
	}
	if err := r.replaceLostMarkers(p, aborted); err != nil {
		return err
	}
	made, err := r.index(p, aborted)
	if err != nil {
		return err
	}
	if info, err := d.fs.Stat(r.group[len(r.group)-1].path()); err == nil { // retention may depend on it
		if err := d.fs.SetModTime(r.tempName(logSuffix), info.ModTime()); err != nil {
			return err
		}
	}
	if err := errors.Join(d.syncFile(r.file), d.fs.SyncDir(l.path())); err != nil {
		return err
	}
	if r.verify != nil {
		if err := r.verify(); err != nil {
			return err
		}
	}
	if r.sparse && r.copied > 0 { // the peer may have compacted less
		l.cleaned.Store(min(l.cleaned.Load(), r.hole.first))
		err := l.updateCompaction(func(c *wire.Compaction) { c.Cleaned = min(c.Cleaned, r.hole.first) })
		if err := errors.Join(err, d.saveCleaned(true)); err != nil {
			return err
		}
	}
	return r.install(made, p)
}

// transactionsBefore returns the producer state at the start of the group, and the
// aborted transactions that the old segment lists, whose markers may be in a hole.
func (r *rewrite) transactionsBefore() (*producerstate.State, []txnindex.Entry, error) {
	l, s := r.log, r.group[0]
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs, _, err := r.current()
	if err != nil {
		return nil, nil, err
	}
	if err := l.loadTxnsHeld(segs, s); err != nil {
		return nil, nil, err
	}
	p, _, err := l.producersAt(segs, s.base)
	if r.hole.limit == math.MaxInt64 { // nothing of it is kept
		return p, nil, err
	}
	return p, s.txns.with(nil), err
}

// current returns the log's segments and the index of the group among them, or an error
// if the plan is out of date. The caller holds maintenance.
func (r *rewrite) current() ([]*segment, int, error) {
	l := r.log
	if err := l.readyLoaded(); err != nil {
		return nil, 0, err
	}
	segs := *l.segments.Load()
	at := slices.Index(segs, r.group[0])
	if l.changes.Load() != r.changes || at < 0 || at+len(r.group) >= len(segs) || !slices.Equal(segs[at:at+len(r.group)], r.group) {
		return nil, 0, errAborted
	}
	return segs, at, nil
}

// index verifies the new file, applies its batches to p and writes its indexes.
func (r *rewrite) index(p *producerstate.State, aborted []txnindex.Entry) (*segment, error) {
	l, base := r.log, r.group[0].base
	ix := newIndexer(int(l.config.Load().IndexIntervalBytes))
	v := verifier{file: r.file, size: r.size, base: base, end: r.end, epochs: &l.epochs, each: func(h record.Batch, at extent) error {
		ix.add(base, h, at.pos, at.limit-at.pos)
		if !h.HasProducerID() {
			return nil
		}
		var m producerstate.Marker
		if h.Control() {
			b := make([]byte, at.limit-at.pos)
			_, err := r.file.ReadAt(b, at.pos)
			if err != nil {
				return err
			}
			if m, err = producerstate.ReadMarker(b); err != nil {
				return nil // emptied by compaction
			}
		}
		if done, ok := p.Apply(h, m); ok && done.Aborted {
			aborted = append(aborted, done.Txn)
		}
		return nil
	}}
	if err := v.run(0, r.size); err != nil {
		return nil, err
	}
	ix.finish(base)
	s := newSegment(l.home.Load(), base, l.dir().now().UnixMilli())
	s.size.Store(r.size)
	s.txns.reset()
	aborted = s.txns.with(aborted)
	s.txns.mu.all, s.txns.mu.saved = aborted, len(aborted)
	s.expected = r.size
	if r.damage != nil && r.hole.end < r.end {
		if last := r.damage.holes[len(r.damage.holes)-1]; last != r.hole && last.pos == last.limit {
			s.expected++ // its end is still missing
		}
	}
	if holes := v.holes(s.expected > r.size); len(holes) > 0 {
		if r.damage == nil || len(holes) >= len(r.damage.holes) {
			return nil, errors.New("the rewritten segment failed verification")
		}
		s.damage.Store(&segmentDamage{v.intact, holes})
	}
	err := errors.Join(l.dir().writeSynced(r.tempName(indexSuffix), ix.offsets), l.dir().writeSynced(r.tempName(timeIndexSuffix), ix.times))
	if err == nil && len(aborted) > 0 {
		err = l.dir().writeSynced(r.tempName(txnIndexSuffix), txnindex.Append(nil, aborted))
	}
	return s, err
}

// with returns the entries of the index and those of more whose marker it lacks.
func (x *txnIndex) with(more []txnindex.Entry) []txnindex.Entry {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Concat(x.mu.all, more)
	slices.SortStableFunc(all, func(a, b txnindex.Entry) int { return cmp.Compare(a.Last, b.Last) })
	return slices.CompactFunc(all, func(a, b txnindex.Entry) bool { return a.Last == b.Last })
}

// install swaps the new segment in. p is the producer state at its end.
func (r *rewrite) install(made *segment, p *producerstate.State) error {
	l := r.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs, at, err := r.current()
	if err != nil {
		return err
	}
	if err := l.allowGapsBelow(segs[at+len(r.group)].base); err != nil {
		return err
	}
	if err := r.restoreAborts(segs, segs[at+len(r.group):], p); err != nil {
		return err
	}
	if err := r.setCorruptBytesAside(); err != nil {
		return err
	}
	if err := l.swapIn(r.group, made); err != nil {
		l.dir().fail(err)
		return err
	}
	l.mu.Lock()
	segs = *l.segments.Load()
	l.publish(slices.Concat(segs[:at], []*segment{made}, segs[at+len(r.group):]))
	l.mu.Unlock()
	l.changes.Add(1) // a move or scrub in progress has read the old files
	return l.saveManifest()
}

// restoreAborts indexes the later aborts of transactions in the new segment. The cleaner
// dropped their entries along with their records, which the peer may still have had, or
// recovery rebuilt the indexes without those records (dropStateOfGap).
func (r *rewrite) restoreAborts(segs, later []*segment, p *producerstate.State) error {
	l, damage := r.log, r.log.Damage()
	// Across offsets that are still missing, replay may take two transactions for one.
	exact := func(t txnindex.Entry) bool {
		return !slices.ContainsFunc(damage, func(d Damage) bool {
			repaired := r.lost == 0 && d.First >= r.hole.first && d.End <= r.hole.end
			return !repaired && d.First < t.Last && d.End > t.First
		})
	}
	for _, s := range later {
		if first, ok := p.FirstOpen(); !ok || first >= r.end {
			break
		}
		var found []txnindex.Entry
		err := l.replay(p, []*segment{s}, r.end, func(_ *segment, t txnindex.Entry) {
			if min(t.First, t.LastStable) < r.end {
				found = append(found, t)
			}
		})
		if err := cmp.Or(err, l.loadTxnsHeld(segs, s)); err != nil {
			return err
		}
		l.mu.Lock() // an append that replay has seen must add its own entries first
		s.txns.merge(found, exact)
		l.mu.Unlock()
	}
	return l.flushTxns(later)
}

// setCorruptBytesAside keeps the bytes that the rewrite drops, as recovery does.
func (r *rewrite) setCorruptBytesAside() error {
	l := r.log
	for _, s := range r.group {
		d := s.damage.Load()
		if d == nil {
			continue
		}
		for _, h := range d.holes {
			if h.pos == h.limit || h.first < r.hole.first || h.end > r.hole.end {
				continue
			}
			name, err := l.truncatedName(s, h.pos)
			if err != nil {
				return err
			}
			if kept, err := copyTail(l.dir(), s, h.pos, h.limit, name); kept {
				l.dir().removeLater([]string{name}, keepTruncated.Milliseconds())
			} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
