package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"sort"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// A repair writes a new segment from the intact bytes of a damaged one and the batches
// that other replicas have for one of its holes, and swaps it in as the cleaner does.

// Peer is another replica of the same partition and topic id.
type Peer interface {
	// Fetch returns batches below the peer's high watermark, from the one that holds
	// the offset. The last may be incomplete. They are valid until the next call.
	Fetch(offset int64) ([]byte, error)
	// Compaction returns what the peer's cleaner has removed. Expired is math.MaxInt64 if
	// the peer does not report that.
	Compaction() (wire.Compaction, error)
	String() string
}

// ErrNoIntactCopy wraps the reasons why no peer could supply a damaged range.
var ErrNoIntactCopy = errors.New("no intact copy")

// errPeerCompacted ends a rewrite that is not sparse. A replica may be the only one that
// the cleaner has not reached when cleanup.policy is changed or becomes invalid.
var errPeerCompacted = errors.New("the peer's log is compacted")

// ErrOutcomeLost stops the repair of an accepted loss that has no wire.Outcome but needs one.
var ErrOutcomeLost = errors.New("it is unknown whether transactions that ended in these offsets were committed")

// AcceptLoss allows Repair to skip the offsets of a loss that no peer supplies. It reports
// whether any of them are damaged, and whether the call has changed anything. It is
// forgotten at shutdown.
func (l *Log) AcceptLoss(loss wire.Loss) (damaged, changed bool) {
	if l.ready() != nil || !slices.ContainsFunc(l.Damage(), func(d Damage) bool { return d.First < loss.End && d.End > loss.First }) {
		return false, false
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if changed = len(l.acceptedLoss) == 0 || l.acceptedLoss[0] != loss; changed {
		l.acceptedLoss = append([]wire.Loss{loss}, l.acceptedLoss...) // the latest counts
	}
	return true, changed
}

// repairer is one call of Manager.Repair, which keeps the cleaner away from the log meanwhile. It
// decides what becomes of each damaged range; a rewrite then copies it.
type repairer struct {
	log   *Log
	peers []Peer
}

// Repair repairs as many of the log's damaged ranges as it can, and returns the error
// of the first that remains. If none remains, it still fails while a peer that may have the log's
// skipped segments has not responded.
func (m *Manager) Repair(l *Log, peers []Peer) error {
	if l.directoryRemoved() {
		_ = m.VerifyLog(l, m.stop) // restores it, or logs why not
	}
	release, err := m.excludeCleaner(l)
	if err != nil {
		return err
	}
	defer release()

	// A sector that is readable again needs no copy. Skipped segments count as damage again if a peer has them.
	rp := &repairer{log: l, peers: peers}
	rp.retryUnreadable()
	absent := rp.restoreSkipped()

	// A range may have to wait for a later one, in which one of its transactions ends (checkOutcomes). So the
	// rounds are repeated for as long as they make progress.
	var first error
	for again := true; again; {
		damage := l.Damage()
		first = nil
		for _, d := range damage {
			err := rp.repair(d)
			first = cmp.Or(first, err)
			l.inspectAfter(err, d.First) // the segment may have more damage by now
		}

		// Missing oldest segments and optional gaps that no peer has are no loss, and the log is served without them.
		start := l.segments.Start()
		if again, err = rp.skipUnavailable(); err != nil {
			return err
		}
		if l.segments.Start() != start && m.o.OnStartMoved != nil {
			m.o.OnStartMoved(l.tp)
		}

		// A round has also made progress if fewer ranges are left, or if it had no error and others have appeared.
		left := l.Damage()
		again = again || len(left) > 0 && (len(left) < len(damage) || first == nil && !slices.Equal(left, damage))
	}

	if !l.Damaged() {
		if err := l.readyLoaded(); err != nil { // a log that has gone offline reports no damage
			return cmp.Or(first, err)
		}
		m.cleaner.forget(l) // it may have failed on the damage
		l.maintenance.Lock()
		defer l.maintenance.Unlock()
		l.acceptedLoss = nil
		return absent
	}
	return first
}

// excludeCleaner keeps the cleaner and other rewrites, which use the same file names,
// away from a log.
func (m *Manager) excludeCleaner(l *Log) (release func(), err error) {
	k := m.cleaner
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.busy[l] {
		return nil, errors.New("the log is being rewritten")
	}
	k.mu.busy[l] = true
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.mu.busy, l)
	}, nil
}

