package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
)

// Kafka serves a log whose oldest segments were removed by hand, and so does a replica once no other
// has them. It skips them: they stay in the manifest, and other replicas are not told the higher
// start offset. So files that return are served again, and so is what an absent replica brings back.

// absentPeerWait is how long a missing prefix waits for replicas that do not respond.
const absentPeerWait = time.Minute

// ErrPeerDamaged is for a [Peer] to report that it cannot read an offset either.
var ErrPeerDamaged = errors.New("its copy is damaged too, or in an offline log directory")

// firstServed returns the lowest offset in [from, end) that a peer has, or end. all reports that
// each has told what it has.
func firstServed(peers []Peer, from, end int64) (first int64, all bool) {
	first, all = end, true
	for _, p := range peers {
		set, err := p.Fetch(from)
		switch s := record.Split(set); {
		case errors.Is(err, ErrPeerDamaged) && !endsBefore(p, math.MaxInt64): // its directory is offline
			all = false
		case errors.Is(err, ErrPeerDamaged), err != nil && Code(err) == wire.OffsetOutOfRange:
			first = min(first, nextServed(p, from, end))
		case err == nil && s.Next():
			first = min(first, max(s.Batch().BaseOffset(), from))
		case err == nil && endsBefore(p, from+1): // it waits for this replica; its high watermark does not just lag
		default:
			all = false
		}
	}
	return first, all
}

// endsBefore reports whether a peer says that its log ends before an offset.
func endsBefore(p Peer, offset int64) bool {
	_, err := p.Fetch(offset)
	return err != nil && Code(err) == wire.OffsetOutOfRange
}

// StartMayRise reports whether the oldest segments are missing, and neither repaired nor skipped yet.
func (l *Log) StartMayRise() bool {
	if !l.Damaged() {
		return false
	}
	segs := l.segments.All()
	return l.segments.Start() < segs[max(segment.MissingPrefix(segs), 0)].Base
}

// skipUnavailable ends the damage that is no loss if no peer has the records, and reports whether
// there was any.
func (rp *repairer) skipUnavailable() (skipped bool, err error) {
	segs, start := rp.log.segments.All(), rp.log.segments.Start()
	n := segment.MissingPrefix(segs)
	if end := segs[n].Base; start < end {
		if first, all := firstServed(rp.peers, start, end); first > start {
			return rp.skipPrefix(segs, first, all)
		}
	}
	for _, s := range segs[n:] {
		if d := s.Damage.Load(); d != nil && len(d.Holes) == 1 && d.Holes[0].Pos == d.Holes[0].Limit {
			skipped = rp.skipOptional(s, d.Holes[0]) || skipped
		}
	}
	return skipped, nil
}

// skipOptional turns the missing end of a manifest.Optional segment into a gap.
func (rp *repairer) skipOptional(s *segment.Segment, hole segment.Extent) bool {
	l := rp.log
	l.maintenance.Lock()
	optional := s.State == manifest.Optional
	damage := s.Damage.Load()
	l.maintenance.Unlock()
	if !optional || rp.wasPutBack(s) {
		return false
	}

	// The peers are asked without maintenance, so the segment is checked again afterwards.
	if first, all := firstServed(rp.peers, max(hole.First, l.segments.Start()), hole.End); !all || first < hole.End {
		return false
	}

	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if s.Damage.Load() != damage || s.Active.Load() { // it was truncated or inspected meanwhile
		return false
	}
	if hole.Pos > 0 { // recovery leaves the indexes of a damaged segment as they are
		if s.RebuildIndexes() != nil { // the next repair tries again
			return false
		}
		s.KnownMax.Store(false)
	}

	l.dir().log.Warn("no replica has the offsets between two segments; serving the log with a gap", "partition", l.tp.String(),
		"first_offset", hole.First, "end_offset", hole.End)
	s.Spans.Set(s.Spans.All().Resize(hole.Pos, hole.First))
	s.State = manifest.Intact
	s.Gap.Store(true)
	s.Damage.Store(nil)
	l.manifestChanged()
	return true
}

