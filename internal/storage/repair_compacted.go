package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/space"
)

// runCompacted repairs a hole in a compacted log. Replicas compact independently: if
// either has removed a tombstone or marker at or after the hole, a mix of their records
// could revive a key or a transaction. Then everything up to there comes from one peer.
func (r *rewrite) runCompacted() error {
	own := r.log.Compaction()
	var failures []error
	var mixable, others []Peer
	states := map[Peer]wire.Compaction{}
	for _, p := range r.peers {
		c, err := p.Compaction()
		if states[p] = c; err != nil {
			failures = append(failures, fmt.Errorf("%w: %s: %w", ErrNoIntactCopy, p, err))
		} else if max(c.Expired, own.Expired) <= r.hole.First {
			mixable = append(mixable, p)
		} else {
			others = append(others, p)
		}
	}

	fill := func(accepted []wire.Loss) error {
		attempt := *r
		attempt.peers, attempt.accepted, attempt.splice = mixable, accepted, newSplice(states, own)
		return attempt.run()
	}
	if len(others) > 0 && len(mixable) > 0 {
		if err := fill(nil); !errors.Is(err, ErrNoIntactCopy) { // they may be damaged too
			return err
		}
	}

	for _, p := range others {
		err := r.copyPrefix(p, newSplice(states, own), max(own.Expired, r.hole.End, min(states[p].Expired, r.log.hw.Load())))
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}

	err := fill(r.accepted)
	if errors.Is(err, ErrNoIntactCopy) && len(failures) > 0 {
		return failures[0]
	}
	return err
}

// copyPrefix replaces the log with a peer's up to the end of the segment before end. It copies segment by
// segment, and all of them before it swaps in the first. The damaged ones are swapped last, the oldest at
// the very end: until then nobody reads past it, and an interrupted copy is repeated in full.
func (r *rewrite) copyPrefix(p Peer, s *splice, end int64) error {
	l := r.log
	first := l.segments.First().Base
	whole, err := l.planRewrite(first, end-1)
	if err != nil {
		return err
	}
	if err := whole.checkRoom(); err != nil {
		return err
	}
	whole.peers, whole.accepted, whole.sparse, whole.large, whole.splice = []Peer{p}, nil, true, true, s
	whole.parts, whole.hole = whole.split(), segment.Extent{First: first, End: whole.end}
	s.result.Cleaned = max(s.result.Cleaned, whole.end) // nothing below is kept
	if err := whole.replace(whole.parts); err != nil {
		return errors.Join(err, l.files().DropCleaned())
	}
	whole.report()
	return nil
}

// splice tracks what a compacted log's wire.Compaction becomes with its peers' batches. The
// methods accept nil.
type splice struct {
	peers  map[Peer]wire.Compaction // before the copy
	used   map[Peer]bool
	result wire.Compaction
}

func newSplice(peers map[Peer]wire.Compaction, own wire.Compaction) *splice {
	return &splice{peers: peers, used: map[Peer]bool{}, result: own}
}

// admit accounts for a peer's offsets [from, end), in which it has only the batch b, or none.
func (s *splice) admit(p Peer, from, end int64, b record.Batch) {
	if s == nil {
		return
	}
	theirs, gapEnd := s.peers[p], end
	if b != nil {
		s.result.Cleaned = min(s.result.Cleaned, max(theirs.Cleaned, b.BaseOffset()))
		if b.Magic() >= 2 && int64(b.Count()) == end-b.BaseOffset() {
			gapEnd = b.BaseOffset()
		}
	}
	if gapEnd = min(gapEnd, theirs.Expired); from < gapEnd {
		s.result.Expired = max(s.result.Expired, gapEnd)
	}
	s.used[p] = true
}

// verify fails if a peer has expired something while its batches were copied, from the offset first on.
func (s *splice) verify(first int64) error {
	if s == nil {
		return nil
	}
	for p := range s.used {
		now, err := p.Compaction()
		if err != nil {
			return err
		}
		if then := s.peers[p]; now.Cleaned < then.Cleaned || (now.Expired > first && now.MayHaveExpiredSince(then)) {
			return errAborted
		}
	}
	return nil
}

