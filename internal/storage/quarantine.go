package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/setaside"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

// quarantineName returns an unused path for the bytes of a segment from pos on.
func (l *Log) quarantineName(s *segment.Segment, pos int64, held bool) (string, error) {
	suffix := layout.CutSuffix
	if held {
		suffix = layout.HeldInfix + layout.CutSuffix
	}
	name := fmt.Sprintf("%s.%d%s", s.Path(), pos, suffix)
	for n := 2; ; n++ {
		if exists, err := vfs.Exists(l.dir().FS(), name); err != nil || !exists {
			return name, err
		}
		name = fmt.Sprintf("%s.%d-%d%s", s.Path(), pos, n, suffix)
	}
}

// expireQuarantined schedules the removal of a file that was quarantined at a time, unless it is held.
func (d *logDir) expireQuarantined(path string, at time.Time) {
	if _, expires := layout.IsQuarantined(filepath.Base(path)); expires {
		d.removeLater([]string{path}, max(layout.KeepQuarantine-d.now().Sub(at), 0).Milliseconds())
	} else {
		d.held.add(path)
	}
}

// quarantineSegment renames a segment's file, which needs no disk space, and removes its indexes.
func (ld *loader) quarantineSegment(files partdir.Entries, s *segment.Segment, held bool, cause error) error {
	l := ld.log
	d := l.dir()
	name, err := l.quarantineName(s, 0, held)
	if err != nil {
		return err
	}
	d.log.Warn("quarantined a segment file", "partition", l.tp.String(), "segment", s.Base, "bytes", s.Size.Load(), "saved_to", name, "cause", cause)
	if err := d.FS().SetModTime(s.Path(), d.now()); err != nil { // its expiry counts from now
		d.log.Warn("failed to set modification time; the file may expire early", "file", name, "err", err)
	}
	if err := files.Rename(s.FileName(), filepath.Base(name)); err != nil {
		return err
	}
	d.expireQuarantined(name, d.now())
	defer s.Close()
	return files.RemoveAt(s.Base, layout.IndexSuffix, layout.TimeIndexSuffix, layout.TxnIndexSuffix)
}

// quarantineBytes copies the bytes [from, to) of a segment, and returns the path of the copy. That is empty if they
// are all zeros, or cannot be written: a failed write is logged, and does not stop the recovery or repair. held
// means that the bytes may be the last copy of records. Their copy never expires, and a failure to write it is an
// error, so that the original stays. A full disk is exempt, because the log must load before retention can free any
// space.
func (l *Log) quarantineBytes(s *segment.Segment, from, to int64, held bool) (string, error) {
	d := l.dir()
	name, err := l.quarantineName(s, from, held)
	if err != nil {
		return "", err
	}
	// The copy must not use up the reserve, which indexes and checkpoints need.
	if free, total, err := d.FS().Free(d.Path()); err == nil && free-(to-from) < space.Reserve(total) {
		d.log.Error("no disk space to quarantine corrupt bytes", "file", name, "bytes", to-from)
		return "", nil
	}

	ref, err := s.File.Acquire()
	if err != nil {
		return "", err
	}
	defer ref.Release()
	out, err := l.files().BeforeSync().OpenFile(filepath.Base(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		d.log.Error("failed to quarantine corrupt bytes", "file", name, "bytes", to-from, "err", err)
		return "", requireHeldCopy(held, err)
	}

	buf := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(buf)
	some := false
	var unwritten error
	for at := from; at < to && unwritten == nil; {
		b := (*buf)[:min(int64(len(*buf)), to-at)]
		if _, err := s.KnownSectors(ref.File).ReadAt(b, at); err != nil {
			return "", errors.Join(err, out.Close(), l.files().Lazily().RemoveIfExists(filepath.Base(name)))
		}
		some = some || slices.Max(b) != 0
		_, unwritten = out.WriteAt(b, at-from)
		at += int64(len(b))
	}

	// The caller goes on to remove the original bytes, so the copy and its name must be durable.
	if unwritten == nil && some {
		unwritten = errors.Join(d.SyncFile(out), l.files().Sync())
	}
	if unwritten = errors.Join(unwritten, out.Close()); unwritten != nil {
		d.log.Error("failed to quarantine corrupt bytes", "file", name, "bytes", to-from, "err", unwritten)
	}
	if unwritten != nil || !some {
		return "", errors.Join(requireHeldCopy(held, unwritten), l.files().Lazily().Remove(filepath.Base(name)))
	}

	// A held copy joins the directory's held files instead of expiring.
	d.expireQuarantined(name, d.now())
	return name, nil
}

// requireHeldCopy returns the error of a failed copy if the original bytes must stay, because they may be the
// last copy of records. A full disk is exempt: the log must load before retention can free any space.
func requireHeldCopy(held bool, err error) error {
	if !held || vfs.NoSpace(err) {
		return nil
	}
	return err
}

// rescueHeld moves the held files of a partition directory that is about to be removed to the top
// of the log directory. Its replica may only have moved.
func (d *logDir) rescueHeld(path string) error {
	name := filepath.Base(path)
	if !layout.IsDeleteDir(name) {
		return nil
	}

	// The removal may succeed where this listing has failed, and would take the held files along.
	entries, err := d.FS().ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return err
	}
	for _, e := range entries {
		if is, expires := layout.IsQuarantined(e.Name()); !is || expires {
			continue
		}
		to := filepath.Join(d.Path(), name[:min(len(name), setaside.MaxTopic)]+"."+e.Name())
		if err := d.FS().Rename(filepath.Join(path, e.Name()), to); err != nil {
			return err
		}
		if err := d.SyncDir(d.Path()); err != nil {
			return err
		}
		d.log.Warn("keeping a quarantined file of a removed replica; delete it if it is not needed", "file", to)
	}
	return nil
}
