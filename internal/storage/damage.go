package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"syscall"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
)

// Damage is a range of offsets [First, End) that a log should hold but cannot serve.
// The range is empty if the corrupt bytes lie between consecutive records.
type Damage struct {
	First, End int64
	File       string
	Missing    bool // the file was removed or shortened; otherwise bytes are corrupt
}

// DamageStats counts damage and repairs since startup.
type DamageStats struct {
	Partitions    int64 // that are damaged now
	Detected      int64 // segments
	Repaired      int64 // ranges, without those of which a loss was accepted
	RepairedBytes int64 // copied from other replicas
	LostOffsets   int64 // whose loss was accepted
}

// damageCounters are a log directory's part of DamageStats.
type damageCounters struct {
	detected, repaired, repairedBytes, lostOffsets atomic.Int64
}

// damageDetected counts a damaged segment, and lets repairs begin.
func (d *logDir) damageDetected() {
	d.expectRepairs()
	d.damage.detected.Add(1)
}

// RepairsExpected returns a channel that is closed once a log has had damage or skipped segments.
// LogsToRepair is empty until then.
func (m *Manager) RepairsExpected() <-chan struct{} { return m.repairsExpected }

// DamageStats sums up all log directories. It does no I/O.
func (m *Manager) DamageStats() (s DamageStats) {
	for _, d := range m.dirs {
		s.Detected += d.damage.detected.Load()
		s.Repaired += d.damage.repaired.Load()
		s.RepairedBytes += d.damage.repairedBytes.Load()
		s.LostOffsets += d.damage.lostOffsets.Load()
	}
	s.Partitions = int64(len(m.DamagedLogs()))
	return s
}

// DamagedLogs returns the logs with known damage.
func (m *Manager) DamagedLogs() []*Log {
	return slices.DeleteFunc(m.LogsToRepair(), func(l *Log) bool { return !l.Damaged() })
}

// LogsToRepair returns the logs for which NeedsRepair is true.
func (m *Manager) LogsToRepair() (logs []*Log) {
	select {
	case <-m.repairsExpected:
	default:
		return nil
	}
	for _, l := range m.Logs() {
		if l.NeedsRepair() {
			logs = append(logs, l)
		}
	}
	return logs
}

// NeedsRepair reports whether the log is damaged, or another replica may have segments that it skips.
func (l *Log) NeedsRepair() bool {
	return l.Damaged() || (l.awaitsPrefix.Load() && l.readyLoaded() == nil)
}

// DamagedBetween reports whether one of the offsets [first, end) is damaged, after verifying the first
// MiB of them.
func (l *Log) DamagedBetween(first, end int64) bool {
	if first = max(first, l.segments.Start()); first >= end {
		return false
	}
	if s, err := l.Read(first, 1<<20, end, true); err == nil { // an error is recorded as damage
		s.Release()
	}
	return slices.ContainsFunc(l.Damage(), func(d Damage) bool { return max(d.First, first) < min(d.End, end) })
}

// Damaged reports whether the log has known damage.
func (l *Log) Damaged() bool { return len(l.Damage()) > 0 }

// Damage returns the known damage above the log start offset, in offset order. It does
// no I/O and does not load the log.
func (l *Log) Damage() (all []Damage) {
	if !l.everDamaged.Load() || l.readyLoaded() != nil {
		return nil
	}
	start := l.segments.Start()
	segs := l.segments.All()
	// Earlier segments only await their deletion. After a crash in a trim, one overlaps its successor.
	for _, s := range segs[max(segment.Floor(segs, start), 0):] {
		if d := s.Damage.Load(); d != nil {
			for _, h := range d.Holes {
				if h.End > start || h.First >= start {
					all = append(all, Damage{max(h.First, start), h.End, s.Path(), h.Pos == h.Limit})
				}
			}
		}
	}
	return all
}

// Verify checks about n bytes from an offset on, and records any damage in their
// segment. It is for callers with a reason to distrust what Read returned.
func (l *Log) Verify(offset int64, n int) {
	if l.ready() != nil {
		return
	}
	view, segs := l.segments.View(-1, -1)
	i := segment.Floor(segs, offset)
	if i < 0 || offset >= view.End || segs[i].Base > view.Base {
		return
	}
	at, ok, err := segs[i].Locate(offset, segs[i].Readable(view))
	if ok {
		_, err = l.verifyRange(view, segs, i, at.Pos, at.Pos+int64(n), nil, OrdinarySlots)
	}
	if ok && err == nil {
		err = segs[i].CheckSpans(at.Pos, at.Pos+int64(n))
	}
	if d := segs[i].Damage.Load(); d == nil || !slices.ContainsFunc(d.Holes, func(h segment.Extent) bool { return h.End > offset }) {
		l.inspectAfter(err, offset)
	}
}

