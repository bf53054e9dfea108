package storage

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// On a disk that ignores case, as macOS formats them, orders-0 and Orders-0 are one directory. The partition
// that came second gets no log. The table of logs has the exact names that the disk lists, and only a log in
// the table is ever renamed or removed, so deleting the second partition leaves the directory alone.

// IgnoresCase reports whether a log directory takes names that differ only in case for the same.
func (m *Manager) IgnoresCase() bool {
	return slices.ContainsFunc(m.dirs, func(d *logDir) bool { return d.ignoresCase })
}

// probeCase reports whether an open directory, which has these entries, finds its meta.properties under
// a spelling that it does not list.
func (d *logDir) probeCase(entries []fs.DirEntry) (ignored bool, err error) {
	other := strings.ToUpper(layout.MetaFile)
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == other }) {
		return false, nil
	}
	return vfs.Exists(d.FS(), filepath.Join(d.Path(), other))
}

// checkCase returns ErrCaseCollision if another log has the directory that tp would get. It looks at
// every log, so Create calls it only after a failure. The caller holds Manager.changing.
func (d *logDir) checkCase(tp wire.TopicPartition) error {
	if !d.ignoresCase {
		return nil
	}

	for _, l := range d.logs() {
		alike := l.tp.Partition == tp.Partition && l.tp.Topic != tp.Topic && strings.EqualFold(l.tp.Topic, tp.Topic)
		isFuture := strings.HasSuffix(l.path(), layout.FutureDirSuffix) // its name is unique
		if alike && l.dir() == d && !isFuture {
			return fmt.Errorf("%w, and %s holds the records of topic %s", ErrCaseCollision, l.path(), l.tp.Topic)
		}
	}
	return nil
}
