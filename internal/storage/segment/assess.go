package segment

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// Assessment compares a partition directory with its manifest.
type Assessment struct {
	manifest.Plan
	StoredManifest
	// Corrupt is why a manifest could not be used, or nil.
	Corrupt error
	// Outdated are the markers of other owners and the files of earlier releases.
	Outdated []string
	content  *segmentFiles
}

// Assess plans the loading of a partition directory, and changes nothing. The caller sets the
// fields of d that the log directory's checkpoints give.
func Assess(fsys vfs.FS, path string, d manifest.Directory) (a Assessment, err error) {
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return a, err
	}
	return AssessFiles(fsys, path, entries, d)
}

// AssessFiles compares the listed entries of a partition directory with its manifest, and plans what loading does
// with each segment, such as to serve, restore or quarantine it. It changes nothing. The caller sets the fields of d
// that the log directory's checkpoints give.
func AssessFiles(fsys vfs.FS, path string, entries []fs.DirEntry, d manifest.Directory) (a Assessment, err error) {
	exists := func(name string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name && !e.IsDir() })
	}

	// Beside a corrupt manifest, the plan imports the files as they are. A read error is not corruption, and
	// must not have that effect (invariant 16).
	if exists(manifest.FileName) {
		a.StoredManifest, err = readStoredManifest(fsys, path, func(name string) (bool, error) { return exists(name), nil })
		if errors.Is(err, manifest.ErrCorrupt) {
			a.Corrupt = err
		} else if err != nil {
			return a, err
		}
	}

	ownership := a.OwnershipFile()
	for _, e := range entries {
		name := e.Name()
		switch base, isSegment := layout.ParseOffsetName(name, layout.LogSuffix); {
		case e.IsDir():
		case isSegment:
			info, err := fsys.Stat(filepath.Join(path, name))
			if err != nil {
				return a, err
			}
			d.Files = append(d.Files, manifest.File{Base: base, Size: info.Size()})
		case name == ownership:
		case manifest.IsMarker(name) || manifest.IsLegacy(name):
			a.Outdated = append(a.Outdated, name)
		}
	}

	// Format version 3 lists segments and known damage in files of its own. Without them, the import would
	// not notice a missing segment.
	if !a.Owned && slices.Contains(a.Outdated, manifest.LegacySegments) {
		segments, err := layout.ReadIfPresent(fsys, filepath.Join(path, manifest.LegacySegments), layout.MaxSmallFile)
		checksums, checksumsErr := layout.ReadIfPresent(fsys, filepath.Join(path, manifest.LegacyChecksums), layout.MaxSmallFile)
		if err = errors.Join(err, checksumsErr); err != nil {
			return a, err
		}
		a.Manifest = manifest.FromLegacy(segments, checksums, a.Manifest)
	}

	// The plan reads files through content, which keeps the first failure. A plan that rests on a failed read
	// must not be carried out. Bad sectors and missing files do not count as failures here.
	a.content = &segmentFiles{fs: fsys, path: path}
	d.Owned, d.Content = a.Owned, a.content
	a.Plan = manifest.NewPlan(a.Manifest, d)
	return a, a.content.err
}

// Matches reads the batch headers of a step's file, and reports whether they have the listed hashes.
func (a *Assessment) Matches(s manifest.Step) bool {
	return a.content.Matches(manifest.File{Base: s.Base, Size: s.Spans.Size()}, s.Spans)
}

// Unchanged reports whether the segment files agree with an owned manifest, apart from those that the plan
// skips. Without ownership, it reports whether the directory has neither a manifest nor Outdated files.
func (a *Assessment) Unchanged() bool {
	if !a.Owned {
		return a.Manifest == nil && a.Corrupt == nil && len(a.Outdated) == 0
	}
	return !slices.ContainsFunc(a.Steps, func(s manifest.Step) bool { return s.Reason != "" && s.Action != manifest.Skip })
}

// ListedEnd returns the offset up to which the manifest is authoritative.
func (a *Assessment) ListedEnd() int64 {
	if !a.Owned {
		return 0
	}
	return a.Manifest.End()
}

// segmentFiles is the manifest.Content of a partition directory. It needs no loaded log.
type segmentFiles struct {
	fs   vfs.FS
	path string
	err  error // the first failure, other than of a bad sector: inspections find those
}

// read opens the segment's file with a suffix and passes it to use. It keeps the first I/O error in
// c.err, except for EIO and a missing file.
func (c *segmentFiles) read(f manifest.File, suffix string, use func(vfs.File) error) {
	file, err := c.fs.OpenFile(filepath.Join(c.path, layout.OffsetName(f.Base, suffix)), os.O_RDONLY, 0)
	if err == nil {
		err = errors.Join(use(file), file.Close())
	}
	if IsIOError(err) && !errors.Is(err, syscall.EIO) && !errors.Is(err, fs.ErrNotExist) {
		c.err = cmp.Or(c.err, err)
	}
}

// End returns the offset after the last batch of a file, its base offset if it is empty, or -1 if the
// scan fails. It scans from the last index entry, and from the beginning if that entry is missing or
// leads to an error.
func (c *segmentFiles) End(f manifest.File) (end int64) {
	if f.Size == 0 {
		return f.Base
	}
	var last [OffsetEntry]byte
	c.read(f, layout.IndexSuffix, func(index vfs.File) error {
		size, err := index.Size()
		if err == nil && size >= OffsetEntry {
			_, err = index.ReadAt(last[:], size-size%OffsetEntry-OffsetEntry)
		}
		return err
	})
	end = -1
	c.read(f, layout.LogSuffix, func(file vfs.File) (err error) {
		if from := positionOf(last[:]); from > 0 && from < f.Size {
			if end, err = endOfBatches(file, from, f); err == nil {
				return nil
			}
		}
		end, err = endOfBatches(file, 0, f)
		return err
	})
	return end
}

// endOfBatches scans a file from a position on, and returns the offset after its last batch. It returns
// -1 and an error if a batch is unreadable, incomplete or out of order.
func endOfBatches(file io.ReaderAt, from int64, f manifest.File) (int64, error) {
	buf := ScanBuffers.Get()
	defer ScanBuffers.Put(buf)
	for sc, end := Scan(file, from, f.Size, *buf), int64(0); ; end = sc.Header.NextOffset() {
		if ok, err := sc.Step(); err != nil {
			return -1, err
		} else if !ok {
			return end, nil
		} else if sc.Header.LastOffset() < end {
			return -1, ErrOrder
		}
	}
}

func (c *segmentFiles) Foreign(f manifest.File, spans manifest.Spans) (foreign bool) {
	if f.Size > 0 && len(spans) > 0 && spans[0].Hashed {
		c.read(f, layout.LogSuffix, func(file vfs.File) (err error) {
			foreign, err = beginsOtherwise(file, 0, f.Size, spans[0])
			return err
		})
	}
	return foreign
}

func (c *segmentFiles) Matches(f manifest.File, spans manifest.Spans) (matches bool) {
	if f.Size != spans.Size() {
		return false
	}
	c.read(f, layout.LogSuffix, func(file vfs.File) (err error) {
		pos := int64(0)
		for _, span := range spans {
			if ok, err := matchesSpan(file, pos, span); !ok {
				return err
			}
			pos += span.Size
		}
		matches = true
		return nil
	})
	return matches
}