// verifyRange checks the batches of segs[i] that start in [from, stop), and returns
// where they end. If kept is not nil, it may receive a copy of the verified bytes that begins at from.
func (l *Log) verifyRange(view segment.TailView, segs []*segment.Segment, i int, from, stop int64, kept *[]byte, slots Slots) (int64, error) {
	s := segs[i]
	size := s.Verifiable(view, from)
	if stop = min(stop, size); from >= stop {
		return from, nil
	}

	ref, err := s.File.AcquireIn(slots, os.O_RDWR)
	if err != nil {
		return 0, segment.Stale(err)
	}
	defer ref.Release()

	v := segment.Verifier{File: ref.Reader(slots), Size: size, Base: s.Base, End: view.End, Keep: kept != nil}
	if s.Base < view.Base {
		v.End = segs[i+1].Base
	}
	epoch := int32(-1)
	v.Each = func(h record.Batch, at segment.Extent) error {
		if h.LeaderEpoch() != epoch && h.Magic() >= 2 { // at the ends of the range, no neighbor shows a wrong one
			want := l.epochs.ForOffset(at.End - 1)
			epoch, v.Doubt = h.LeaderEpoch(), v.Doubt || (want >= 0 && want != h.LeaderEpoch())
		}
		return nil
	}

	inspected := s.Damage.Load() != nil // as a whole, which has settled its doubts
	if err := v.Run(from, stop); err != nil {
		return 0, err
	}
	if v.Doubt && !inspected || !v.Covers(from, stop) {
		return 0, s.Corrupt(-1, from, errors.New("a batch failed verification"))
	}

	if kept != nil {
		*kept = v.Kept
	}
	return v.Intact[0].Limit, nil
}

// verifyCold checks the bytes [from, stop) of segs[i] that are cold and not yet verified.
func (l *Log) verifyCold(view segment.TailView, segs []*segment.Segment, i int, from, stop int64, gap bool, slots Slots) error {
	s := segs[i]
	cold := s.Cold.Load()
	if cold == 0 || from > cold {
		return nil
	}
	from, err := s.LookBack(from, gap, slots)
	if err != nil {
		return err
	}
	stop = min(stop, cold)
	first, known := from, s.Verified.Load()
	if lo, hi := known>>32, known&(1<<32-1); lo <= from && from <= hi {
		first, from = lo, hi
	}
	if from >= stop {
		return nil
	}
	end, err := l.verifyRange(view, segs, i, from, stop, nil, slots)
	if err == nil {
		s.Verified.Store(first<<32 | end)
	}
	return err
}

// inspectAfter inspects the segment that a CorruptionError names, or in which the read of
// an offset failed with EIO, and reports whether that read is worth repeating.
func (l *Log) inspectAfter(err error, offset int64) bool {
	var corrupt *CorruptionError
	switch {
	case errors.As(err, &corrupt) && corrupt.Segment >= 0:
		offset = corrupt.Segment
	case corrupt != nil:
		offset = corrupt.Offset
	case !errors.Is(err, syscall.EIO):
		return false
	}
	return l.inspect(offset) == nil
}

// inspect verifies the whole segment that holds an offset and records its damage. A
// damaged active segment is rolled first.
func (l *Log) inspect(offset int64) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	return l.inspectHeld(offset)
}

func (l *Log) inspectHeld(offset int64) error {
	if err := l.readyLoaded(); err != nil {
		return err
	}
	view, segs := l.segments.View(-1, -1)
	i := segment.Floor(segs, offset)
	if i < 0 || segs[i].Base > view.Base {
		return nil
	}
	if segs[i].Base == view.Base {
		s := segs[i]
		if d, err := l.findDamage(s, view.End); err != nil || d == nil && !s.LacksIndexFile(l.dir().FS()) && !s.MissedByReplay.Load() {
			return err
		}
		if err := l.seal(s); err != nil {
			return err
		}
		segs = l.segments.All()
	}
	return l.inspectInactive(segs[i], segs[i+1].Base)
}

// seal rolls the log if s is its active segment.
func (l *Log) seal(s *segment.Segment) error {
	l.lockIdle()
	defer l.mu.Unlock()
	if s != l.segments.Active() {
		return nil
	}
	return l.rollLocked(l.segments.End(), l.dir().now().UnixMilli())
}

