package storage

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sort"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// A batch in doubt is looked up on the peers by its CRC and size, at any offset between its
// neighbors. One peer with the same header confirms it, unless the epoch checkpoint disagrees.
// It is overruled by two peers that agree on another header, or by one that has local evidence
// on its side. A wrong epoch is then rewritten in place. A wrong offset becomes Damage, because
// the log may lack the records that belong there.

const (
	// compareBatches is how many batches are looked up at a time.
	compareBatches = 1024
	// compareRate applies if scrubbing is disabled, in bytes a second.
	compareRate = 8 << 20
)

// Comparer compares batch headers with other replicas, at the scrubber's rate. One goroutine
// owns it.
type Comparer struct {
	m      *Manager
	pace   *pace
	cancel <-chan struct{}
}

// NewComparer returns a Comparer that works until cancel is closed.
func (m *Manager) NewComparer(cancel <-chan struct{}) *Comparer {
	return &Comparer{m, newPace(cmp.Or(m.o.Config.Int64("log.scrub.bytes.per.second"), compareRate)), cancel}
}

// comparison is one call of Compare or CompareSuspect.
type comparison struct {
	*Comparer
	log         *Log
	peers       []Peer
	leaderEpoch int32
	// change is set only for a leader's suspect batch; see CompareSuspect.
	change func(func() error) error
}

// ownBatch is a batch of this log.
type ownBatch struct {
	extent
	crc   uint32
	epoch int32
	// room is the offsets between its neighbors, or the bounds of its segment.
	room offsetRange
	old  bool // a message before v2, which has no epoch
	sent sentAs
}

// sentAs identifies an idempotent producer's batch, also after a cleaner has changed its CRC. It is
// zero for other batches.
type sentAs struct {
	valid    bool
	producer int64
	epoch    int16
	sequence int32
}

func sentAsOf(b record.Batch) sentAs {
	if b.Magic() < 2 || !b.HasProducerID() || b.BaseSequence() < 0 {
		return sentAs{}
	}
	return sentAs{true, b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()}
}

// is reports whether a peer's batch is the same one.
func (b ownBatch) is(theirs record.Batch) bool {
	return b.crc == theirs.CRC() && b.limit-b.pos == int64(len(theirs)) || b.sent.valid && b.first == theirs.BaseOffset() && b.sent == sentAsOf(theirs)
}

// peerBatch is what a peer has of an ownBatch.
type peerBatch struct {
	found, absent bool // neither: the peer is down, damaged or behind
	first         int64
	epoch         int32
	pinned        bool // no gap is next to it, so its offset cannot have moved
}

func (b ownBatch) header() headerEpoch { return headerEpoch{b.epoch, b.first, b.end - 1} }

func (b peerBatch) confirms(own ownBatch) bool {
	return b.found && b.first == own.first && b.epoch == own.epoch
}

func (b peerBatch) unknown() bool { return !b.found && !b.absent }