// rewrite replaces adjacent inactive segments with a single new one.
type rewrite struct {
	log     *Log
	changes uint64 // Log.changes when it was planned
	group   []*segment.Segment
	end     int64 // the base offset of the segment after the group
	// hole is replaced by batches from peers; the other bytes of group[0] are kept.
	hole     segment.Extent
	damage   *segment.Damage // of group[0]
	spans    manifest.Spans  // of group[0]
	optional bool            // group[0] is manifest.Optional
	accepted []wire.Loss
	peers    []Peer
	sparse   bool // compaction explains gaps between batches
	large    bool // it is part of a copy of many segments, which must not fill the disk
	// splice is set for a hole in a compacted log.
	splice *splice

	file         vfs.File
	size         int64
	copied, lost int64       // bytes and offsets
	skipped      []wire.Loss // the lost offsets
	markers      segment.HoleMarkers
	records      int64      // in the new segment
	parts        []*rewrite // of a copy of many segments
}

// wasPutBack reports whether a segment's file has bytes that the log does not know.
func (rp *repairer) wasPutBack(s *segment.Segment) bool {
	info, err := rp.log.dir().FS().Stat(s.Path())
	return err == nil && info.Size() > s.Size.Load()
}

// planRewrite plans to rewrite the inactive segments that overlap [from, to].
func (l *Log) planRewrite(from, to int64) (*rewrite, error) {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := l.readyLoaded(); err != nil {
		return nil, err
	}
	if s := l.segments.Active(); to >= s.Base && s.Size.Load() > 0 {
		if err := l.seal(s); err != nil {
			return nil, err
		}
	}
	segs := l.segments.All()
	i, j := segment.Floor(segs, from), min(segment.Floor(segs, to)+1, len(segs)-1)
	if i < 0 || i >= j {
		return nil, errAborted
	}
	return &rewrite{
		log: l, changes: l.changes.Load(), group: segs[i:j], end: segs[j].Base, damage: segs[i].Damage.Load(), spans: segs[i].Spans.All(),
		optional: segs[i].State == manifest.Optional, accepted: l.acceptedLoss,
		sparse: l.config.Load().Compact || l.cleaned.Load() >= 0 || l.compaction.Load() != nil,
	}, nil
}

func (rp *repairer) repair(d Damage) error {
	for _, s := range rp.log.segments.All() {
		if s.Damage.Load() == nil || s.Path() != d.File {
			continue
		}
		r, err := rp.log.planRewrite(s.Base, s.Base)
		if err != nil || r.damage == nil {
			return err
		}
		if i := slices.IndexFunc(r.damage.Holes, func(h segment.Extent) bool { return h.End == d.End }); i >= 0 {
			r.hole, r.peers = r.damage.Holes[i], rp.peers
			putBack := rp.wasPutBack(s)
			if putBack {
				r.accepted = nil
			}
			if wide := r.widened(); wide != nil && (r.fillBesidePurged(wide) || wide.fill() == nil) {
				return nil
			}
			if err = r.fill(); err != nil && putBack {
				return fmt.Errorf("%s was put back while the broker ran; restart the broker to load it", s.Path())
			}
			return err
		}
	}
	return nil // repaired along with an earlier range
}

