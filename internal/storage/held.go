package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/sys/vfs"
)

// Loading sets a foreign or added segment aside on the evidence of this disk alone. If that is
// wrong, the file may be the last copy of its records. So it is held: it does not expire until
// the log begins a segment there with the batch that was expected instead, which only a peer or a
// backup can supply. The name has that batch's CRC, and [Log.Resume] ignores it.
//
//	<base>.log.0.foreign-<unix ms>.held-<crc>.cut
//	<base>.log.0.foreign-<unix ms>.held.cut          an added file; the operator deletes it
const heldInfix = ".held"

func isHeld(name string) bool {
	return strings.Contains(name, heldInfix) && strings.HasSuffix(name, cutSuffix)
}

// heldEnding is the end of the name of a file that is held until a segment has a fingerprint.
func heldEnding(f fingerprint) string {
	if f < hasCRC {
		return heldInfix + cutSuffix
	}
	return fmt.Sprintf("%s-%08x%s", heldInfix, uint32(f), cutSuffix)
}

// hold renames a segment's file, which needs no disk space, and removes its indexes. The caller
// syncs the directory.
func (l *Log) hold(s *segment, until fingerprint) (name string, err error) {
	name = strings.TrimSuffix(l.foreignName(s), cutSuffix) + heldEnding(until)
	if err := l.dir().fs.Rename(s.path(), name); err != nil {
		return "", err
	}
	l.hasCuts.Store(true)
	l.hasHeld.Store(true)
	return name, l.removeFiles(s.base, indexSuffix, timeIndexSuffix, txnIndexSuffix)
}

// holdTail replaces the foreign last segment with an empty one while the log loads.
func (l *Log) holdTail(s *segment) error {
	d := l.dir()
	l.tailDropped.Store(true)
	name, err := l.hold(s, s.fingerprints().current)
	if err != nil {
		return err
	}
	d.log.Warn("setting aside an active segment that has the batches of another one", "partition", l.tp.String(), "segment", s.base, "bytes", s.size.Load(), "saved_to", name)
	s.file.drop()
	s.size.Store(0)
	s.txns.reset()
	return errors.Join(vfs.WriteFile(d.fs, s.path(), nil, 0o644), d.fs.SyncDir(l.path()))
}

// releaseHeld lets the held files expire whose segments have their own batches again.
func (l *Log) releaseHeld() error {
	if !l.hasHeld.Load() {
		return nil
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() != nil {
		return nil
	}
	d := l.dir()
	entries, err := d.fs.ReadDir(l.path())
	if err != nil {
		return err
	}
	held := false
	for _, e := range entries {
		if !isHeld(e.Name()) {
			continue
		}
		path := filepath.Join(l.path(), e.Name())
		if !slices.ContainsFunc(*l.segments.Load(), func(s *segment) bool { return s.releases(path) }) {
			held = true
			continue
		}
		released := path[:strings.LastIndex(path, heldInfix)] + cutSuffix
		if err := d.keepModTime(path, d.now()); err != nil { // keepTruncated counts from now
			return err
		}
		if err := d.fs.Rename(path, released); err != nil {
			return err
		}
		d.removeLater([]string{released}, keepTruncated.Milliseconds())
	}
	l.hasHeld.Store(held)
	return nil
}

// releases reports whether a segment begins with the batch that a held file waits for.
func (s *segment) releases(path string) bool {
	if !strings.HasPrefix(path, s.path()) || s.damage.Load() != nil {
		return false
	}
	f := s.fileFingerprint()
	return f >= hasCRC && strings.HasSuffix(path, heldEnding(f))
}

// rescueHeld moves the held files of a partition directory that is about to be removed to the top
// of the log directory. Its replica may only have moved.
func (d *logDir) rescueHeld(path string) error {
	name := filepath.Base(path)
	if !isDeleteDir(name) {
		return nil
	}
	entries, _ := d.fs.ReadDir(path) // the removal reports an error
	for _, e := range entries {
		if !isHeld(e.Name()) {
			continue
		}
		to := filepath.Join(d.path, name[:min(len(name), maxSetAsideTopic)]+"."+e.Name())
		if err := d.fs.Rename(filepath.Join(path, e.Name()), to); err != nil {
			return err
		}
		if err := d.syncDir(d.path); err != nil {
			return err
		}
		d.log.Warn("keeping a held segment file of a removed replica; delete it if it is not needed", "file", to)
	}
	return nil
}
