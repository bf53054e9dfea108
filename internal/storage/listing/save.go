package listing

import (
	"errors"
	"slices"
	"syscall"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// ErrNoSpace reports a save that can be repeated once the disk has space.
var ErrNoSpace = errors.New("no disk space for the manifest")

// Reason is why a manifest is saved.
type Reason int8

// The reasons.
const (
	// AfterChange brings the manifest up to date.
	AfterChange Reason = iota
	// BeforeRemoval precedes the removal or replacement of listed bytes.
	BeforeRemoval
)

// Save makes a manifest of the log durable.
func (w *Writer) Save(src Source, why Reason) error {
	// Segments that were rolled since the last checkpoint are left to the next one.
	w.SetDue(!w.CanListBelow(src.Segments.Active().Base))

	m := w.describe(src)
	err := errNotJournaled
	if w.journalTakes(why) {
		err = w.journalChange(m, src.Segments.All())
	}
	if err == errNotJournaled {
		err = w.rewrite(m, src, why)
	}
	if w.mayRetry(err) {
		return ErrNoSpace
	}
	if err == nil {
		w.saved = w.durable
		err = w.removeOutdated()
	}
	return w.dir.Disk().FailOn(err)
}

// mayRetry excludes a lack of space at an fsync, which has taken the disk offline.
func (w *Writer) mayRetry(err error) bool { return lacksSpace(err) && w.dir.Disk().Online() }

// lacksSpace is wider than vfs.NoSpace: a manifest that fails at its close is not used.
func lacksSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// rewrite adds the segments to m and writes all of it. One removal is mostly followed by
// more, so a large manifest then goes into a journal, beside a file that lists nothing.
func (w *Writer) rewrite(m *manifest.Manifest, src Source, why Reason) error {
	for entry := range w.entries(src.Segments.All()) {
		m.Segments = append(m.Segments, entry.Clone())
	}
	m.Owner = w.owner
	whole := m.Encode()
	intact := allIntact(m.Segments)
	journaled := why == BeforeRemoval && intact && len(whole) >= JournalFrom

	// A journal belongs to one file, so both get another owner id.
	keepsOwner := w.Owned() && !journaled && !w.journal.started()
	stored := segment.StoredManifest{Manifest: m, Owned: true, Journaled: journaled, FileLists: !journaled}
	file := whole
	if !keepsOwner {
		m.Owner = layout.UniqueName()[:16]
		file = m.Encode()
	}
	stored.Commit = manifest.FirstCommit(file)

	// The new marker or journal counts only once the file names its owner, so it comes first.
	var err error
	switch {
	case journaled:
		head := w.head(src)
		head.Owner = m.Owner
		head.Replacement = nil
		file = head.Encode()
		change := head.ChangeTo(m, slices.Values(m.Segments))
		lines := change.Encode()
		first := manifest.FirstCommit(file)
		stored.Commit = first.After(lines)
		err = w.createJournal(m.Owner, first, lines)
	case !keepsOwner:
		err = w.createMarker(m.Owner)
	}
	if err != nil {
		return err
	}
	if err := w.replaceFile(file, intact); err != nil {
		if !keepsOwner {
			w.outdated = append(w.outdated, stored.OwnershipFile())
		}
		return err
	}

	replacesOwner := !keepsOwner && w.Owned()
	if replacesOwner {
		w.Disown()
	}
	w.owner = m.Owner
	w.journal = newJournal(stored, len(whole))
	if replacesOwner { // or a power loss could keep the old file, and not its marker or journal
		return w.dir.Sync()
	}
	return nil
}

// createMarker precedes the manifest of a new owner.
func (w *Writer) createMarker(owner string) error {
	if w.Owned() {
		return w.createOwnershipFile(manifest.MarkerName(owner), nil)
	}
	return w.dir.BeforeSync().WriteFile(manifest.MarkerName(owner), nil)
}

// createOwnershipFile makes a marker or journal durable. A power loss could otherwise leave
// neither it nor the one that it succeeds (invariant 2).
func (w *Writer) createOwnershipFile(name string, data []byte) error {
	if err := w.dir.BeforeSync().WriteSynced(name, data); err != nil {
		_ = w.dir.Lazily().Remove(name) // it does not count, and the next loading finds it outdated
		return err
	}
	return w.dir.Sync()
}

// replaceFile leaves the fsync of the directory to the caller.
func (w *Writer) replaceFile(data []byte, intact bool) error {
	const temporary = manifest.FileName + layout.TmpSuffix
	d := w.dir.Disk()
	fsync := d.SyncFile
	if !intact { // also in bulk: an import would not restore the damage
		fsync = func(f vfs.File) error { return d.FailOn(f.Sync()) }
	}
	err := w.dir.BeforeSync().WriteWith(fsync, temporary, data)
	if err == nil {
		err = w.dir.BeforeSync().Rename(temporary, manifest.FileName)
	}
	if lacksSpace(err) {
		_ = w.dir.Lazily().Remove(temporary) // loading removes it too
	}
	return err
}

// removeOutdated also syncs the directory.
func (w *Writer) removeOutdated() error {
	for _, name := range w.outdated {
		if err := w.dir.BeforeSync().RemoveIfExists(name); err != nil {
			return err
		}
	}
	w.outdated = nil
	return w.dir.Sync()
}
