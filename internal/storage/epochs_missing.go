package storage

import (
	"errors"
	"slices"
	"sort"

	"barnabas/internal/protocol/record"
)

// The batches do not show where a leader epoch began among missing records. With too late a
// start, a leader would accept a follower that has diverged there, and copy its records. So the
// manifest has a second copy of the epochs. Without that, the log remembers which epochs it has
// guessed, and relies on none of them until the records are repaired or their loss is accepted.

var errUnknownEpochs = errors.New("the leader epochs of these offsets are lost, and its log does not reach the next batch")

// guess is a range without batches whose leader epochs no file has confirmed.
type guess struct {
	offsetRange
	last bool // no batch followed it
}

// restoreMissingEpochs completes the epochs while the log loads. stored are the entries of the
// checkpoint unless they are suspect, and sum is their listed checksum.
func (l *Log) restoreMissingEpochs(segs []*segment, stored []epochStart, sum txnSum, end int64) {
	start := l.start.Load()
	listedTo := l.restoreListedEpochs(segs, end, len(stored) == 0 || l.found.listed)
	entries := l.epochs.all()
	if sum.entries > 0 && epochsChecksum(entries[:min(len(entries), sum.entries)]) == sum {
		stored = entries[:sum.entries]
	}
	confirmed := map[epochStart]bool{}
	for _, e := range slices.Concat(stored, l.manifest.epochs) {
		confirmed[e] = true
	}
	guesses := slices.DeleteFunc(slices.Clone(l.manifest.guesses), func(g guess) bool { return g.end > end })
	add := func(offset int64) {
		if g := missingAround(segs, offset, start, end); !g.empty() && !slices.Contains(guesses, g) {
			guesses = append(guesses, g)
		}
	}
	for i, e := range entries {
		if e.start > start && (i == 0 || !confirmed[e]) {
			add(e.start - 1)
		}
	}
	if len(stored) == 0 && max(listedTo, start) < end && len(segs) > 1 {
		add(end - 1)
	}
	l.guesses.Store(&guesses)
}

// restoreListedEpochs takes the epochs from the manifest as far as the batches agree, and returns
// that offset. Another broker may have left it stale, but two logs that agree on an offset's epoch
// agree on everything before it. With current, it also counts where no batch follows.
func (l *Log) restoreListedEpochs(segs []*segment, end int64, current bool) int64 {
	m, start := l.manifest, l.start.Load()
	if len(m.epochs) == 0 {
		return start
	}
	var listed epochs
	listed.mu.entries = slices.Clone(m.epochs)
	upTo, agreed := min(m.end()+1, end), start
	changed := l.changedEpochs(m.epochs, upTo)
compare:
	for _, at := range changed {
		for _, offset := range []int64{max(at-1, start), at} {
			h := epochAt(segs, offset)
			if h.epoch < 0 && !current || listed.contradict(h, start) {
				upTo = min(upTo, agreed, offset) // a corrupt offset may have raised agreed
				break compare
			}
			agreed = max(agreed, h.last+1)
		}
	}
	if len(changed) == 0 || changed[0] >= upTo {
		return upTo
	}
	listed.truncateFromEnd(upTo)
	for _, e := range l.epochs.all() {
		if e.start >= upTo {
			listed.assign(e.epoch, e.start)
		}
	}
	listed.truncateFromStart(start)
	l.epochs.copyFrom(&listed)
	l.touch()
	l.dir().log.Warn("restored leader epochs from the segment manifest", "partition", l.tp.String(), "first_offset", changed[0])
	return upTo
}

// missingAround returns the offsets around one that no readable batch has, within [start, end).
func missingAround(segs []*segment, offset, start, end int64) guess {
	next := func(from int64) int64 {
		for _, at := range []int64{from, offset + 1} { // the lookup stops at corrupt bytes
			if h := epochAt(segs, at); h != (headerEpoch{epoch: -1}) {
				return h.base
			}
		}
		return end
	}
	to := next(offset)
	if to <= offset {
		return guess{}
	}
	first := start + int64(sort.Search(int(offset-start), func(i int) bool { return next(start+int64(i)) >= to }))
	return guess{offsetRange{first, to}, to == end}
}

