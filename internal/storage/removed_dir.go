package storage

import (
	"errors"
	"io/fs"

	"barnabas/internal/protocol/wire"
)

// directoryRemoved reports whether the directory of a loaded log no longer exists. The
// result is certain only under maintenance, which a move or deletion holds.
func (l *Log) directoryRemoved() bool {
	if l.state.Load() != loaded || l.copying {
		return false
	}
	_, err := l.dir().FS().Stat(l.path())
	return errors.Is(err, fs.ErrNotExist)
}

// restoreDirectory re-creates a directory that was removed while the log was loaded, and
// reports whether it has. Its segments are then repaired like any removed file.
func (l *Log) restoreDirectory() bool {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	d := l.dir()
	if !d.Online() || !l.directoryRemoved() {
		return false
	}
	d.log.Warn("partition directory was removed; restoring it", "partition", l.tp.String(), "path", l.path())
	err := l.files().Create()
	if id := l.TopicID(); err == nil && !id.IsZero() {
		err = l.topicID.Write(l.files(), id)
	}
	if c := l.storedCompaction(); err == nil && c != (wire.Compaction{}) {
		err = l.writeCompaction(c)
	}
	l.listing().Disown()
	l.epochs.MarkSaved(nil, false)
	if err == nil {
		err = errors.Join(l.saveEpochs(true), l.updateManifest())
	}
	if err != nil {
		d.Fail(err)
	}
	return err == nil
}