// record makes the result durable before the first swap (invariant 21).
func (s *splice) record(l *Log) error {
	if s == nil || len(s.used) == 0 {
		return nil
	}
	l.cleaned.Store(min(l.cleaned.Load(), s.result.Cleaned))
	err := l.updateCompaction(func(c *wire.Compaction) {
		c.Expired, c.Cleaned = max(c.Expired, s.result.Expired), min(c.Cleaned, s.result.Cleaned)
	})
	// l.cleaned has been lowered already, so it is checkpointed even if the other file could not be written.
	return errors.Join(err, l.dir().saveCleaned(true))
}

// split returns a rewrite for each segment of the group, which keeps nothing of it.
func (r *rewrite) split() (parts []*rewrite) {
	for i, s := range r.group {
		part := *r
		if part.group, part.damage = r.group[i:i+1], nil; i+1 < len(r.group) {
			part.end = r.group[i+1].Base
		}
		part.hole = segment.Extent{Limit: math.MaxInt64, First: s.Base, End: part.end}
		parts = append(parts, &part)
	}
	return parts
}

// replace copies the parts of the group from a peer, and swaps them in. It swaps none before all are durable,
// so a peer that cannot supply one leaves the old segments in place.
//
// The group is a whole prefix of a compacted log, with its intact segments. Replicas compact independently, so if
// either has removed a tombstone or marker, filling only the hole could revive a key or a transaction.
func (r *rewrite) replace(parts []*rewrite) error {
	var intact, damaged []*rewrite
	for _, part := range parts {
		if part.group[0].Damage.Load() == nil {
			intact = append(intact, part)
		} else {
			damaged = slices.Insert(damaged, 0, part)
		}
	}

	// The damaged ranges are the likeliest to be missing on the peer too, so a hopeless copy fails early.
	for _, part := range slices.Concat(damaged, intact) {
		if err := part.copy(); err != nil {
			return err
		}
		r.copied += part.copied
	}

	// The parts are indexed in offset order, because each continues the producer state of the one before.
	p, err := r.producersBefore()
	if err != nil {
		return err
	}
	made, after := map[*rewrite]*segment.Segment{}, map[*rewrite][]byte{}
	for _, part := range parts {
		if made[part], err = part.prepare(p); err != nil {
			return err
		}
		after[part] = p.Encode()
	}

	// If the peer has expired something meanwhile, the copy may have a record without its tombstone or marker.
	if err := r.splice.verify(r.hole.First); err != nil {
		return err
	}

	// A replica that copies this log must not read its Compaction between two swaps; see CompactionForPeer.
	l, result := r.log, &r.splice.result
	l.replacing.Lock()
	defer l.replacing.Unlock()
	if e := l.storedCompaction().Expired; e > 0 && e < result.Cleaned { // as the cleaner does for a marker below it
		result.Expired = max(result.Expired, e+1)
	}
	if err := r.splice.record(l); err != nil {
		return err
	}

	// The oldest damaged segment is swapped last. Until then nobody reads past it into a mix of the two
	// replicas' records, and an interrupted copy is repeated in full.
	for i, part := range slices.Concat(intact, damaged) {
		part.changes += uint64(i) // each swap counts as a change
		err := part.install(made[part], func() error {
			open, err := producerstate.Decode(after[part])
			if err == nil && i == 0 {
				err = r.restoreTransactions(p, segment.MaxOffset)
			}
			if err != nil {
				return err
			}
			return part.restoreTransactions(open, r.end) // the old segments may lack markers
		})
		if err != nil {
			return err
		}
	}

	return l.updateCompaction(func(c *wire.Compaction) { c.Cleaned = max(c.Cleaned, result.Cleaned) })
}

// checkRoom fails if a second copy of the group would leave too little disk space for
// appends. The peer's copy may be larger, so Write checks too.
func (r *rewrite) checkRoom() error {
	d, size := r.log.dir(), int64(0)
	for _, s := range r.group {
		size += max(s.Size.Load(), s.Spans.Size())
	}
	if free, total, err := d.FS().Free(d.Path()); err == nil && free-size < space.TightBelow(total) {
		return fmt.Errorf("copying the compacted log needs %d free bytes in %s, which has %d", size+space.TightBelow(total), d.Path(), free)
	}
	return nil
}