// widened returns a rewrite of the whole spans that the hole touches, or nil. Their hashes cannot be
// checked, so their other batches may be wrong too, as after a misdirected write.
func (r *rewrite) widened() *rewrite {
	wide, at := *r, segment.Extent{End: r.group[0].Base}
	for _, span := range r.spans {
		at = segment.Extent{Pos: at.Limit, Limit: at.Limit + span.Size, First: at.End, End: span.End}
		if span.Hashed && at.Pos < max(r.hole.Limit, r.hole.Pos+1) && r.hole.Pos < at.Limit {
			wide.hole = wide.hole.Hull(at)
		}
	}
	var holes []segment.Extent
	for _, h := range r.damage.Holes {
		if h.Limit >= wide.hole.Pos && h.Pos <= wide.hole.Limit {
			wide.hole = wide.hole.Hull(h)
		} else {
			holes = append(holes, h)
		}
	}
	wide.hole.Limit = min(wide.hole.Limit, r.oldSize())
	served := func(p Peer) bool { set, _ := p.Fetch(max(r.hole.First, r.log.segments.Start())); return len(set) > 0 }
	if wide.hole == r.hole || r.hole.First == r.hole.End || !slices.ContainsFunc(r.peers, served) {
		return nil
	}
	i, _ := slices.BinarySearchFunc(holes, wide.hole.Pos, func(h segment.Extent, pos int64) int { return cmp.Compare(h.Pos, pos) })
	damage := *r.damage
	damage.Holes = slices.Insert(holes, i, wide.hole)
	wide.damage, wide.accepted = &damage, nil
	return &wide
}

// fillBesidePurged replaces only the hole if its widened rewrite would drop purged batches, and reports whether it
// has. No peer serves those, and without them no replay can correct their producers (invariant 44). The span keeps
// its hash, so this fails if another of its batches is wrong. In a compacted log it would get a new hash (newSpans).
func (r *rewrite) fillBesidePurged(wide *rewrite) bool {
	start := r.log.segments.Start()
	if r.sparse || r.hole.First < start || wide.hole.First >= start {
		return false
	}

	narrow := *r
	narrow.accepted = nil
	return narrow.run() == nil
}

// fill replaces the hole with the peers' batches.
func (r *rewrite) fill() error {
	if r.sparse && max(r.hole.First, r.log.segments.Start()) < r.hole.End {
		return r.runCompacted()
	}
	first := *r
	if err := first.run(); !errors.Is(err, errPeerCompacted) {
		return err
	}
	r.sparse = true
	return r.runCompacted()
}

func (r *rewrite) run() error {
	err := r.copy()
	if err == nil {
		err = r.commit()
	}
	if err != nil {
		return errors.Join(err, r.log.files().DropCleaned())
	}
	r.report()
	return nil
}

// copy writes the new segment under a temporary name.
func (r *rewrite) copy() (err error) {
	// The first fetch precedes the copy, so that a hopeless attempt writes nothing.
	set, next, err := r.fetch(max(r.hole.First, r.log.segments.Start())) // never restore what DeleteRecords removed
	if err != nil {
		return err
	}
	d := r.log.dir()
	r.file, err = r.log.files().BeforeSync().OpenFile(r.tempName(layout.LogSuffix), os.O_RDWR|os.O_CREATE|os.O_TRUNC) // prepare syncs
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.file.Close()) }()
	err = r.keep(0, r.hole.Pos)
	for err == nil {
		r.copied += int64(len(set))
		if _, err = r.Write(set); err != nil || next >= r.hole.End {
			break
		}
		set, next, err = r.fetch(next)
	}
	if err == nil {
		err = r.keep(r.hole.Limit, math.MaxInt64)
	}
	if err == nil {
		err = d.SyncFile(r.file) // through another descriptor, a write error could go unreported
	}
	return err
}

