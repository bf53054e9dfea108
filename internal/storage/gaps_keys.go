package storage

import (
	"crypto/md5"
	"errors"
	"maps"
	"math"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
)

// A cleaner removes a record only if its key occurs later, or it was aborted, or it is an expired
// tombstone or marker. It goes through the log in order, so even an interrupted pass has by then
// removed the earlier records of that key or transaction. A gap is therefore a loss if a peer has in it
//
//   - a committed value whose key occurs later in neither log,
//   - a committed record whose key occurs in this log only before it, or
//   - the marker of a transaction that is open in this log.

const (
	// gapKeys is how many keys of a gap are followed: the first ones.
	gapKeys = 1 << 16
	// roundKeys is the number of keys at which further gaps are left to another scan of the logs.
	roundKeys = 3 * gapKeys
)

// errUndecided means that a peer is down, damaged or behind, or that a log has changed.
var errUndecided = errors.New("the gaps cannot be compared yet")

type keyHash [md5.Size]byte

type keyedRecord struct {
	offset    int64
	tombstone bool
}

// commitReader passes on the committed records of a sequence of batches, by following their markers.
type commitReader struct {
	wants  func(key keyHash, offset int64) bool
	commit func(keyHash, keyedRecord)        // not in offset order
	open   map[int64]map[keyHash]keyedRecord // the wanted records, by producer
}

func newCommitReader(wants func(keyHash, int64) bool, commit func(keyHash, keyedRecord)) *commitReader {
	return &commitReader{wants, commit, map[int64]map[keyHash]keyedRecord{}}
}

func (c *commitReader) add(b record.Batch) error {
	if b.Control() {
		if m, err := producerstate.ReadMarker(b); err == nil && m.Kind == producerstate.Commit {
			for key, r := range c.open[b.ProducerID()] {
				c.commit(key, r)
			}
		}
		delete(c.open, b.ProducerID())
		return nil
	}
	return b.Each(0, func(x *record.Record) error {
		key, r := md5.Sum(x.Key), keyedRecord{x.Offset, x.Value == nil}
		if b.Transactional() && c.open[b.ProducerID()] == nil {
			c.open[b.ProducerID()] = map[keyHash]keyedRecord{}
		}
		switch {
		case x.Key == nil || !c.wants(key, x.Offset):
		case b.Transactional():
			c.open[b.ProducerID()][key] = r
		default:
			c.commit(key, r)
		}
		return nil
	})
}

// eachUndecided calls f for the wanted records of the open transactions.
func (c *commitReader) eachUndecided(f func(keyHash, keyedRecord)) {
	for _, records := range c.open {
		for key, r := range records {
			f(key, r)
		}
	}
}

// gapCandidate is the last committed record of a key that a peer has in the gaps.
type gapCandidate struct {
	keyedRecord
	gapEnd  int64
	earlier bool // this log has a committed record of the key before it
}

// gapSearch is one scan of this log and, if need be, of a peer's, for signs of a loss in some gaps.
type gapSearch struct {
	*comparison
	peer       Peer
	gaps       []offsetRange
	candidates map[keyHash]gapCandidate
	markers    map[int64]map[int64]bool // the producers that have one in a gap, by its end
	lost       map[int64]bool           // by the gap's end
	ended      map[int64]bool           // those that lack a marker
	undecided  bool                     // the gaps without a loss must be compared again

	end      int64 // of the scan of this log
	lastSkip int64 // this log has all records from here to end
	peerSkip int64 // one of the two logs has each record from here to the end of the scans
}

// searchGaps compares the first of some gaps with a peer, and at least one. The result has the gaps that it covers.
func (c *comparison) searchGaps(p Peer, gaps []offsetRange) (*gapSearch, error) {
	s := &gapSearch{comparison: c, peer: p, candidates: map[keyHash]gapCandidate{}, markers: map[int64]map[int64]bool{}, lost: map[int64]bool{}, ended: map[int64]bool{}}
	markers := 0
	for _, gap := range gaps {
		if len(s.candidates)+markers >= roundKeys {
			break
		}
		if err := s.readGap(gap); errors.Is(err, errUndecided) && len(s.gaps) > 0 {
			break // those before it can be decided
		} else if s.gaps = append(s.gaps, gap); err != nil {
			return s, err
		}
		markers += len(s.markers[gap.end])
	}
	if len(s.candidates)+markers == 0 {
		return s, nil
	}
	if err := s.scanOwn(); err != nil || len(s.candidates) == 0 {
		return s, err
	}
	if err := s.scanPeer(); err != nil {
		return s, err
	}
	return s, s.confirm()
}