// inspectInactive records the damage of a segment that ends at the offset end. The
// caller holds maintenance.
func (l *Log) inspectInactive(s *segment.Segment, end int64) error {
	d, err := l.findDamage(s, end)
	if err != nil {
		return err
	}
	if s.LacksIndexFile(l.dir().FS()) {
		if err := s.RebuildIndexes(); err != nil && err != segment.ErrStale {
			return err
		}
	}
	if d == nil && s.MissedByReplay.Load() { // before its records are served again
		if err := l.replayMissed(s, end); err != nil {
			return err
		}
	}

	old := s.Damage.Swap(d)
	if d == nil {
		if spans := s.Spans.All(); spans.Size() > s.Size.Load() { // no offset is missing
			s.Spans.Set(spans.Resize(s.Size.Load(), end))
		}
		s.State = manifest.Intact
		return nil
	}
	if old == nil {
		s.DamagedAt = l.dir().now().UnixMilli()
	}
	l.everDamaged.Store(true)
	s.Cold.Store(0)
	known := old != nil && slices.Equal(old.Holes, d.Holes)
	if s.Inspected.Store(known); !known {
		l.manifestChanged()
		l.dir().damageDetected()
		l.dir().events.Warn("records are missing or corrupt; reads of them fail until they are repaired", "partition", l.tp.String(),
			"file", s.Path(), "ranges", len(d.Holes), "io_errors", len(d.Unreadable), "first_offset", d.Holes[0].First, "last_offset", d.Holes[len(d.Holes)-1].End-1)
	}
	return nil
}

// findDamage verifies a segment that ends at an offset, and returns nil if it is intact. The
// caller holds maintenance.
func (l *Log) findDamage(s *segment.Segment, end int64) (*segment.Damage, error) {
	file, spans, size := segment.SectorReader{Discover: true}, s.Spans.All(), s.Size.Load()
	if n := len(spans); s.Active.Load() && n > 0 { // appends may have followed
		size, end = spans.Size(), max(end, spans[n-1].End)
	} else if s.Active.Load() {
		return nil, nil
	}
	v := segment.Verifier{File: &file, Base: s.Base, End: end}
	switch ref, err := s.File.Acquire(); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		defer ref.Release()
		if v.Size, err = ref.File.Size(); err != nil {
			return nil, err
		}
		file.File, v.Size = ref.File, min(v.Size, size)
	}
	holes, err := v.Whole(spans)
	if err != nil || len(holes) > 0 {
		return &segment.Damage{Intact: v.Intact, Holes: holes, Unreadable: file.Unreadable}, err
	}
	s.Cold.Store(0)
	s.Inspected.Store(true)
	return nil, nil
}

// checkMarkers fails if a transaction with records in [from, upTo) may have ended in offsets
// of s that are missing, or corrupt while the transaction index is lost too: aborted records
// would pass for committed.
func (l *Log) checkMarkers(s *segment.Segment, from, upTo int64) error {
	d := s.Damage.Load()
	if d == nil {
		return nil
	}
	h := d.Holes[len(d.Holes)-1]
	if h.Pos != h.Limit && !s.Txns.WasLost() || h.End <= from || upTo <= s.Base && upTo <= l.stableBefore(s, d) {
		return nil
	}
	return fmt.Errorf("%w: offsets %d-%d in %s", ErrDamaged, h.First, h.End-1, s.Path())
}

// stableBefore returns the offset below which all transactions ended before a damaged
// segment, or 0 if that is unknown.
func (l *Log) stableBefore(s *segment.Segment, d *segment.Damage) int64 {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if at := l.changes.Load() + 1; d.StableAt != at {
		segs := l.segments.All()
		if l.readyLoaded() != nil || !slices.Contains(segs, s) {
			return 0
		}
		p, _, err := l.producersAt(segs, s.Base)
		if err != nil {
			return 0
		}
		d.Stable, d.StableAt = s.Base, at
		if first, ok := p.FirstOpen(); ok {
			d.Stable = first
		}
	}
	return d.Stable
}

// checkNotAfterDamage fails if a search by timestamp has found the first record after
// damage: the right one may be in it.
func (l *Log) checkNotAfterDamage(offset int64) error {
	for _, d := range l.Damage() {
		if d.First < offset && offset == d.End {
			return fmt.Errorf("%w: offsets %d-%d in %s", ErrDamaged, d.First, d.End-1, d.File)
		}
	}
	return nil
}
