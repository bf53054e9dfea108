package storage

import (
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// A fingerprint that was read from an earlier process's file only shows later changes. So it is
// unconfirmed until another replica has the same record near the start of the segment. Records are
// compared, because compaction changes a batch's CRC. Logs that share their history at an offset
// have the same record there, so a different one means that one of the two files is foreign: this
// one, if none sides with it and two peers agree. In a topic with an id one suffices, if it has a
// confirmed fingerprint or this file has changed since a clean shutdown.

// unconfirmedCleanerWait bounds how long the cleaner waits for the first attempt at the comparison.
// It would delete records because of a foreign segment's keys, and merge that segment away.
const unconfirmedCleanerWait = 30 * time.Second

// IdentifyingPeer is a Peer that reports [Log.KnowsSegment].
type IdentifyingPeer interface {
	KnowsSegment(offset int64) bool
}

// KnowsSegment reports whether the segment with an offset matches a confirmed fingerprint.
func (l *Log) KnowsSegment(offset int64) bool {
	if l.ready() != nil || offset < l.start.Load() {
		return false
	}
	segs := *l.segments.Load()
	s := segs[max(floorSegment(segs, offset), 0)]
	f := s.fingerprints()
	return f.known() && !f.unconfirmed && s.damage.Load() == nil && !s.foreign()
}

// unconfirmed reports whether the segment may be foreign without a fingerprint showing it.
func (s *segment) unconfirmed() bool {
	f := s.fingerprint.Load()
	return s.size.Load() > 0 && (f == nil || f.unconfirmed && f.known())
}

// queueUnconfirmed is called when a log has been loaded.
func (l *Log) queueUnconfirmed() {
	if l.copying || !slices.ContainsFunc(*l.segments.Load(), (*segment).unconfirmed) {
		return
	}
	d := l.dir()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.unconfirmed == nil {
		d.mu.unconfirmed = map[*Log]struct{}{}
	}
	d.mu.unconfirmed[l] = struct{}{}
	l.unconfirmedAt.Store(d.now().UnixMilli())
	l.uncompared.Store(true)
}

// TakeUnconfirmed returns the logs with work for [Comparer.CompareSegments] since the last call.
func (m *Manager) TakeUnconfirmed() (logs []*Log) {
	for _, d := range m.dirs {
		d.confirming.Store(true)
		d.mu.Lock()
		logs, d.mu.unconfirmed = slices.AppendSeq(logs, maps.Keys(d.mu.unconfirmed)), nil
		d.mu.Unlock()
	}
	return logs
}

// awaitsConfirmation reports whether the cleaner must leave the log alone for now.
func (l *Log) awaitsConfirmation(now int64) bool {
	since := l.unconfirmedAt.Load()
	return since != 0 && l.dir().confirming.Load() && time.UnixMilli(now).Sub(time.UnixMilli(since)).Abs() < unconfirmedCleanerWait
}

// CompareSegments compares a log's unconfirmed segments with all other replicas, running or not,
// and reports whether another attempt would add nothing.
func (c *Comparer) CompareSegments(l *Log, peers []Peer, leaderEpoch int32) (done bool) {
	defer func() {
		l.unconfirmedAt.Store(0)
		l.uncompared.Store(!done)
	}()
	if len(peers) == 0 || l.ready() != nil {
		return true
	}
	run := comparison{Comparer: c, log: l, peers: peers, leaderEpoch: leaderEpoch}
	done = true
	for _, s := range *l.segments.Load() {
		if !s.unconfirmed() {
			continue
		}
		settled, responded := run.compareSegment(s, true)
		if !settled && !responded {
			return false // the rest would fail too
		}
		done = done && settled
	}
	return done
}

// sampled identifies a record by what compaction keeps of it.
type sampled struct {
	timestamp  int64
	key, value uint32 // CRCs
}

// sample is the first batches with records that a replica has from some offset on.
type sample []record.Batch

// with returns the batch that covers an offset, or nil.
func (s sample) with(offset int64) record.Batch {
	if i := slices.IndexFunc(s, func(b record.Batch) bool { return b.BaseOffset() <= offset && offset <= b.LastOffset() }); i >= 0 {
		return s[i]
	}
	return nil
}

// records returns the sample's first records by offset.
func (s sample) records() map[int64]sampled {
	const most = 4096
	all, full := map[int64]sampled{}, errors.New("full")
	for _, b := range s {
		if b.Each(0, func(r *record.Record) error {
			all[r.Offset] = sampled{r.Timestamp, crc32.Checksum(r.Key, castagnoli), crc32.Checksum(r.Value, castagnoli)}
			if len(all) >= most {
				return full
			}
			return nil
		}) != nil {
			break
		}
	}
	return all
}

// sampleIn omits markers, which partitions have in common, and messages before v2: those have no
// epochs, so their replicas may have diverged under Kafka.
func sampleIn(set []byte) (s sample) {
	for split := record.Split(set); split.Next() && split.Batch().Check() == nil; {
		if b := split.Batch(); b.Magic() >= 2 && !b.Control() && b.Count() > 0 {
			s = append(s, b)
		}
	}
	return s
}

// segmentVote is the first record that a peer and this log both have in a segment.
type segmentVote struct {
	peer   Peer
	offset int64
	theirs sampled
	batch  record.Batch // the peer's, which is valid until its next fetch
	same   bool
}

// firstShared returns the vote of a peer's sample, or false if it has none of the own one's offsets.
func firstShared(own, theirs sample) (segmentVote, bool) {
	if b := theirs.with(own[0].BaseOffset()); b != nil && b.BaseOffset() == own[0].BaseOffset() && b.CRC() == own[0].CRC() {
		return segmentVote{same: true}, true
	}
	ours, others := own.records(), theirs.records()
	for _, offset := range slices.Sorted(maps.Keys(ours)) {
		if r, ok := others[offset]; ok && theirs.with(offset) != nil && own.with(offset) != nil {
			return segmentVote{offset: offset, theirs: r, batch: theirs.with(offset), same: r == ours[offset]}, true
		}
	}
	return segmentVote{}, false
}

// compareSegment reports whether a segment needs no further attempt, and otherwise whether that
// depends on the segment and not just on the peers. With patient, it waits for doubts about offsets.
func (c *comparison) compareSegment(s *segment, patient bool) (settled, responded bool) {
	l := c.log
	changes := l.changes.Load()
	l.fingerprintScrubbed(s)
	own, err := l.sampleOf(s)
	if err != nil || len(own) == 0 {
		return err == nil, true
	}
	var against []segmentVote
	var right fingerprint
	unknown := 0
	for _, p := range c.peers {
		set, err := p.Fetch(max(own[0].BaseOffset(), l.start.Load()))
		if !c.pace.wait(len(set)+scrubFileCost, 0, c.m.o.Now, c.m.stop, c.cancel) {
			return false, false
		}
		if len(set) == 0 && !errors.Is(err, wire.OffsetOutOfRange) {
			unknown++
			continue
		}
		v, ok := firstShared(own, sampleIn(set))
		if ok && v.same {
			return l.settleSegment(s, changes, 0), true
		}
		if !ok {
			continue
		}
		crc := hasCRC | fingerprint(v.batch.CRC())
		if v.peer = p; c.sharesHistoryAt(p, v.offset, headerEpochOf(own.with(v.offset)), v.batch.LeaderEpoch()) {
			against, right = append(against, v), crc
		}
	}
	if len(against) > 0 && patient && l.mayHaveCleaner() && l.doubts.has(against[0].offset) {
		return false, true // the batch may just have a wrong offset within a gap
	}
	if l.overruledBy(s, against) {
		return l.settleSegment(s, changes, right), true
	}
	if len(against) > 0 && unknown == 0 {
		l.dir().events.Warn("replicas have different records at an offset, and no other replica decides", "partition", l.tp.String(),
			"offset", against[0].offset, "file", s.path(), "peer", against[0].peer.String())
	}
	return unknown == 0, unknown < len(c.peers)
}

// overruledBy reports whether votes against a segment prove it foreign. Two that contradict each other do not.
func (l *Log) overruledBy(s *segment, against []segmentVote) bool {
	for i, v := range against {
		if slices.ContainsFunc(against[:i], func(o segmentVote) bool { return o.offset != v.offset || o.theirs == v.theirs }) {
			return true
		}
	}
	// Without a topic id, the files that a peer is sure of may be those of a deleted topic with this name.
	return len(against) > 0 && !l.TopicID().IsZero() && slices.ContainsFunc(against, func(v segmentVote) bool {
		p, ok := v.peer.(IdentifyingPeer)
		return l.changedWhileStopped(s) || ok && p.KnowsSegment(v.offset)
	})
}

// changedWhileStopped reports whether the log ended in a segment, but not where its clean shutdown had left it.
func (l *Log) changedWhileStopped(s *segment) bool {
	end := l.endAfterRecovery.Load()
	segs := *l.segments.Load()
	return l.found.clean && l.found.known && end > 0 && end != l.found.recovery && segs[max(floorSegment(segs, end-1), 0)] == s
}

// sharesHistoryAt reports whether a peer must have this log's record at an offset. It need not if the
// logs have diverged, as after an unclean election; but then the offset has another leader epoch
// there, and so have all later ones.
func (c *comparison) sharesHistoryAt(p Peer, offset int64, own headerEpoch, theirs int32) bool {
	l := c.log
	if own.epoch == theirs || l.epochs.forOffset(offset) == theirs || l.doubts.had(offset, theirs) && !l.mayHaveOutrunEpochs(own) {
		return theirs >= 0
	}
	last := epochAt(*l.segments.Load(), l.hw.Load()-1)
	if last.epoch < 0 || last.base <= offset {
		return false
	}
	batches, _ := c.fetch(p, last.base)
	return len(batches) > 0 && headerEpochOf(batches[0]) == last
}

// mayHaveOutrunEpochs reports whether a replaced checkpoint may just have been saved before a batch
// began its epoch. It then shows the previous one, in which diverged peers have their records.
func (l *Log) mayHaveOutrunEpochs(h headerEpoch) bool {
	// After another load, the recovery point no longer shows what that checkpoint had seen.
	seen := h.last < l.found.recovery && l.doubts.replacedEarlier.forOffset(h.last) < 0
	return !seen && !l.doubts.disputes(h)
}

// sampleOf returns the sample of an intact segment that has an unconfirmed fingerprint.
func (l *Log) sampleOf(s *segment) (sample, error) {
	segs := *l.segments.Load()
	i, end := slices.Index(segs, s), l.tail.end.Load()
	if i < 0 || s.damage.Load() != nil || !s.fingerprints().known() {
		return nil, nil
	}
	if i+1 < len(segs) {
		end = segs[i+1].base
	}
	return l.sampleAt(max(s.base, l.start.Load()), end)
}

// sampleAt returns the sample of the offsets [from, end).
func (l *Log) sampleAt(from, end int64) (sample, error) {
	if from >= end {
		return nil, nil
	}
	slice, err := l.Read(from, fingerprintWithin, end, true)
	defer slice.Release()
	set := make([]byte, slice.Len)
	if err == nil && len(set) > 0 {
		_, err = slice.ReadAt(set, 0)
	}
	return sampleIn(set), err
}

// settleSegment confirms a segment's fingerprint or, given the right one, has its file treated as
// foreign. It reports false if the log has changed since the comparison began.
func (l *Log) settleSegment(s *segment, changes uint64, right fingerprint) bool {
	l.maintenance.Lock()
	f := s.fingerprints()
	current := l.readyLoaded() == nil && l.changes.Load() == changes && slices.Contains(*l.segments.Load(), s)
	if f.unconfirmed = false; right != 0 {
		f = fingerprints{current: right, next: right, foreignBelow: s.inherited}
	}
	if current {
		s.fingerprint.Store(&f)
	}
	l.maintenance.Unlock()
	if !current || right == 0 {
		return current
	}
	l.dir().log.Warn("other replicas have different records than a segment file", "partition", l.tp.String(), "file", s.path())
	l.doubts.rejections.Add(1)
	s.genuine.Store(false)
	_ = l.inspect(s.base) // after a failure, the next read or scrub finds it
	l.distrustEpochsOf(s)
	l.dropForeignTail(s)
	return true
}

// distrustEpochsOf turns the leader epochs of a foreign segment into a guess, if the load may have
// taken them from its batches.
func (l *Log) distrustEpochsOf(s *segment) {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	d := s.damage.Load()
	if d == nil || l.epochsConfirmed.Load() {
		return
	}
	h := d.holes[0]
	guesses := append(l.allGuesses(), guess{offsetRange{h.first, h.end}, h.end >= l.loadedEnd})
	l.guesses.Store(&guesses)
	l.touch()
}

// provesForeign compares the segment of a batch that no peer has, and whose epoch a checkpoint
// disputes. The doubt about that batch must not end first: it keeps a leader from truncating followers.
func (c *comparison) provesForeign(s *segment, b ownBatch) bool {
	was := c.log.doubts.oldestReplaced().forOffset(b.end - 1)
	if s.unconfirmed() && (was >= 0 && was != b.epoch || c.log.contradicts(b.header())) {
		c.compareSegment(s, false)
		return s.foreign()
	}
	return false
}
