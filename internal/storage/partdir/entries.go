package partdir

import (
	"errors"
	"io/fs"
	"os"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

const fileMode fs.FileMode = 0o644

// Entries creates, renames and removes the files of a [Dir]. Names are relative to it.
type Entries struct {
	dir   *Dir
	marks bool
}

func (e Entries) fs() vfs.FS { return e.dir.disk.FS() }

// changed takes the result of a change, and so follows it (invariant 1). What a failed one leaves
// behind need not be durable.
func (e Entries) changed(err error) error {
	if err == nil && e.marks {
		e.dir.entriesUnsynced.Store(true)
	}
	return err
}

// OpenFile opens a file with the flags of package os.
func (e Entries) OpenFile(name string, flag int) (vfs.File, error) {
	if flag&os.O_CREATE == 0 {
		return e.fs().OpenFile(e.dir.Join(name), flag, 0)
	}
	f, err := e.fs().OpenFile(e.dir.Join(name), flag, fileMode)
	return f, e.changed(err)
}

// WriteFile creates or overwrites a file, and does not fsync its content.
func (e Entries) WriteFile(name string, data []byte) error {
	return e.changed(vfs.WriteFile(e.fs(), e.dir.Join(name), data, fileMode))
}

// WriteSynced creates or overwrites a file, and fsyncs its content.
func (e Entries) WriteSynced(name string, data []byte) error {
	return e.WriteWith(e.dir.disk.SyncFile, name, data)
}

// WriteWith is WriteSynced with the caller's fsync.
func (e Entries) WriteWith(fsync func(vfs.File) error, name string, data []byte) error {
	f, err := e.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		_, err = f.WriteAt(data, 0)
	}
	if err == nil {
		err = fsync(f)
	}
	return errors.Join(err, f.Close())
}

// ReplaceFile writes a temporary file and renames it. With fsync, a power loss too leaves either the
// old content or the new.
func (e Entries) ReplaceFile(name string, data []byte, fsync bool) error {
	return e.changed(vfs.ReplaceFile(e.fs(), e.dir.Join(name), data, fileMode, fsync))
}

// Rename renames a file, and replaces one that has the new name.
func (e Entries) Rename(from, to string) error {
	return e.MoveOut(from, e.dir.Join(to))
}

// MoveOut renames a file to a path. If that is in another directory, the caller syncs it.
func (e Entries) MoveOut(name, path string) error {
	return e.changed(e.fs().Rename(e.dir.Join(name), path))
}

// Remove removes a file.
func (e Entries) Remove(name string) error {
	return e.changed(e.fs().Remove(e.dir.Join(name)))
}

// RemoveIfExists is Remove for a file that may be missing.
func (e Entries) RemoveIfExists(name string) error {
	err := e.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return e.changed(nil) // whoever has removed it may not have synced that
	}
	return err
}

// RemoveAt removes the files that are named after an offset and have one of the suffixes.
func (e Entries) RemoveAt(offset int64, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := e.RemoveIfExists(layout.OffsetName(offset, suffix)); err != nil {
			return err
		}
	}
	return nil
}

// RemoveSegment removes a segment's file and then its indexes.
func (e Entries) RemoveSegment(base int64) error {
	return e.RemoveAt(base, layout.LogSuffix, layout.IndexSuffix, layout.TimeIndexSuffix, layout.TxnIndexSuffix)
}

// OpenSegment opens a segment's file through the file cache, in order to change it. Appends wait for
// that, so it takes a reserved slot.
func (e Entries) OpenSegment(s *segment.Segment, flag int) (*segment.FileRef, error) {
	ref, err := s.File.AcquireIn(segment.Reserved, flag)
	if flag&os.O_CREATE == 0 {
		return ref, err
	}
	return ref, e.changed(err)
}

// SyncIndexes writes and fsyncs a segment's offset and time indexes. exclusively runs a function while
// nothing is appended.
func (e Entries) SyncIndexes(s *segment.Segment, exclusively func(func())) error {
	fsync := e.dir.disk.SyncFile
	created, err := s.Offsets.Flush(fsync, exclusively)
	if err != nil {
		return err
	}
	_, err = s.Times.Flush(fsync, exclusively)
	if created { // the two are created together
		_ = e.changed(nil)
	}
	return err
}

// MarkDeleted renames the files of closed segments to *.deleted, which loading removes. It
// stops at the first segment that fails, since going on would leave a gap. It returns the new paths, even
// after an error.
func (e Entries) MarkDeleted(segs ...*segment.Segment) ([]string, error) {
	var paths []string
	for _, s := range segs {
		more, err := s.MarkDeleted(e.fs())
		paths = append(paths, more...)
		if err := e.changed(err); err != nil {
			return paths, err
		}
	}
	return paths, nil
}
