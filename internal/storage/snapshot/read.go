package snapshot

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Offsets lists the snapshots, the oldest first.
func (f *Files) Offsets() ([]int64, error) {
	entries, err := f.dir.List()
	if err != nil {
		return nil, err
	}
	var offsets []int64
	for _, e := range entries {
		if offset, ok := layout.ParseOffsetName(e.Name(), layout.SnapshotSuffix); ok {
			offsets = append(offsets, offset)
		}
	}
	return offsets, nil
}

// Read returns a snapshot. The error is producerstate.ErrSnapshot if it is corrupt.
func (f *Files) Read(offset int64) (*producerstate.State, error) {
	data, err := f.dir.ReadFile(name(offset), layout.MaxSnapshot)
	if errors.Is(err, vfs.ErrTooLong) {
		return nil, fmt.Errorf("%w: %w", producerstate.ErrSnapshot, err)
	}
	if err != nil {
		return nil, err
	}
	return producerstate.Decode(data)
}

// ReadNewestIn returns the newest valid snapshot in [first, last] and its offset, or else no
// producers at first.
func (f *Files) ReadNewestIn(first, last int64) (*producerstate.State, int64, error) {
	offsets, err := f.Offsets()
	if err != nil {
		return nil, 0, err
	}
	for _, offset := range slices.Backward(offsets) {
		if offset < first || offset > last {
			continue
		}
		p, err := f.Read(offset)
		if !errors.Is(err, producerstate.ErrSnapshot) {
			return p, offset, err
		}
	}
	return producerstate.New(), first, nil
}

// Found is a log that was just loaded or truncated.
type Found struct {
	Offsets  []int64 // of its snapshots, the oldest first
	Segments []*segment.Segment
	End      int64
	Clean    bool // it is as a clean shutdown has left it
}

// Load makes the newest valid snapshot within a log the newest of all. It returns that and its offset,
// or else no producers at the first segment's base.
func (f *Files) Load(found Found, log *slog.Logger) (*producerstate.State, int64, error) {
	f.newest = -1
	f.replayBytes = 0
	f.loose = nil
	for _, offset := range found.Offsets {
		if !isBase(found.Segments, offset) {
			f.loose = append(f.loose, offset)
		}
	}

	state := producerstate.New()
	first := found.Segments[0].Base
	removed := false
	for _, offset := range slices.Backward(found.Offsets) {
		if first <= offset && offset <= found.End {
			p, err := f.Read(offset)
			if err == nil {
				state = p
				f.newest = offset
				f.unsynced = !found.Clean || removed // a clean shutdown syncs only its newest
				break
			}
			if !errors.Is(err, producerstate.ErrSnapshot) {
				return nil, 0, err
			}
			log.Warn("corrupt producer snapshot; using an older one", "file", f.dir.Join(name(offset)), "err", err)
		}
		if err := f.dir.BeforeSync().Remove(name(offset)); err != nil {
			return nil, 0, err
		}
		removed = true
	}

	if removed { // if one reappeared after a crash, it would describe other records
		if err := f.dir.TrySync(); err != nil {
			return nil, 0, err
		}
	}
	return state, max(first, f.newest), nil
}