// Compare settles as many of a log's doubts as it can, and reports whether none is left. peers
// are all other replicas, running or not, and leaderEpoch is the partition's.
func (c *Comparer) Compare(l *Log, peers []Peer, leaderEpoch int32) (done bool) {
	if l.ready() != nil {
		return true
	}
	l.doubts.set(offsetRange{math.MinInt64, l.start.Load()}, false)
	l.doubts.set(offsetRange{l.tail.end.Load(), math.MaxInt64}, false)
	if len(peers) == 0 {
		l.doubts.set(offsetRange{0, math.MaxInt64}, false)
	}
	run := comparison{Comparer: c, log: l, peers: peers, leaderEpoch: leaderEpoch}
	for _, r := range l.doubts.all() {
		for !r.empty() {
			r.first = run.step(r)
		}
	}
	announced, compared := run.announce(), run.compareGaps()
	if l.clearSuspect(); l.doubts.empty() {
		l.doubts.deferredAt.Store(nil)
		l.doubts.epochsLost.Store(false)
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	return l.readyLoaded() != nil || l.saveTxnSums() == nil && l.doubts.empty() && announced && compared
}

// step compares the first batches of a range, and returns the offset to continue at.
func (c *comparison) step(r offsetRange) (next int64) {
	l := c.log
	changes := l.changes.Load()
	s, own, next, err := l.batchesIn(r)
	if err != nil {
		l.inspectAfter(err, r.first)
		return next
	}
	var responses [][]peerBatch
	confirmed := make([]bool, len(own))
	for _, p := range c.peers {
		if !slices.Contains(confirmed, false) {
			break
		}
		found := c.lookUp(p, own)
		for i, b := range found {
			h := own[i].header()
			confirmed[i] = confirmed[i] || b.confirms(own[i]) && !l.contradicts(h) && !l.doubts.disputes(h) && !l.needsAllVotes(own[i])
		}
		responses = append(responses, found)
	}
	var open offsetRange
	if !c.settleGap(s, next, changes) {
		open = offsetRange{next - 1, next}
	}
	var tried int64
	for i, b := range own {
		if confirmed[i] {
			continue
		}
		votes := make([]peerBatch, len(responses))
		for j := range responses {
			votes[j] = responses[j][i]
		}
		if !c.settleInRun(s, b, votes, changes, &tried) {
			open = open.hull(offsetRange{b.first, b.end})
		}
	}
	if l.changes.Load() != changes {
		return next
	}
	if open.empty() {
		l.doubts.set(offsetRange{r.first, next}, false)
		return next
	}
	l.doubts.set(open, true) // without a moment in which another Comparer sees it settled
	l.doubts.set(offsetRange{min(r.first, open.first), open.first}, false)
	l.doubts.set(offsetRange{open.end, max(next, open.end)}, false)
	if !slices.ContainsFunc(slices.Concat(responses...), func(b peerBatch) bool { return b.found || b.absent }) {
		return r.end // the rest would fail too
	}
	return next
}

// batchesIn returns the first batches that overlap a range, from one segment, and the offset
// up to which they are all.
func (l *Log) batchesIn(r offsetRange) (s *segment, own []ownBatch, next int64, err error) {
	view, segs := l.published(-1, -1)
	i := floorSegment(segs, r.first)
	if i < 0 || segs[i].base > view.base || r.first >= view.end {
		return nil, nil, r.end, errStale
	}
	s, end := segs[i], view.end
	if s.base < view.base {
		end = segs[i+1].base
	}
	next = min(r.end, end)
	within := extent{0, s.readable(view), s.base, end} // the bytes to read, and the offsets that they may have
	if d := s.damage.Load(); d != nil {                // a wrong neighbor can keep a hole from being repaired
		for _, h := range d.holes {
			if h.first > r.first {
				within.limit, within.end, next = h.pos, h.end, min(next, h.first)
				break
			}
			if h.end > r.first {
				return s, nil, min(next, h.end), ErrDamaged
			}
			within.pos, within.first = h.limit, h.first
		}
	}
	at, _, ok, err := s.readPosition(view, r.first, next)
	if !ok {
		return s, nil, next, err
	}
	ref, err := s.file.acquire()
	if err != nil {
		return s, nil, next, stale(err)
	}
	defer ref.release()
	buf := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(buf)
	sc := scan(ref.file, max(s.indexedBefore(at.pos), within.pos), within.limit, *buf)
	for floor := within.first; ; floor = sc.header.NextOffset() {
		if ok, err := sc.step(); err != nil {
			return s, nil, next, s.corrupt(r.first, sc.next, err)
		} else if !ok {
			return s, own, next, nil
		}
		h := sc.header
		if h.BaseOffset() < floor || h.BaseOffset() >= within.end || h.LastOffset() >= within.end {
			return s, nil, next, s.corrupt(r.first, sc.pos, errOrder)
		}
		if n := len(own); n > 0 {
			own[n-1].room.end = min(own[n-1].room.end, h.BaseOffset())
		}
		if h.BaseOffset() >= r.end || len(own) == compareBatches {
			return s, own, min(next, h.BaseOffset()), nil
		}
		if sc.pos >= at.pos {
			own = append(own, ownBatch{extent{sc.pos, sc.next, h.BaseOffset(), h.NextOffset()}, h.CRC(), h.LeaderEpoch(), offsetRange{floor, within.end}, h.Magic() < 2, sentAsOf(h)})
		}
	}
}

// fetch returns a peer's whole, valid batches from an offset on. none is set if the peer has
// responded that it has no more, and would serve them even if they were uncommitted.
func (c *comparison) fetch(p Peer, offset int64) (batches []record.Batch, none bool) {
	set, err := p.Fetch(offset)
	if !c.pace.wait(len(set)+scrubFileCost, 0, c.m.o.Now, c.m.stop, c.cancel) {
		return nil, false
	}
	if err != nil || len(set) == 0 {
		return nil, c.change != nil && (err == nil || errors.Is(err, wire.OffsetOutOfRange))
	}
	for s := record.Split(set); s.Next() && s.Batch().Check() == nil && s.Batch().LastOffset() >= offset; {
		batches = append(batches, s.Batch())
	}
	return batches, false
}

// lookUp returns what a peer has of each batch.
func (c *comparison) lookUp(p Peer, own []ownBatch) []peerBatch {
	found, last := make([]peerBatch, len(own)), len(own)-1
	next := max(own[0].room.first, c.log.start.Load())
	var unpinned *peerBatch // the previous batch, if no gap is before it
	for next < own[last].room.end && !(found[last].found && found[last].first == own[last].first) {
		batches, none := c.fetch(p, next)
		if none {
			next = own[last].room.end
		}
		if len(batches) == 0 {
			break
		}
		for _, b := range batches {
			first, adjacent := b.BaseOffset(), beginsAt(b, next)
			if unpinned != nil {
				unpinned.pinned, unpinned = adjacent, nil
			}
			next = max(next, b.NextOffset())
			i := sort.Search(len(own), func(i int) bool { return own[i].room.end >= b.NextOffset() })
			for ; i <= last && own[i].room.first <= first; i++ { // two batches share a gap
				// A producer may have written the same batch twice.
				if o := own[i]; o.is(b) && (!found[i].found || first == o.first) {
					if found[i] = (peerBatch{found: true, first: first, epoch: b.LeaderEpoch()}); adjacent {
						unpinned = &found[i]
					}
				}
			}
		}
	}
	if unpinned != nil && next == own[last].room.end { // this log's next batch starts there
		unpinned.pinned = true
	}
	for i, o := range own {
		// A peer that stopped short of the batch may have shown an earlier duplicate. But a raised
		// last batch may be beyond every peer's log.
		if next <= o.first && o.end < c.log.tail.end.Load() {
			found[i] = peerBatch{}
		}
		found[i].absent = !found[i].found && next >= o.room.end
	}
	return found
}

// settle decides on a batch that no peer has confirmed or that contradicts the epoch checkpoint,
// and reports whether that ends the doubt.
func (c *comparison) settle(s *segment, b ownBatch, votes []peerBatch, changes uint64) bool {
	l := c.log
	for i, v := range votes {
		if v.unknown() && l.needsAllVotes(b) && b.end <= l.hw.Load() { // the peer's high watermark lags
			v = uncommittedVote(c.peers[i], b)
			votes[i] = v
		}
		if v.found && v.first == b.first && v.epoch != b.epoch && !c.sharesHistory(c.peers[i], b) {
			votes[i] = peerBatch{absent: true} // a retried batch, in another leader's log
		}
	}
	confirmed := slices.ContainsFunc(votes, func(v peerBatch) bool { return v.confirms(b) })
	for i, v := range votes {
		if !v.found || v.confirms(b) {
			continue
		}
		seconded := slices.ContainsFunc(votes[i+1:], func(o peerBatch) bool { return o.found && o.first == v.first && o.epoch == v.epoch })
		if v.first != b.first && c.change != nil && v.epoch != b.epoch {
			continue // a retried batch, in another leader's log
		}
		if v.first != b.first && (seconded || v.pinned) {
			return c.settleMoved(s, c.peers[i], b, v.first, changes)
		}
		before, after := l.epochsAround(b)
		if before > max(b.epoch, v.epoch) { // the previous batch is wrong, whichever of the two is right
			before = -1
		}
		if v.first != b.first || v.epoch < max(before, 0) || v.epoch > after {
			continue
		}
		ruledOut := b.epoch < before || b.epoch > min(after, c.leaderEpoch) ||
			v.epoch == l.epochs.forOffset(b.end-1) || l.doubts.had(b.end-1, v.epoch)
		if c.change != nil {
			if seconded || (ruledOut || !confirmed && l.likelier(v, b) || c.overrules(c.peers[i], v, b, confirmed)) && v.lowest(b, votes, before) {
				return c.change(func() error { return l.rewriteEpoch(s, b, v.epoch, changes) }) == nil
			}
			continue
		}
		if !ruledOut && b.end > l.hw.Load() && v.epoch > l.epochs.latest() {
			return false // a producer may have retried it on the next leader; this follower truncates it
		}
		if seconded || ruledOut || c.secondedUncommitted(b, v, votes) || c.overrules(c.peers[i], v, b, confirmed) {
			return l.rewriteEpoch(s, b, v.epoch, changes) == nil
		}
	}
	if slices.ContainsFunc(votes, peerBatch.unknown) {
		return false
	}
	if confirmed {
		l.confirmEpoch(b, changes)
		return true
	}
	if c.provesForeign(s, b) {
		return false
	}
	if before, _ := l.epochsAround(b); b.end == l.tail.end.Load() && before <= c.leaderEpoch && c.leaderEpoch < b.epoch {
		l.doubts.setTail(offsetRange{b.room.first, b.end}, true) // with that epoch, a follower cannot fetch
		return false
	}
	if i := slices.IndexFunc(votes, func(v peerBatch) bool { return v.found }); i >= 0 {
		l.dir().events.Warn("replicas disagree on a batch's offset or leader epoch, and no other replica decides", "partition", l.tp.String(),
			"base_offset", b.first, "leader_epoch", b.epoch, "peer", c.peers[i].String(), "peer_base_offset", votes[i].first, "peer_leader_epoch", votes[i].epoch)
	}
	return true
}

// sharesHistory reports whether a peer has the same log before a batch: two logs that agree on an
// offset's epoch agree on everything up to it. Otherwise the batch's epoch must stay, because it
// is what makes a follower truncate.
func (c *comparison) sharesHistory(p Peer, b ownBatch) bool {
	l := c.log
	if b.first <= l.start.Load() {
		return true
	}
	return slices.ContainsFunc([]int64{max(b.room.first-1, l.start.Load()), b.end}, func(offset int64) bool {
		batches, none := c.fetch(p, offset)
		if len(batches) == 0 || batches[0].BaseOffset() == b.first {
			// Only committed records are deleted or compacted, and a leader has those.
			return c.change != nil && offset < b.first && (none || len(batches) > 0)
		}
		h := headerEpochOf(batches[0])
		return h == epochAt(*l.segments.Load(), h.base) || h.last < l.tail.end.Load() && h.epoch == l.epochs.forOffset(h.last)
	})
}

// epochsAround returns the epochs in the headers of a batch's neighbors. A missing one sets no bound.
func (l *Log) epochsAround(b ownBatch) (before, after int32) {
	segs := *l.segments.Load()
	before, after = -1, math.MaxInt32
	if h := epochAt(segs, b.room.first-1); h.base < b.first {
		before = h.epoch
	}
	if h := epochAt(segs, b.end); h.epoch >= 0 {
		after = h.epoch
	}
	return before, after
}

// confirmEpoch corrects the epoch checkpoint from a batch that a peer has confirmed.
func (l *Log) confirmEpoch(b ownBatch, changes uint64) {
	_ = l.exclusive(func() error { // fails only if the log is closed
		if l.changes.Load() == changes {
			l.correctEpoch(b, b.epoch)
		}
		return nil
	})
}

// correctEpoch gives a batch's offsets an epoch in the checkpoint, unless later offsets have a lower
// one, as they do after epochs have restarted. It runs under exclusive.
func (l *Log) correctEpoch(b ownBatch, epoch int32) {
	after := l.epochs.forOffset(b.end)
	last := b.end == l.tail.end.Load() && after == l.epochs.forOffset(b.end-1)
	if (last || after >= epoch) && l.epochs.correct(epoch, max(b.first, l.start.Load()), b.end) && last {
		l.epochs.truncateFromEnd(b.end) // the wrong epoch has no other records
	}
	l.touch()
}

// rewriteEpoch overwrites the leader epoch of a batch.
func (l *Log) rewriteEpoch(s *segment, b ownBatch, epoch int32, changes uint64) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if b.old || l.readyLoaded() != nil || l.changes.Load() != changes || !slices.Contains(*l.segments.Load(), s) {
		return errAborted
	}
	if err := l.writeEpoch(s, b.pos, b.header(), epoch, "other replicas"); err != nil {
		return err
	}
	l.noteCorrected(offsetRange{b.first, b.end})
	l.truncatedTo.Store(min(l.truncatedTo.Load(), b.first))
	l.changes.Add(1) // a move, scrub or compaction in progress may have read the wrong epoch
	l.blockAppends()
	l.correctEpoch(b, epoch)
	l.unblockAppends()
	// The wrong epoch may have erased the entries before it.
	return errors.Join(l.verifyEpochs(*l.segments.Load(), l.tail.end.Load(), math.MaxInt32), l.saveEpochs(true))
}