// report counts and logs a completed rewrite.
func (r *rewrite) report() {
	l, d, lost := r.log, r.log.dir(), r.lostOffsets()
	d.damage.repairedBytes.Add(r.copied)
	d.damage.lostOffsets.Add(lost)
	attrs := []any{"partition", l.tp.String(), "file", r.group[0].Path(), "first_offset", max(r.hole.First, l.segments.Start()), "end_offset", r.hole.End, "copied_bytes", r.copied}
	if lost > 0 {
		d.log.Error("dropped missing or corrupt records after their loss was accepted", append(attrs, "lost_offsets", lost)...)
	} else {
		d.damage.repaired.Add(1)
		d.events.Info("repaired segment", attrs...)
	}
}

func (r *rewrite) tempName(suffix string) string {
	return layout.OffsetName(r.group[0].Base, suffix) + layout.CleanedSuffix
}

// Write appends to the new segment.
func (r *rewrite) Write(b []byte) (int, error) {
	d := r.log.dir()
	if d.space.Full() || r.large && d.space.Tight() {
		return 0, fmt.Errorf("%w: %s", ErrDiskFull, d.Path())
	}
	if r.size+int64(len(b)) > math.MaxInt32 {
		return 0, errors.New("the copy exceeds the maximum size of a segment")
	}
	n, err := r.file.WriteAt(b, r.size)
	r.size += int64(n)
	d.wrote(n)
	return n, err
}

// keep copies the bytes [from, to) of the old segment, as far as its file has them.
func (r *rewrite) keep(from, to int64) error {
	s := r.group[0]
	if to = min(to, s.Size.Load()); from >= to || r.damage != nil && len(r.damage.Intact) == 0 {
		return nil
	}
	ref, err := s.File.Acquire()
	if errors.Is(err, fs.ErrNotExist) {
		return s.Corrupt(-1, from, errors.New("segment file is missing"))
	} else if err != nil {
		return err
	}
	defer ref.Release()
	buf := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(buf)
	n, err := io.CopyBuffer(r, io.NewSectionReader(s.KnownSectors(ref.File), from, to-from), *buf)
	if r.damage != nil {
		to = min(to, r.damage.Intact[len(r.damage.Intact)-1].Limit)
	}
	if err == nil && from+n < to {
		return s.Corrupt(-1, from+n, segment.ErrTorn)
	}
	return err
}

// fetch returns verified batches from the first peer that has the offset, and the offset
// to continue at. So peers with different damage complement each other.
func (r *rewrite) fetch(offset int64) (set []byte, next int64, err error) {
	if offset >= r.hole.End {
		return nil, offset, nil
	}

	var reasons strings.Builder
	for _, p := range r.peers {
		if set, err = r.fetchFrom(p, offset); errors.Is(err, errPeerCompacted) {
			return nil, offset, err
		} else if err == nil {
			if set, next, err = r.usable(p, set, offset); next > offset {
				return set, next, nil
			}
		}
		fmt.Fprintf(&reasons, "; %s: %v", p, err)
	}

	for _, a := range r.accepted {
		if a.First <= offset && offset < a.End {
			next = min(a.End, r.hole.End)
			for _, p := range r.peers {
				next = nextServed(p, offset, next)
			}
			r.lost, r.skipped = r.lost+next-offset, append(r.skipped, wire.Loss{First: offset, End: next, Outcome: a.Outcome})
			return nil, next, nil
		}
	}

	if r.optional { // if no peer has any of it, skipOptional needs no rewrite
		next, all := firstServed(r.peers, offset, r.hole.End)
		if all && next > offset && (offset > r.hole.First || next < r.hole.End) {
			r.lost, r.skipped = r.lost+next-offset, append(r.skipped, wire.Loss{First: offset, End: next})
			return nil, next, nil
		}
	}

	return nil, offset, fmt.Errorf("%w of offset %d%s", ErrNoIntactCopy, offset, reasons.String())
}