// eachOfPeer calls f for the peer's batches from an offset on, while more holds for the next offset and
// the peer has any. It returns that offset.
func (s *gapSearch) eachOfPeer(next int64, more func(next int64) bool, f func(record.Batch) error) (int64, error) {
	for more(next) {
		set, err := s.peer.Fetch(next)
		if !s.pace.wait(len(set)+scrubFileCost, 0, s.m.o.Now, s.m.stop, s.cancel) || err != nil {
			return next, errUndecided
		}
		if len(set) == 0 {
			break
		}
		from := next
		for split := record.Split(set); more(next) && split.Next(); next = split.Batch().NextOffset() {
			if b := split.Batch(); b.Check() != nil || b.LastOffset() < next {
				return next, errUndecided
			} else if err := f(b); err != nil {
				return next, err
			}
		}
		if next == from {
			return next, errUndecided
		}
	}
	return next, nil
}

// reached reports whether a peer, whose committed batches end at next, has its log up to an offset: it may
// end in a gap. Cleaned alone does not show that, since a follower inherits it before it copies anything, and
// keeps it when a restart lowers its high watermark.
func reached(p Peer, next, offset int64) bool {
	if next >= offset {
		return true
	}
	whole, ok := p.(WholeLogPeer)
	if state, err := p.Compaction(); !ok || err != nil || state.Cleaned < offset {
		return false
	}
	if _, err := p.Fetch(offset); err != nil { // beyond its log end; first, because it may be catching up
		return false
	}
	set, err := whole.FetchUncommitted(next)
	rest := record.Split(set)
	return err == nil && (len(set) == 0 || rest.Next() && rest.Batch().BaseOffset() >= offset)
}

// readGap collects what the peer has in a gap, and reads on until its transactions have ended.
func (s *gapSearch) readGap(gap offsetRange) error {
	keys, markers, found := map[keyHash]bool{}, map[int64]bool{}, map[keyHash]gapCandidate{}
	reader := newCommitReader(func(key keyHash, offset int64) bool {
		inside := gap.first <= offset && offset < gap.end
		if inside && len(keys) < gapKeys {
			keys[key] = true
		}
		return inside && keys[key]
	}, func(key keyHash, r keyedRecord) {
		if old, ok := found[key]; !ok || r.offset > old.offset {
			found[key] = gapCandidate{keyedRecord: r, gapEnd: gap.end}
		}
	})
	// A rebuilt checkpoint lacks the epochs that begin in the gap.
	lowest, highest := s.log.epochs.forOffset(gap.first-1), s.log.epochs.forOffset(gap.end)
	more := func(next int64) bool { return next < gap.end || len(reader.open) > 0 }
	next, err := s.eachOfPeer(gap.first, more, func(b record.Batch) error {
		switch {
		case b.BaseOffset() >= gap.end && !b.Control():
			return nil
		case b.BaseOffset() >= gap.end:
		case b.Magic() >= 2 && highest >= 0 && (b.LeaderEpoch() < lowest || b.LeaderEpoch() > highest):
			return nil // from another history
		case b.Control() && b.Count() > 0 && len(markers) < gapKeys:
			markers[b.ProducerID()] = true
		}
		return reader.add(b)
	})
	if err != nil {
		return err
	}
	if !reached(s.peer, next, gap.end) {
		return errUndecided
	}
	maps.Copy(s.candidates, found)
	s.markers[gap.end], s.undecided = markers, s.undecided || len(reader.open) > 0
	return nil
}

func (s *gapSearch) isCandidate(key keyHash, offset int64) bool {
	_, ok := s.candidates[key]
	return ok && offset >= s.log.start.Load()
}

// scanOwn drops the candidates that this log explains, and finds the lost markers.
func (s *gapSearch) scanOwn() error {
	l := s.log
	supersede := func(key keyHash, r keyedRecord) {
		if r.offset >= s.candidates[key].offset {
			delete(s.candidates, key)
		}
	}
	reader := newCommitReader(s.isCandidate, func(key keyHash, r keyedRecord) {
		if c, ok := s.candidates[key]; ok {
			c.earlier = true
			s.candidates[key] = c
			supersede(key, r)
		}
	})
	next, ahead := l.start.Load(), s.gaps
	passGaps := func(offset int64) {
		for ; len(ahead) > 0 && ahead[0].end <= offset; ahead = ahead[1:] {
			for producer := range reader.open {
				if s.markers[ahead[0].end][producer] {
					s.lost[ahead[0].end], s.ended[ahead[0].end] = true, true
				}
			}
		}
	}
	s.end = l.EndOffset()
	var failure error
	err := l.eachIntact(next, s.end, nil, func(b record.Batch) bool {
		if !s.pace.wait(len(b), 0, s.m.o.Now, s.m.stop, s.cancel) || b.Check() != nil {
			failure = errUndecided
			return false
		}
		passGaps(b.BaseOffset())
		s.lastSkip = max(s.lastSkip, skipEnd(b, next))
		next, failure = b.NextOffset(), reader.add(b)
		return failure == nil
	})
	if err != nil {
		return errUndecided
	} else if failure != nil {
		return failure
	}
	if passGaps(s.end); next < s.end {
		s.lastSkip = s.end
	}
	reader.eachUndecided(supersede)
	maps.DeleteFunc(s.candidates, func(_ keyHash, c gapCandidate) bool { return c.tombstone && !c.earlier })
	return nil
}

