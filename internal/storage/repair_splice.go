package storage

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// A splice joins batches of logs that were compacted independently. One of them may lack a
// tombstone or marker for records that another still has. That is harmless if the result is
// compacted beyond the last offset at which one may be missing (Cleaned >= Expired):
//
//   - No record is left that a missing tombstone deleted.
//   - No aborted record is left whose marker is missing.
//   - A committed record whose marker is missing is obsolete, or the log that removed the
//     marker would have kept both. So it may share the outcome of its producer's next
//     transaction. There must be one, which checkMarkers verifies.
type splice struct {
	peers map[Peer]sourceState
	used  map[Peer]bool
	// result describes the log with the batches that have been admitted.
	result wire.Compaction
	// strict enforces the rule. A splice needs none if nothing has expired at or after the
	// first offset at which its source changes.
	strict bool

	inherited []wire.DoubtedGap // see noteGap
	replaced  []offsetRange     // by those gaps
}

// sourceState describes a peer before the copy.
type sourceState struct {
	wire.Compaction
	doubted []wire.DoubtedGap
}

func sourceStateOf(p Peer) (s sourceState, err error) {
	if s.doubted, err = doubtedGapsOf(p); err == nil {
		s.Compaction, err = p.Compaction()
	}
	return s, err
}

func newSplice(peers map[Peer]sourceState, kept wire.Compaction, strict bool) *splice {
	return &splice{peers: peers, used: map[Peer]bool{}, result: kept, strict: strict}
}

// admit accounts for a peer's offsets [from, end), in which it has only the batch b, or none.
func (s *splice) admit(p Peer, from, end int64, b record.Batch) error {
	if s == nil {
		return nil
	}
	theirs, with, gapEnd := s.peers[p], s.result, end
	if b != nil {
		with.Cleaned = min(with.Cleaned, max(theirs.Cleaned, b.BaseOffset()))
		if b.Magic() >= 2 && int64(b.Count()) == end-b.BaseOffset() {
			gapEnd = b.BaseOffset()
		}
	}
	if gapEnd = min(gapEnd, theirs.Expired); from < gapEnd {
		with.Expired = max(with.Expired, gapEnd)
	}
	if s.strict && with.Cleaned < with.Expired {
		return fmt.Errorf("its records could revive deleted keys: tombstones have expired below offset %d, but one log is only compacted up to %d", with.Expired, with.Cleaned)
	}
	s.result, s.used[p] = with, true
	return nil
}

// verify runs after the copy. parts are the adjacent new segments.
func (s *splice) verify(parts ...*rewrite) error {
	if s == nil || len(s.used) == 0 {
		return nil
	}
	for p := range s.used {
		now, err := p.Compaction()
		if err != nil {
			return err
		}
		if then := s.peers[p].Compaction; now.Cleaned < then.Cleaned || now.Expired > parts[0].hole.first && now.MayHaveExpiredSince(then) {
			return errAborted
		}
	}
	if !s.strict {
		return nil
	}
	return s.checkMarkers(parts)
}

// record makes the result durable before the first swap (invariant 21).
func (s *splice) record(l *Log) error {
	if s == nil || len(s.used) == 0 {
		return nil
	}
	if err := s.inheritGaps(l); err != nil {
		return err
	}
	l.cleaned.Store(min(l.cleaned.Load(), s.result.Cleaned))
	err := l.updateCompaction(func(c *wire.Compaction) {
		c.Expired, c.Cleaned = max(c.Expired, s.result.Expired), min(c.Cleaned, s.result.Cleaned)
	})
	return errors.Join(err, l.dir().saveCleaned(true))
}

// checkMarkers fails if the result has a transaction that no marker would ever end.
func (s *splice) checkMarkers(parts []*rewrite) error {
	l, last := parts[0].log, parts[len(parts)-1]
	l.mu.Lock()
	ongoing := l.mu.producers.OpenTransactions()
	l.mu.Unlock()
	damage, open := l.Damage(), map[int64]int64{}
	note := func(h record.Batch) {
		if _, begun := open[h.ProducerID()]; h.Control() && h.Count() > 0 {
			delete(open, h.ProducerID())
		} else if h.Transactional() && !h.Control() && !begun && h.BaseOffset() < s.result.Expired {
			open[h.ProducerID()] = h.BaseOffset()
		}
	}
	err := l.eachIntact(l.start.Load(), parts[0].group[0].base, damage, func(h record.Batch) bool { note(h); return true })
	for _, r := range parts {
		if err == nil {
			err = r.eachCopied(note)
		}
	}
	if err == nil {
		err = l.eachIntact(last.end, l.EndOffset(), damage, func(h record.Batch) bool {
			note(h)
			return len(open) > 0 || h.BaseOffset() < s.result.Expired
		})
	}
	if err != nil {
		return err
	}
	for id, first := range open {
		if at, ok := ongoing[id]; ok && at <= first {
			continue
		}
		// The repair of such a hole is checked in turn.
		if slices.ContainsFunc(damage, func(d Damage) bool {
			return d.End > first && d.First < min(d.End, s.result.Expired) && (d.First < parts[0].hole.first || d.End > last.hole.end)
		}) {
			continue
		}
		return fmt.Errorf("%w of the marker that ends the transaction of producer %d at offset %d", ErrNoIntactCopy, id, first)
	}
	return nil
}

// eachIntact calls f for the batches in [from, end) outside the damage, until it returns false.
func (l *Log) eachIntact(from, end int64, damage []Damage, f func(record.Batch) bool) error {
	var set []byte
	for _, d := range append(slices.Clone(damage), Damage{First: end, End: end}) {
		for upTo := min(d.First, end); from < upTo; {
			s, err := l.Read(from, 1<<20, upTo, true)
			if err != nil {
				return err
			}
			if set = slices.Grow(set[:0], int(s.Len))[:s.Len]; len(set) > 0 {
				_, err = s.ReadAt(set, 0)
			}
			if s.Release(); err != nil {
				return err
			}
			from = upTo
			for sp := record.Split(set); sp.Next(); from = sp.Batch().NextOffset() {
				if !f(sp.Batch()) {
					return nil
				}
			}
		}
		from = max(from, d.End)
	}
	return nil
}

// eachCopied calls f with the header of each intact batch of the new segment.
func (r *rewrite) eachCopied(f func(record.Batch)) error {
	file, err := r.log.dir().fs.OpenFile(r.tempName(logSuffix), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	v := verifier{file: file, size: r.size, base: r.group[0].base, end: r.end, epochs: &r.log.epochs, each: func(h record.Batch, _ extent) error {
		f(h)
		return nil
	}}
	return v.run(0, r.size)
}
