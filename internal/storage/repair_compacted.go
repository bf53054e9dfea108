package storage

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/producerstate"
)

// runCompacted repairs a hole in a compacted log. Replicas compact independently: if
// either has removed a tombstone or marker at or after the hole, a mix of their records
// could revive a key or a transaction. Then everything up to there comes from one peer.
// If no peer has all of it, a strict splice replaces the hole, or the log up to its end.
// Peers with a gap in doubt come last: the copy may lack records that this log or another has.
func (r *rewrite) runCompacted() error {
	own := r.log.Compaction()
	var failures []error
	var mixable, others []Peer
	states := map[Peer]sourceState{}
	for _, p := range r.peers {
		c, err := sourceStateOf(p)
		if states[p] = c; err != nil {
			failures = append(failures, fmt.Errorf("%w: %s: %w", ErrNoIntactCopy, p, err))
		} else if max(c.Expired, own.Expired) <= r.hole.first {
			mixable = append(mixable, p)
		} else {
			others = append(others, p)
		}
	}
	byDoubt := func(a, b Peer) int {
		return cmp.Compare(min(len(states[a].doubted), 1), min(len(states[b].doubted), 1))
	}
	slices.SortStableFunc(mixable, byDoubt)
	copyFromOne := func(doubting bool) bool {
		for _, p := range others {
			if doubting != (len(states[p].doubted) > 0) {
				continue
			}
			end := max(own.Expired, r.hole.end, min(states[p].Expired, r.log.hw.Load()))
			err := r.copyPrefix([]Peer{p}, newSplice(states, own, false), end)
			if err == nil {
				return true
			}
			failures = append(failures, err)
		}
		return false
	}
	fill := func(peers []Peer, strict bool, accepted []wire.Loss) error {
		attempt := *r
		attempt.peers, attempt.accepted, attempt.splice = peers, accepted, newSplice(states, own, strict)
		return attempt.run()
	}
	if len(others) > 0 {
		if len(mixable) > 0 { // they may be damaged too
			if err := fill(mixable, false, nil); !errors.Is(err, ErrNoIntactCopy) {
				return err
			}
		}
		if copyFromOne(false) {
			return nil
		}
		all := slices.Concat(mixable, others) // the least compacted would rule out the most
		slices.SortStableFunc(all, func(a, b Peer) int { return cmp.Compare(states[b].Cleaned, states[a].Cleaned) })
		err := fill(all, true, nil)
		if err != nil && copyFromOne(true) {
			return nil
		}
		if !errors.Is(err, ErrNoIntactCopy) {
			return err
		}
		if i := slices.IndexFunc(failures, func(err error) bool { return !errors.Is(err, ErrNoIntactCopy) }); i >= 0 {
			failures = failures[i:] // such as a lack of space
		} else {
			failures = slices.Insert(failures, len(failures)-len(others), err)
		}
		if err := r.copyPrefix(all, newSplice(states, own, true), r.hole.end); err == nil {
			return nil
		}
		if len(r.accepted) > 0 {
			if err := fill(all, true, r.accepted); !errors.Is(err, ErrNoIntactCopy) {
				return err
			}
		}
	}
	err := fill(mixable, false, r.accepted)
	if errors.Is(err, ErrNoIntactCopy) && len(failures) > 0 {
		return failures[0]
	}
	return err
}

// copyPrefix replaces the log with the peers' up to the end of the hole, in a strict splice, or
// else up to that of the segment before end. It copies segment by segment, and all of them
// before it swaps in the first. The damaged ones are swapped last, the oldest at the very end:
// until then nobody reads past it, and an interrupted copy is repeated in full.
func (r *rewrite) copyPrefix(peers []Peer, s *splice, end int64) error {
	l := r.log
	first := (*l.segments.Load())[0].base
	whole, err := l.planRewrite(first, end-1)
	if err != nil {
		return err
	}
	if err := whole.checkRoom(); err != nil {
		return err
	}
	whole.peers, whole.accepted, whole.sparse, whole.large, whole.splice = peers, nil, true, true, s
	parts := whole.split()
	whole.parts = parts
	last := parts[len(parts)-1]
	if s.strict {
		if last.group[0] != r.group[0] || whole.changes != r.changes {
			return errAborted
		}
		last.damage, last.listed, last.hole.limit, last.hole.end = r.damage, r.listed, r.hole.limit, r.hole.end
	}
	whole.hole = extent{first: first, end: last.hole.end}
	s.result.Cleaned = max(s.result.Cleaned, whole.hole.end) // nothing below is kept
	if err := whole.replace(parts); err != nil {
		return errors.Join(err, l.dropCleaned())
	}
	whole.report()
	return nil
}

// split returns a rewrite for each segment of the group, which keeps nothing of it.
func (r *rewrite) split() (parts []*rewrite) {
	for i, s := range r.group {
		part := *r
		if part.group, part.damage = r.group[i:i+1], nil; i+1 < len(r.group) {
			part.end = r.group[i+1].base
		}
		part.hole = extent{0, math.MaxInt64, s.base, part.end}
		parts = append(parts, &part)
	}
	return parts
}

// replace copies and swaps in the parts of the group.
func (r *rewrite) replace(parts []*rewrite) error {
	var intact, damaged []*rewrite
	for _, part := range parts {
		if part.group[0].damage.Load() == nil {
			intact = append(intact, part)
		} else {
			damaged = slices.Insert(damaged, 0, part)
		}
	}
	for _, part := range slices.Concat(damaged, intact) { // the damaged ranges are the likeliest to be missing
		if err := part.copy(); err != nil {
			return err
		}
		r.copied += part.copied
	}
	p, err := r.producersBefore()
	if err != nil {
		return err
	}
	made, after := map[*rewrite]*segment{}, map[*rewrite][]byte{}
	for _, part := range parts {
		if made[part], err = part.prepare(p); err != nil {
			return err
		}
		after[part] = p.Encode()
	}
	if err := r.splice.verify(parts...); err != nil {
		return err
	}
	l, result := r.log, &r.splice.result
	l.replacing.Lock()
	defer l.replacing.Unlock()
	if e := l.storedCompaction().Expired; e > 0 && e < result.Cleaned { // as the cleaner does for a marker below it
		result.Expired = max(result.Expired, e+1)
	}
	if err := r.splice.record(l); err != nil {
		return err
	}
	for i, part := range slices.Concat(intact, damaged) {
		part.changes += uint64(i) // each swap counts as a change
		err := part.install(made[part], func() error {
			open, err := producerstate.Decode(after[part])
			if err == nil && i == 0 {
				err = r.restoreTransactions(p, maxOffset)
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
	r.log.maintenance.Lock()
	for _, s := range r.group {
		size += max(s.size.Load(), s.expected)
	}
	r.log.maintenance.Unlock()
	if free, total, err := d.fs.Free(d.path); err == nil && free-size < tightBelow(total) {
		return fmt.Errorf("copying the compacted log needs %d free bytes in %s, which has %d", size+tightBelow(total), d.path, free)
	}
	return nil
}