// skipEnd returns an offset above all that may be absent between expected and the end of a batch, or 0.
func skipEnd(b record.Batch, expected int64) int64 {
	switch {
	case b.Magic() < 2 || int64(b.Count()) < b.NextOffset()-b.BaseOffset():
		return b.NextOffset()
	case b.BaseOffset() > expected:
		return b.BaseOffset()
	}
	return 0
}

// certainLosses returns the ends of the lost gaps that no tombstone which the peer has missed can explain: it
// would have removed this log's earlier record of the key, and both logs would lack its offset.
func (s *gapSearch) certainLosses() map[int64]bool {
	ends := maps.Clone(s.ended)
	for _, c := range s.candidates {
		if s.lost[c.gapEnd] && (c.earlier || c.offset >= s.peerSkip) {
			ends[c.gapEnd] = true
		}
	}
	return ends
}

// revives reports whether the peer has the last value of a key that this log lacks altogether.
func (s *gapSearch) revives() bool {
	for _, c := range s.candidates {
		if s.lost[c.gapEnd] && !c.earlier {
			return true
		}
	}
	return false
}

// scanPeer drops the candidates that a later record of the peer explains: this log may have removed it
// as an expired tombstone, or have yet to fetch it from a leader that has compacted the gap.
func (s *gapSearch) scanPeer() error {
	from, needed := int64(math.MaxInt64), max(s.lastSkip, s.log.Compaction().Cleaned)
	for _, c := range s.candidates {
		from = min(from, c.offset)
	}
	for _, p := range s.peers {
		if state, err := p.Compaction(); err == nil {
			needed = max(needed, state.Cleaned)
		}
	}
	end := s.end // at or beyond the peer's end as of now, since it may grow faster than it is read
	for step := int64(1); step > 0 && step < math.MaxInt64-end; end, step = end+step, 4*step {
		if batches, _ := s.fetch(s.peer, end); len(batches) == 0 {
			break
		}
	}
	supersede := func(key keyHash, r keyedRecord) {
		if c := s.candidates[key]; r.offset > c.offset && (!c.earlier || r.offset >= s.end) {
			delete(s.candidates, key)
		}
	}
	reader := newCommitReader(s.isCandidate, supersede)
	expected := from
	next, err := s.eachOfPeer(from, func(next int64) bool { return next < end && len(s.candidates) > 0 }, func(b record.Batch) error {
		if skip := skipEnd(b, expected); expected < s.lastSkip || skip > s.end {
			s.peerSkip = max(s.peerSkip, skip)
		}
		expected = b.NextOffset()
		return reader.add(b)
	})
	if next < needed {
		s.peerSkip = needed
	}
	if reader.eachUndecided(supersede); err == nil && len(s.candidates) > 0 && !reached(s.peer, next, needed) {
		return errUndecided
	}
	return err
}

// confirm finds a gap lost if the peer still has one of its candidates. Otherwise the peer's cleaner
// has run meanwhile, and may have removed a tombstone for it.
func (s *gapSearch) confirm() error {
	first := map[int64]int64{}
	for _, c := range s.candidates {
		if at, ok := first[c.gapEnd]; !ok || c.offset < at {
			first[c.gapEnd] = c.offset
		}
	}
	for _, end := range slices.Sorted(maps.Keys(first)) {
		offset := first[end]
		if _, err := s.eachOfPeer(offset, func(next int64) bool { return next == offset }, func(b record.Batch) error {
			return b.Each(0, func(x *record.Record) error {
				if x.Offset == offset {
					s.lost[end] = true
				}
				return nil
			})
		}); err != nil {
			return err
		}
		s.undecided = s.undecided || !s.lost[end]
	}
	return nil
}