// skipPrefix starts the log at an offset within or after its missing prefix, and reports whether it did. No peer
// that has responded has the records below offset, and all is set if every peer has responded. The log is then
// served without its oldest segments, as in Kafka. That is no deletion: other replicas are not told the higher start
// offset, so they keep any copy that they have.
func (rp *repairer) skipPrefix(segs []*segment.Segment, offset int64, all bool) (bool, error) {
	l := rp.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()

	// A peer that has not responded may have the records, so the log waits for it, but only for absentPeerWait.
	// The peers were asked without the lock, so the log may have changed since.
	d, start := l.dir(), l.segments.Start()
	waited := d.now().Sub(time.UnixMilli(segs[0].DamagedAt)).Abs() >= absentPeerWait
	if err := l.readyLoaded(); err != nil || !(all || waited) || l.segments.First() != segs[0] || offset <= start {
		return false, err
	}

	// The segments stay in the manifest as skipped, so that their records are served again if they return.
	n := segment.Floor(segs, offset-1) + 1
	if err := l.checkpointThrough(segs[n].Base); err != nil {
		return false, err
	}
	for i, s := range segs[:n] {
		entry := s.Describe(min(segs[i+1].Base, offset), nil)
		if entry.State = manifest.Skipped; entry.End < segs[i+1].Base {
			// The entry is cut at offset, so the hashes and the checksum of the whole segment no longer apply.
			entry.Spans, entry.Aborts = manifest.Spans{}.Expect(offset), manifest.Checksum{}
		}
		l.listing().SetSkipped(append(l.listing().Skipped(), entry))
	}

	// If offset is inside a missing segment, a peer has the rest of it. That part stays damage, for a repair to copy.
	var rest []manifest.Segment
	if end := segs[n].Base; offset < end {
		rest = []manifest.Segment{{Base: offset, End: end, Spans: manifest.Spans{}.Expect(end)}}
	}
	if err := rp.replacePrefix(n, rest, manifest.Damaged, offset); err != nil {
		return false, err
	}
	// Later repairs go on asking until every peer has responded.
	l.awaitsPrefix.Store(!all)
	d.log.Warn("no replica has the oldest segments of a partition; serving it without them until they return", "partition", l.tp.String(),
		"first_offset", start, "log_start_offset", offset)

	// Only empty placeholders are removed. A file with content was put back by an operator, and must stay.
	for _, s := range segs[:n] {
		s.Close()
		if info, err := d.FS().Stat(s.Path()); errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() == 0) {
			if err := l.files().Lazily().RemoveAt(s.Base, layout.LogSuffix, layout.IndexSuffix, layout.TimeIndexSuffix); err != nil {
				return true, err
			}
		}
	}
	return true, nil
}

// listSkipped lists a range as skipped, in a log without segment files. It precedes the creation of
// the segment at end, which alone would pass for a deletion. The caller holds maintenance.
func (l *Log) listSkipped(from, end int64) error {
	l.deleted.Store(min(from, end))
	if from >= end {
		return nil
	}
	if err := l.files().Sync(); err != nil { // the old segments must not reappear
		return err
	}
	spans := manifest.Spans{}.Expect(end)
	l.listing().SetSkipped([]manifest.Segment{{Base: from, End: end, State: manifest.Skipped, Spans: spans}})
	l.noteSkipped()
	return l.updateManifest()
}

// replacePrefix puts placeholders for missing segments in place of the first n segments, and moves the
// log start offset. The caller holds maintenance, and has updated the skipped segments.
func (rp *repairer) replacePrefix(n int, missing []manifest.Segment, state manifest.State, start int64) error {
	l := rp.log
	if err := l.voidEntriesBelow(l.segments.All()[n].Base); err != nil {
		return err
	}

	var placed []*segment.Segment
	for _, entry := range missing {
		s := l.files().NewSegment(entry.Base, l.dir().now().UnixMilli())
		s.Expect(entry)
		s.State = state
		s.Damage.Store(&segment.Damage{Holes: []segment.Extent{{First: entry.Base, End: entry.End}}})
		if err := l.createPlaceholder(s, l.segments.All()[n]); err != nil && !errors.Is(err, fs.ErrExist) {
			l.dir().Fail(err)
			return err
		}
		placed = append(placed, s)
	}
	l.everDamaged.Store(true)
	l.noteSkipped()
	l.lockIdle()
	l.segments.Replace(0, n, placed...)
	l.segments.SetStart(max(start, l.deleted.Load()), l.segments.First().Base)
	l.mu.Unlock()
	l.RaiseHighWatermark(start)
	l.changes.Add(1)
	return l.saveManifest(nil)
}

// noteSkipped forgets the skipped segments that have been deleted since. The caller holds maintenance.
func (l *Log) noteSkipped() {
	deleted := l.deleted.Load()
	l.listing().ForgetSkippedBelow(deleted)
	skipped := l.listing().Skipped()
	l.awaitsPrefix.Store(len(skipped) > 0)
	if len(skipped) == 0 {
		l.skippedFrom.Store(segment.MaxOffset)
		return
	}
	l.skippedFrom.Store(max(skipped[0].Base, deleted))
	l.dir().expectRepairs()
}

// AskForSkipped has the next repair ask the peers for the skipped segments again, if there are any.
func (l *Log) AskForSkipped() {
	if l.skippedFrom.Load() < l.segments.Start() {
		l.awaitsPrefix.Store(true)
	}
}

// restoreSkipped makes skipped segments damage again if a peer has them. It fails while one has
// not responded.
func (rp *repairer) restoreSkipped() error {
	l := rp.log
	from, start := l.skippedFrom.Load(), l.segments.Start()
	if !l.awaitsPrefix.Load() {
		return nil
	}
	first, all := firstServed(rp.peers, from, start)
	if first >= start && !all {
		return fmt.Errorf("%w of the skipped offsets %d-%d, and not all replicas have responded", ErrNoIntactCopy, from, start-1)
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	skipped := l.listing().Skipped()
	i := slices.IndexFunc(skipped, func(s manifest.Segment) bool { return s.End > first })
	l.awaitsPrefix.Store(false)
	if i < 0 || l.readyLoaded() != nil {
		return nil
	}
	l.listing().SetSkipped(skipped[:i:i])
	l.dir().damageDetected()
	return rp.replacePrefix(0, skipped[i:], manifest.Optional, skipped[i].Base)
}
