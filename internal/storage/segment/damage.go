package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// ErrDamaged is the error of a read of offsets whose records are missing or corrupt on
// this replica. Clients get KAFKA_STORAGE_ERROR, and retry.
var ErrDamaged = errors.New("records are missing or corrupt on this replica")

// Damage is the result of inspecting a damaged segment. Only
// inactive segments have one.
type Damage struct {
	Intact, Holes, Unreadable []Extent
	// Stable caches stableBefore while Log.changes is StableAt-1. Guarded by Log.maintenance.
	Stable   int64
	StableAt uint64
}

// segmentHealth is what a segment knows about the integrity of its file.
type segmentHealth struct {
	Damage atomic.Pointer[Damage] // written under Log.maintenance
	// DamagedAt is when an inspection first found it, in ms. Guarded by Log.maintenance.
	DamagedAt int64
	Spans     spanList
	// Guarded by Log.maintenance:
	State    manifest.State // as listed
	Suspect  bool           // loading inspects it
	imported bool           // its transaction index has no checksum yet
	// TimeUnverified is set while the largest timestamp rests on the time index of an
	// earlier process. Guarded by Log.maintenance.
	TimeUnverified bool
	// MissedByReplay is set while the log's producer state and transaction indexes may lack some of its batches.
	MissedByReplay atomic.Bool
	// Cold is how many bytes were written by an earlier process, or before WarmSince. They are
	// verified before they are served; Verified is a range of them that has been, as from<<32 | to.
	Cold, Verified atomic.Int64
	WarmSince      atomic.Int64 // Unix milliseconds; see read_verify.go
	Inherited      atomic.Bool  // was loaded, and no read has left a span to the scrubber yet
	Inspected      atomic.Bool  // a failed verification since then has proved a false alarm
}

// LookBack returns the position at which to begin verifying a read that starts at the position from. That is
// from itself or, if gap is set, the second index entry before it, so that the preceding batches are verified
// too. If there is no such entry, it is 0.
func (s *Segment) LookBack(from int64, gap bool, slots Slots) (int64, error) {
	for n := 0; gap && n < 2 && from > 0; n++ {
		var e [OffsetEntry]byte // stays zero without an entry
		if _, err := s.Offsets.floor(positionOf, from-1, e[:], slots); err != nil {
			return 0, Stale(err)
		}
		from = min(positionOf(e[:]), from)
	}
	return from, nil
}

// LacksIndexFile reports whether an index file was removed while it was in use.
func (s *Segment) LacksIndexFile(fsys vfs.FS) bool {
	for _, x := range []*index{&s.Offsets, &s.Times} {
		if x.State.Load().inFile > 0 {
			if _, err := fsys.Stat(x.File.path()); errors.Is(err, fs.ErrNotExist) {
				return true
			}
		}
	}
	return false
}

// locate finds the first intact batch that reaches an offset, and the position at which
// the intact bytes or the offsets below upTo end. It is ErrDamaged if a hole comes first.
func (d *Damage) locate(s *Segment, offset, upTo int64) (at place, limit int64, ok bool, err error) {
	i := slices.IndexFunc(d.Intact, func(e Extent) bool { return e.End > offset })
	for _, h := range d.Holes {
		if h.End > max(offset, h.First) && h.First < upTo && (i < 0 || h.Pos <= d.Intact[i].Pos) {
			return at, 0, false, fmt.Errorf("%w: offsets %d-%d in %s", ErrDamaged, h.First, h.End-1, s.Path())
		}
	}
	if i < 0 {
		return at, 0, false, nil
	}
	e := d.Intact[i]
	find := func(offset int64) (place, bool, error) {
		if start, err := s.floor(offset, Ordinary); err == nil && start > e.Pos && start < e.Limit {
			if at, ok, _, err := s.find(start, offset, e.Limit, Ordinary); err == nil && ok && at.Base <= offset {
				return at, true, nil
			}
		}
		at, ok, _, err := s.find(e.Pos, offset, e.Limit, Ordinary)
		return at, ok, err
	}
	if limit = e.Limit; upTo < e.End {
		if at, _, err = find(upTo); err != nil {
			return at, 0, false, err
		}
		limit = at.Pos
	}
	at, ok, err = find(offset)
	return at, limit, ok, err
}

// TruncationPoint returns the place at which to cut the file for a truncation to offset, or false if there is
// nothing to cut. The segment becomes the active one, which cannot have damage. So the cut moves back to the
// first hole above the log start, and the follower fetches those offsets again. It fails if that would also
// remove intact records below offset: they may be committed, so the hole has to be repaired first.
func (s *Segment) TruncationPoint(offset, start int64) (place, bool, error) {
	d := s.Damage.Load()
	if d == nil {
		return s.Locate(offset, s.Size.Load())
	}
	i := slices.IndexFunc(d.Holes, func(h Extent) bool { return h.End > min(start, offset) || h.First >= start })
	if i < 0 {
		at, _, ok, err := d.locate(s, offset, MaxOffset)
		return at, ok, err
	}
	h := d.Holes[i]
	if offset < h.First {
		if at, _, ok, err := d.locate(s, offset, MaxOffset); ok || err != nil {
			return at, ok, err
		}
	}
	if slices.ContainsFunc(d.Intact, func(e Extent) bool { return e.Pos >= h.Limit && e.First < offset }) {
		return place{}, false, s.Corrupt(h.First, h.Pos, errors.New("the truncation waits for the repair of earlier records"))
	}
	return place{Pos: h.Pos, Base: h.First}, true, nil
}

// Truncated resets the health of a segment that is truncated at its TruncationPoint.
func (h *segmentHealth) Truncated(spans manifest.Spans) {
	size := spans.Size()
	h.Damage.Store(nil)
	h.Spans.Set(spans)
	h.State = manifest.Intact
	h.MissedByReplay.Store(false)
	h.Cold.Store(min(h.Cold.Load(), size))
	h.Verified.Store(0)
}

// Verifiable returns the position at which the first known damage after from begins, or else the end of
// the readable bytes. If from lies in damaged bytes, it returns from.
func (s *Segment) Verifiable(view TailView, from int64) int64 {
	d := s.Damage.Load()
	if d == nil {
		return s.Readable(view)
	}
	for _, e := range d.Intact {
		if e.Pos <= from && from < e.Limit {
			return e.Limit
		}
	}
	return from
}