// allGuesses returns the guesses that are above the log start offset. One between two batches
// of the same epoch was right.
func (l *Log) allGuesses() (all []guess) {
	if guesses := l.guesses.Load(); guesses != nil {
		for _, g := range *guesses {
			if g.end > l.start.Load() && (g.last || l.epochs.forOffset(g.first-1) != l.epochs.forOffset(g.end)) {
				all = append(all, g)
			}
		}
	}
	return all
}

// dropGuesses forgets the guesses that reach beyond an offset. The caller holds maintenance.
func (l *Log) dropGuesses(offset int64) {
	kept := slices.DeleteFunc(l.allGuesses(), func(g guess) bool { return g.end > offset })
	l.guesses.Store(&kept)
}

// GuessesEpochEnd reports whether a result of [Log.EndOffsetForEpoch] rests on the lost epochs of
// damaged records, and a follower's log, which ends at followerEnd, reaches them. A leader then
// must neither accept nor truncate that log, which may or may not have diverged.
func (l *Log) GuessesEpochEnd(end EpochEnd, followerEnd int64) bool {
	return slices.ContainsFunc(l.allGuesses(), func(g guess) bool {
		return g.first <= end.EndOffset && end.EndOffset <= g.end && g.first < followerEnd &&
			slices.ContainsFunc(l.Damage(), func(d Damage) bool { return d.First < g.end && d.End > g.first })
	})
}

// checkHistory fails if the epochs of some offsets are a guess, and nothing else shows that a
// peer has this log's records there. An accepted loss is filled from any peer.
func (r *rewrite) checkHistory(p Peer, offset int64) error {
	for _, a := range r.accepted {
		if a.First <= offset && offset < a.End {
			return nil
		}
	}
	for _, g := range r.log.allGuesses() {
		if g.first < r.hole.end && g.end > offset && !r.continues(p, g.end) {
			return errUnknownEpochs
		}
	}
	return nil
}

// continues reports whether a peer has this log's records before an offset, because it has the
// epoch of the next or the last committed batch, or the next batch itself while its epoch is in doubt. If none
// followed when they were lost, only the peer's high watermark vouches for them; this log has not raised it
// (GuessesEpochEnd).
func (r *rewrite) continues(p Peer, offset int64) bool {
	l := r.log
	if slices.ContainsFunc(l.allGuesses(), func(g guess) bool { return g.last && g.first < offset && offset <= g.end }) {
		return true
	}
	shares := func(h headerEpoch, offsets ...int64) bool {
		return h.epoch >= 0 && !l.contradicts(h) && slices.ContainsFunc(offsets, func(at int64) bool {
			b := firstBatchOf(p, at)
			return b != nil && b.LeaderEpoch() == h.epoch
		})
	}
	segs := *l.segments.Load()
	after, last := epochAt(segs, offset), epochAt(segs, l.hw.Load()-1) // the peer may have compacted the first away
	if shares(after, after.base, offset-1) || last.base > after.base && shares(last, last.base) {
		return true
	}
	_, own, _, _ := l.batchesIn(offsetRange{after.base, after.base + 1})
	if len(own) == 0 || after.epoch < 0 || !l.doubts.has(after.base) {
		return false
	}
	b := firstBatchOf(p, after.base)
	return b != nil && b.BaseOffset() == after.base && b.CRC() == own[0].crc
}

// WholeLogPeer is a Peer that can serve its uncommitted batches too.
type WholeLogPeer interface {
	FetchUncommitted(offset int64) ([]byte, error)
}

// firstBatchOf returns a peer's first batch from an offset on, or nil. An uncommitted one shows its
// history as well, and cannot be committed while its leader waits for a repair.
func firstBatchOf(p Peer, offset int64) record.Batch {
	fetch := p.Fetch
	if whole, ok := p.(WholeLogPeer); ok {
		fetch = whole.FetchUncommitted
	}
	set, err := fetch(offset)
	if s := record.Split(set); err == nil && s.Next() {
		return s.Batch()
	}
	return nil
}
