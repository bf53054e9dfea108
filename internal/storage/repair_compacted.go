package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"barnabas/internal/protocol/wire"
)

// runCompacted repairs a hole in a compacted log. Replicas compact independently: if
// either has removed a tombstone or marker at or after the hole, a mix of their records
// could revive a key or a transaction. Then everything up to there comes from one peer,
// or, if no peer has all of it, the hole from those that have compacted as far.
func (r *rewrite) runCompacted() error {
	l, own := r.log, r.log.Compaction()
	var failures []error
	var mixable, others []Peer
	states := map[Peer]wire.Compaction{}
	for _, p := range r.peers {
		c, err := p.Compaction()
		if states[p] = c; err != nil {
			failures = append(failures, fmt.Errorf("%w: %s: %w", ErrNoIntactCopy, p, err))
		} else if max(c.Expired, own.Expired) <= r.hole.first {
			mixable = append(mixable, p)
		} else {
			others = append(others, p)
		}
	}
	safe := func(_ Peer, now wire.Compaction) bool { return now.Expired <= r.hole.first }
	if len(mixable) > 0 && len(others) > 0 { // they may be damaged too
		first := *r
		first.accepted = nil
		if err := first.runMixed(mixable, safe); !errors.Is(err, ErrNoIntactCopy) {
			return err
		}
	}
	for _, p := range others {
		err := l.copyPrefix(p, states[p].Expired, max(own.Expired, r.hole.end))
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	if len(mixable) == 0 {
		mixable = r.equallyCompacted(others, states)
		safe = func(p Peer, now wire.Compaction) bool { return now == states[p] }
	}
	err := r.runMixed(mixable, safe)
	if errors.Is(err, ErrNoIntactCopy) && len(failures) > 0 {
		return failures[0]
	}
	return err
}

// runMixed fills the hole from peers whose compaction must still be safe after the copy.
func (r *rewrite) runMixed(peers []Peer, safe func(Peer, wire.Compaction) bool) error {
	r.peers = peers
	r.verify = func() error {
		for _, p := range peers {
			if now, err := p.Compaction(); r.copied > 0 && (err != nil || !safe(p, now)) {
				return cmp.Or(err, errAborted)
			}
		}
		return nil
	}
	return r.run()
}

// equallyCompacted returns the peers whose records may fill the hole although tombstones
// have expired: all logs involved are compacted beyond the last of those, so none has a
// key that one of them deleted. A marker expires with the last record of its transaction,
// so logs with transactions must be compacted to the same offset.
func (r *rewrite) equallyCompacted(peers []Peer, states map[Peer]wire.Compaction) (equal []Peer) {
	all := r.log.Compaction()
	for _, p := range peers {
		c := states[p]
		with := wire.Compaction{Expired: max(all.Expired, c.Expired), Cleaned: min(all.Cleaned, c.Cleaned)}
		if with.Cleaned < with.Expired || c.Cleaned != all.Cleaned && r.log.hasTransactions() {
			continue
		}
		r.noTransactions = r.noTransactions || c.Cleaned != all.Cleaned
		all, r.compaction, equal = with, with, append(equal, p)
	}
	return equal
}

// hasTransactions reports whether the log may have a transactional batch.
func (l *Log) hasTransactions() bool {
	return l.eachBatch(*l.segments.Load(), 0, func(_ *segment, sc *scanner) error {
		if sc.header.Transactional() {
			return io.EOF
		}
		return nil
	}) != nil
}

// copyPrefix replaces the log with the peer's, up to at least end and to where the peer
// has removed tombstones. It copies segment by segment, and all of them before it swaps in
// the first. The damaged ones are swapped last, the oldest at the very end: until then
// nobody reads past it, and an interrupted copy is repeated in full.
func (l *Log) copyPrefix(p Peer, expired, end int64) error {
	first := (*l.segments.Load())[0].base
	whole, err := l.planRewrite(first, max(end, min(expired, l.hw.Load()))-1)
	if err != nil {
		return err
	}
	if err := whole.checkRoom(); err != nil {
		return err
	}
	whole.peers, whole.accepted, whole.sparse, whole.large = []Peer{p}, nil, true, true
	var intact, damaged []*rewrite
	for i, s := range whole.group {
		r := *whole
		if r.group, r.damage = whole.group[i:i+1], nil; i+1 < len(whole.group) {
			r.end = whole.group[i+1].base
		}
		r.hole = extent{0, math.MaxInt64, s.base, r.end}
		if s.damage.Load() == nil {
			intact = append(intact, &r)
		} else {
			damaged = slices.Insert(damaged, 0, &r)
		}
	}
	for _, r := range slices.Concat(damaged, intact) { // the damaged ranges are the likeliest to be missing
		if err = r.copy(); err != nil {
			return errors.Join(err, l.dropCleaned())
		}
	}
	if now, err := p.Compaction(); err != nil || now.Expired != expired {
		return errors.Join(cmp.Or(err, errAborted), l.dropCleaned())
	}
	err = l.updateCompaction(func(c *wire.Compaction) { c.Expired = max(c.Expired, min(expired, whole.end)) })
	for i, r := range slices.Concat(intact, damaged) {
		if r.changes += uint64(i); err == nil { // each swap counts as a change
			err = r.commit()
			whole.copied += r.copied
		}
	}
	if err != nil {
		return errors.Join(err, l.dropCleaned())
	}
	whole.hole = extent{first: first, end: whole.end}
	whole.report()
	return nil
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
