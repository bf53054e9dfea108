package listing

import (
	"slices"
	"sync/atomic"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/segment"
)

// A checkpoint saves the manifest once the active segment has grown this much.
const (
	firstSaveBytes = 1 << 20
	maxLagBytes    = 64 << 20
)

// Writer keeps the manifest of one directory.
type Writer struct {
	dir *partdir.Dir
	due atomic.Bool

	owner   string    // of the ownership marker; empty while there is none
	topicID wire.UUID // outlasts a corrupt partition.metadata
	durable Prefix    // how far the last checkpoint has reached
	saved   Prefix    // how far the manifest does
	journal *journal  // nil for a small manifest, and while there is no owner

	// skipped are the missing segments before the first, without which the log is served.
	skipped []manifest.Segment
	// outdated are files to remove after the next save: those of earlier owners and releases.
	outdated []string
}

// Prefix is the beginning of a log: the segments below a base offset, and some of the one at it.
type Prefix struct {
	base  int64 // -1 for no segment
	spans manifest.Spans
}

// Through returns the prefix that ends with what a segment holds now.
func Through(s *segment.Segment) Prefix { return Prefix{s.Base, s.Spans.All()} }

func (p Prefix) end() int64 {
	if len(p.spans) == 0 {
		return p.base
	}
	return p.spans[len(p.spans)-1].End
}

// exceeds reports whether p reaches beyond an offset in the segment at base.
func (p Prefix) exceeds(base, offset int64) bool { return p.base > base || p.end() > offset }

// Init prepares w for a directory. It does no I/O.
func (w *Writer) Init(dir *partdir.Dir) {
	w.dir = dir
	w.durable = Prefix{base: -1}
	w.saved = Prefix{base: -1}
}

// Found records what loading has found on disk.
func (w *Writer) Found(a *segment.Assessment) {
	w.outdated = a.Outdated
	w.SetDue(!a.Unchanged() || len(a.Outdated) > 0)
	m := a.Manifest
	if !a.Owned {
		if m != nil && a.Corrupt == nil {
			// What it lists is unknown, so no truncation may leave it in place.
			w.saved = Prefix{base: segment.MaxOffset}
		}
		return
	}

	w.owner = m.Owner
	if w.topicID.IsZero() {
		w.topicID = m.TopicID
	}
	w.journal = newJournal(a.StoredManifest, a.FileSize)
	if w.journal != nil {
		differs := !a.Unchanged() || m.Replacement != nil
		w.journal.foldDue = w.journal.FileLists && differs // invariant 3
	}
	if len(m.Segments) > 0 {
		last := m.Segments[len(m.Segments)-1]
		w.saved = Prefix{last.Base, last.Spans}
	}
}

// Recovered records what recovery has left of the log. It reports whether the manifest lists lost
// records, and so must be saved before their offsets are used again.
func (w *Writer) Recovered(segs []*segment.Segment, recoveryPoint, end int64) (mustSave bool) {
	last := segs[max(segment.Floor(segs, recoveryPoint), 0)]
	w.durable = Prefix{base: last.Base}
	hasListedBytes := w.saved.end() <= end && w.saved.spans.Size() <= last.Size.Load()
	if last.Base == w.saved.base && hasListedBytes {
		w.durable = w.saved // it was durable when it was listed
	}

	lostTail := w.saved.exceeds(w.durable.base, w.durable.end())
	restarted := w.saved.base >= 0 && w.saved.base < segs[0].Base // at a start offset beyond its end
	return w.Owned() && (lostTail || restarted)
}

// Owned reports whether the directory has a manifest that is marked as current.
func (w *Writer) Owned() bool { return w.owner != "" }

// ListedBase returns the base offset of the last listed segment. It is -1 if there is none, and
// segment.MaxOffset beside a manifest that was found without an owner.
func (w *Writer) ListedBase() int64 { return w.saved.base }

// HasTopicID reports whether the writer knows a topic id.
func (w *Writer) HasTopicID() bool { return !w.topicID.IsZero() }

// SetTopicID sets the id for the next save.
func (w *Writer) SetTopicID(id wire.UUID) { w.topicID = id }

// Skipped returns the missing segments that are listed before the first one, the oldest first.
func (w *Writer) Skipped() []manifest.Segment { return w.skipped }

// SetSkipped replaces them for the next save.
func (w *Writer) SetSkipped(skipped []manifest.Segment) { w.skipped = skipped }

// ForgetSkippedBelow drops those whose records have all been deleted on purpose.
func (w *Writer) ForgetSkippedBelow(deleted int64) {
	w.skipped = slices.DeleteFunc(w.skipped, func(s manifest.Segment) bool { return s.End <= deleted })
}

// Due reports whether the next checkpoint saves the manifest, however little the log has grown.
func (w *Writer) Due() bool { return w.due.Load() }

// SetDue sets what Due reports until the next save.
func (w *Writer) SetDue(due bool) { w.due.Store(due) }

// Lags reports whether a checkpoint should save the manifest. last means that no append follows.
func (w *Writer) Lags(active *segment.Segment, last bool) bool {
	grown := active.Size.Load() - w.saved.spans.Size()
	switch {
	case w.Due() || active.Txns.Unlisted():
		return true
	case last:
		return grown != 0 || w.journal.started()
	case w.saved.base < 0:
		return grown >= firstSaveBytes
	}
	return grown >= maxLagBytes
}

// Checkpointed records that a prefix is durable, and so may be listed.
func (w *Writer) Checkpointed(durable Prefix) { w.durable = durable }

// CanListBelow reports whether a save would list all segments below a base offset.
func (w *Writer) CanListBelow(base int64) bool { return w.durable.base >= base }

// Deleting precedes the deletion of the segments below base, whose directory entry is durable. They
// stay listed until they are gone: loading would quarantine them otherwise.
func (w *Writer) Deleting(base int64) {
	if !w.CanListBelow(base) {
		w.durable = Prefix{base: base}
	}
}

// Truncating precedes a truncation at an offset in the segment at base, or of all segments if that
// is -1. It reports whether listed bytes are affected, so that a save must come first.
func (w *Writer) Truncating(base, offset int64) (mustSave bool) {
	if base < 0 {
		w.skipped = nil
	}
	if w.durable.exceeds(base, offset) {
		w.durable = Prefix{base: base}
	}
	return w.saved.exceeds(base, offset)
}

// Disown gives up the owner id, so that the next save writes all files again.
func (w *Writer) Disown() {
	switch {
	case w.journal.started():
		w.outdated = append(w.outdated, manifest.JournalName(w.owner))
	case w.Owned():
		w.outdated = append(w.outdated, manifest.MarkerName(w.owner))
	}
	w.owner = ""
	w.journal = nil
}

// Invalidate durably removes the marker or journal, which needs no disk space. Until the next
// save, loading would import the log.
func (w *Writer) Invalidate() error {
	w.Disown()
	return w.dir.Disk().FailOn(w.removeOutdated())
}

// Intact reports whether the files of an owned manifest are as the last save has left them.
func (w *Writer) Intact() (bool, error) {
	stored, err := segment.ReadStoredManifest(w.dir.Disk().FS(), w.dir.Path())
	if segment.IsIOError(err) {
		return false, err
	}
	if !stored.Owned || stored.Manifest.Owner != w.owner {
		return false, nil
	}
	return !w.journal.started() || stored.Commit == w.journal.Commit, nil
}
