package redo

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strconv"
	"strings"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/sys/vfs"
)

// MarkerID identifies a marker, which is an empty file. Zero means none.
type MarkerID uint64

func newMarkerID() MarkerID { return MarkerID(rand.Uint64() | 1) }

func (id MarkerID) name() string { return fmt.Sprintf("%s%016x", layout.RedoMarkerPrefix, uint64(id)) }

// ParseMarker returns the id in the name of a marker.
func (f Format) ParseMarker(name string) (MarkerID, bool) {
	digits := strings.TrimSuffix(strings.TrimPrefix(name, layout.RedoMarkerPrefix), f.markerSuffix)
	id, err := strconv.ParseUint(digits, 16, 64)
	return MarkerID(id), err == nil && MarkerID(id).name()+f.markerSuffix == name
}

// Marker is the marker that this process has put into a partition directory, or its absence. The log's
// maintenance lock guards it. A full disk or a removed directory leaves none. Any other failure takes
// the disk offline.
type Marker struct {
	dir *partdir.Dir
	id  MarkerID
}

// Init prepares m for a directory. It does no I/O.
func (m *Marker) Init(dir *partdir.Dir) { m.dir = dir }

// ID returns the marker's id, or zero.
func (m *Marker) ID() MarkerID { return m.id }

// Ensure creates a marker unless there is one. The log's next flush makes it durable, and with it
// the removal of the earlier ones when the log was loaded.
func (m *Marker) Ensure() error {
	if m.id != 0 {
		return nil
	}
	id := newMarkerID()
	switch err := m.dir.WriteFile(id.name(), nil); {
	case err == nil:
		m.id = id
	case !vfs.NoSpace(err) && !errors.Is(err, fs.ErrNotExist):
		return m.dir.Disk().FailOn(err)
	}
	return nil
}

// Replace durably voids the entries of the present marker, whose bytes must be durable in the segment.
// It is a rename, so that only a copy on top of another has two markers (invariant 4).
func (m *Marker) Replace() error {
	old, id := m.id, newMarkerID()
	m.id = 0
	err := m.dir.BeforeSync().Rename(old.name(), id.name())
	switch {
	case err == nil:
		m.id = id
	case errors.Is(err, fs.ErrNotExist): // someone has removed it
		err = m.Ensure()
	case vfs.NoSpace(err): // retention must go on, since it frees space
		err = m.dir.BeforeSync().RemoveIfExists(old.name())
	}
	if err != nil {
		return m.dir.Disk().FailOn(err)
	}
	return m.dir.Sync()
}