// fetchFrom returns a copy of a peer's batches, which outlives further requests.
func (r *rewrite) fetchFrom(p Peer, offset int64) ([]byte, error) {
	set, err := p.Fetch(offset)
	if set = slices.Clone(set); err != nil || r.sparse {
		return set, err
	}
	c, err := p.Compaction()
	if err == nil && c != (wire.Compaction{}) && c.Expired != math.MaxInt64 {
		err = errPeerCompacted
	}
	return set, err
}

// nextServed returns the first offset in (offset, end) from which a peer has batches again,
// after a gap or damage of its own, or end. The steps double, so a few intact batches
// between two long holes can be missed.
func nextServed(p Peer, offset, end int64) int64 {
	first := end
	serves := func(at int64) bool {
		set, err := p.Fetch(at)
		if s := record.Split(set); err == nil && s.Next() && s.Batch().Check() == nil && s.Batch().BaseOffset() > offset {
			first = min(first, s.Batch().BaseOffset())
		}
		return err == nil
	}
	failed, at := offset-1, offset
	for ; !serves(at); failed, at = at, min(at+max(at-offset, 1), end-1) {
		if at == end-1 {
			return end
		}
	}
	sort.Search(int(at-failed-1), func(i int) bool { return serves(failed + 1 + int64(i)) })
	return first
}

// usable returns the leading batches of a peer's response that belong in the hole, and
// why the batch after them does not.
func (r *rewrite) usable(p Peer, set []byte, offset int64) (prefix []byte, next int64, err error) {
	l, n := r.log, 0
	next = offset
	for s := record.Split(set); s.Next(); {
		b := s.Batch()
		first, epoch := b.BaseOffset(), l.epochs.ForOffset(b.LastOffset())
		switch err := b.Check(); {
		case err != nil:
			return set[:n], next, err
		case first > next && !r.sparse && b.Magic() >= 2:
			return set[:n], next, errors.New("its log lacks the offset too")
		case first >= r.hole.End:
			r.splice.admit(p, next, r.hole.End, nil)
			return set[:n], r.hole.End, nil
		case b.LastOffset() < next || b.LastOffset() >= r.hole.End || first < next && (next != l.segments.Start() || first < r.hole.First):
			return set[:n], next, errors.New("its batches have other offsets")
		case b.LastOffset()-r.group[0].Base > math.MaxInt32:
			return set[:n], next, errors.New("the offsets do not fit in one segment")
		case b.LeaderEpoch() != epoch && !r.learnEpoch(b, epoch) && epoch >= 0:
			return set[:n], next, fmt.Errorf("it has leader epoch %d, expected %d", b.LeaderEpoch(), epoch)
		}
		r.splice.admit(p, next, b.NextOffset(), b)
		if n, next = n+len(b), b.NextOffset(); next == r.hole.End {
			break
		}
	}
	return set[:n], next, errors.New("the offset is not below its high watermark")
}

// learnEpoch takes a batch's leader epoch from the peer, if no manifest has listed the offsets and it
// lies between the epochs on both sides of the hole.
func (r *rewrite) learnEpoch(b record.Batch, before int32) bool {
	l, epoch := r.log, b.LeaderEpoch()
	listed := slices.ContainsFunc(r.spans, func(s manifest.Span) bool { return s.Hashed && s.End > b.BaseOffset() })
	if (listed && !r.optional) || epoch < before || epoch > l.epochs.ForOffset(r.hole.End) {
		return false
	}
	l.epochs.StartEarlier(epoch, b.BaseOffset())
	l.touch()
	return true
}

// retryUnreadable inspects again the segments whose I/O errors were transient.
func (rp *repairer) retryUnreadable() {
	for _, s := range rp.log.segments.All() {
		d := s.Damage.Load()
		if d == nil || len(d.Unreadable) == 0 {
			continue
		}
		if ref, err := s.File.Acquire(); err == nil {
			_, err = ref.File.ReadAt(make([]byte, 1), d.Unreadable[0].Pos)
			if ref.Release(); err == nil {
				_ = rp.log.inspect(s.Base) // the damage stays
			}
		}
	}
}
