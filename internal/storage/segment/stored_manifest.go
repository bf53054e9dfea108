package segment

import (
	"errors"
	"io/fs"
	"path/filepath"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// maxJournal bounds the journal that is read. Writers start a new one long before.
const maxJournal = 1 << 30

// StoredManifest is what a partition directory holds of a manifest.
type StoredManifest struct {
	// Manifest is nil if there is none. Without Owned it may be outdated.
	Manifest *manifest.Manifest
	Owned    bool
	// Journaled is set if the journal shows the ownership, and not the marker.
	Journaled bool
	// Commit is the journal's, or that of an empty one.
	Commit manifest.Commit
	// FileSize is the size of the manifest's own file, and FileLists whether that lists a segment.
	FileSize  int
	FileLists bool
}

// ReadManifest returns the manifest's file without the changes in its journal, or nil if the
// partition directory has none. The journal never changes the topic id.
func ReadManifest(fsys vfs.FS, path string) (*manifest.Manifest, error) {
	stored, err := readManifestFile(fsys, path)
	return stored.Manifest, err
}

// readManifestFile decodes the manifest's own file, without looking at the marker or the journal. A
// missing file gives the zero value and no error.
func readManifestFile(fsys vfs.FS, path string) (StoredManifest, error) {
	data, err := readManifestPart(fsys, filepath.Join(path, manifest.FileName), layout.MaxSmallFile)
	if errors.Is(err, fs.ErrNotExist) {
		return StoredManifest{}, nil
	}
	if err != nil {
		return StoredManifest{}, err
	}
	m, err := manifest.Decode(data)
	if err != nil {
		return StoredManifest{}, err
	}
	return StoredManifest{Manifest: m, Commit: manifest.FirstCommit(data), FileSize: len(data), FileLists: len(m.Segments) > 0}, nil
}

func readManifestPart(fsys vfs.FS, name string, limit int64) ([]byte, error) {
	data, err := vfs.ReadFile(fsys, name, limit)
	if errors.Is(err, vfs.ErrTooLong) {
		return nil, manifest.ErrCorrupt
	}
	return data, err
}

// ReadStoredManifest returns the manifest of a partition directory with the changes in its journal.
// The error is manifest.ErrCorrupt if either is corrupt.
func ReadStoredManifest(fsys vfs.FS, path string) (StoredManifest, error) {
	return readStoredManifest(fsys, path, func(name string) (bool, error) {
		return vfs.Exists(fsys, filepath.Join(path, name))
	})
}

// readStoredManifest reads the manifest, and sets Owned if its owner's marker or journal exists. It
// replays the journal only if there is no marker. exists reports whether the directory has a file, so
// that a caller can use a listing that it already has.
func readStoredManifest(fsys vfs.FS, path string, exists func(name string) (bool, error)) (StoredManifest, error) {
	stored, err := readManifestFile(fsys, path)
	if stored.Manifest == nil {
		return stored, err
	}
	// The marker comes first, because it is all that release 0.4.0 looks at. Nothing that a journal
	// lists has been acted on while the marker exists.
	owner := stored.Manifest.Owner
	stored.Owned, err = exists(manifest.MarkerName(owner))
	if err != nil || stored.Owned {
		return stored, err
	}
	stored.Journaled, err = exists(manifest.JournalName(owner))
	if err != nil || !stored.Journaled {
		return stored, err
	}
	journal, err := readManifestPart(fsys, filepath.Join(path, manifest.JournalName(owner)), maxJournal)
	if err != nil {
		return StoredManifest{}, err
	}
	stored.Commit, err = stored.Manifest.Replay(stored.Commit, journal)
	if err != nil {
		return StoredManifest{}, err
	}
	stored.Owned = true
	return stored, nil
}

// OwnershipFile returns the name of the marker or journal that shows the ownership, or "".
func (s *StoredManifest) OwnershipFile() string {
	switch {
	case !s.Owned:
		return ""
	case s.Journaled:
		return manifest.JournalName(s.Manifest.Owner)
	}
	return manifest.MarkerName(s.Manifest.Owner)
}
