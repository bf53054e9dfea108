package storage

import (
	"barnabas/internal/storage/listing"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/redo"
	"barnabas/internal/storage/rollmark"
	"barnabas/internal/storage/snapshot"
)

// home is a partition directory with the owners of the files in it. A move gives the log the home of its
// copy as a whole, so state that describes files belongs here, and state that describes records in Log.
type home struct {
	dir       *logDir
	files     partdir.Dir
	snapshots snapshot.Files
	mark      rollmark.Mark
	listing   listing.Writer
	marker    redo.Marker
}

// newHome returns the home of that name in a log directory. It does no I/O.
func newHome(d *logDir, name string) *home {
	h := &home{dir: d}
	h.files.Init(d.Disk, &d.volume, name)
	h.snapshots.Init(&h.files)
	h.mark.Init(&h.files)
	h.listing.Init(&h.files)
	h.marker.Init(&h.files)
	return h
}

func (l *Log) dir() *logDir               { return l.home.Load().dir }
func (l *Log) files() *partdir.Dir        { return &l.home.Load().files }
func (l *Log) snapshots() *snapshot.Files { return &l.home.Load().snapshots }
func (l *Log) mark() *rollmark.Mark       { return &l.home.Load().mark }
func (l *Log) listing() *listing.Writer   { return &l.home.Load().listing }
func (l *Log) redoMarker() *redo.Marker   { return &l.home.Load().marker }
func (l *Log) path() string               { return l.files().Path() }
