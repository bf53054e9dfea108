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

// markerPrefix begins the name of a marker, which is an empty file. Its suffix makes every broker
// remove it when it loads the log, and so before that changes a segment.
const markerPrefix = "barnabas-redo."

// MarkerID identifies a marker. Zero means none.
type MarkerID uint64

func newMarkerID() MarkerID { return MarkerID(rand.Uint64() | 1) }

func (id MarkerID) name() string {
	return fmt.Sprintf("%s%016x%s", markerPrefix, uint64(id), layout.DeletedSuffix)
}

// ParseMarker returns the id in the name of a marker.
func ParseMarker(name string) (MarkerID, bool) {
	digits := strings.TrimSuffix(strings.TrimPrefix(name, markerPrefix), layout.DeletedSuffix)
	id, err := strconv.ParseUint(digits, 16, 64)
	return MarkerID(id), err == nil && MarkerID(id).name() == name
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

// Ensure creates a marker unless there is one. The log's next flush makes it durable.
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

// Replace durably voids the entries of the present marker (invariant 4). flush makes their bytes durable
// in the segment, and with them the new marker. So a power loss never leaves the directory without one.
func (m *Marker) Replace(flush func() error) error {
	old := m.id
	m.id = 0
	if err := m.Ensure(); err != nil {
		return err
	}
	if err := flush(); err != nil {
		return err
	}

	// A full disk, where retention replaces markers, may have no room for a second one.
	if id := newMarkerID(); m.id == 0 && m.dir.BeforeSync().Rename(old.name(), id.name()) == nil {
		m.id = id
	}
	if err := m.dir.BeforeSync().RemoveIfExists(old.name()); err != nil {
		return m.dir.Disk().FailOn(err)
	}
	return m.dir.Sync()
}

// Missing reports whether someone else has removed the marker.
func (m *Marker) Missing() bool {
	exists, err := vfs.Exists(m.dir.Disk().FS(), m.dir.Join(m.id.name()))
	return !exists && err == nil
}
