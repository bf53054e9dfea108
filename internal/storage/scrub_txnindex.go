package storage

import (
	"path/filepath"
	"slices"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// A transaction index that is never read would stay corrupt until its checksum is lost too, so the
// scrubber checks it.

// scrubTxns rewrites the corrupt transaction indexes of a log. It loads
// the log only if one is wrong.
func (ls *logScrub) scrubTxns(files []segment.ScrubTarget) error {
	l := ls.log
	if l.state.Load() == unloaded && ls.idleTxnsIntact(files) {
		return nil
	}
	if err := l.ready(); err != nil {
		return err
	}
	for _, seg := range l.segments.All() {
		if err := ls.scrubTxnIndex(seg); err != nil && err != segment.ErrStale {
			return err
		}
	}
	return nil
}

func (ls *logScrub) readIfPresent(name string, limit int64) ([]byte, error) {
	return layout.ReadIfPresent(ls.log.dir().FS(), filepath.Join(ls.log.path(), name), limit)
}

// idleTxnsIntact reports whether the indexes of a log that is not loaded match their checksums.
func (ls *logScrub) idleTxnsIntact(files []segment.ScrubTarget) bool {
	return !slices.ContainsFunc(files, func(f segment.ScrubTarget) bool {
		if f.Aborts.Entries == 0 {
			return false
		}
		index, err := ls.readIfPresent(layout.OffsetName(f.Base, layout.TxnIndexSuffix), txnindex.MaxSize)
		return err != nil || !segment.HasChecksum(index, f.Aborts)
	})
}

func (ls *logScrub) scrubTxnIndex(s *segment.Segment) error {
	l := ls.log
	name := layout.OffsetName(s.Base, layout.TxnIndexSuffix)
	data, err := ls.readIfPresent(name, txnindex.MaxSize)
	if err != nil || s.Damage.Load() != nil || s.Txns.Agrees(data) {
		return err
	}
	if err := l.loadTxns(s); err != nil {
		return err
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() != nil || s.Damage.Load() != nil || !slices.Contains(l.segments.All(), s) || l.dir().space.Exhausted() {
		return segment.ErrStale
	}
	if data, err = ls.readIfPresent(name, txnindex.MaxSize); err != nil { // again, now that no flush is in progress
		return err
	}
	if !s.Txns.Agrees(data) && s.Txns.MarkUnsaved() {
		l.dir().log.Warn("corrupt transaction index; rewriting it", "file", s.Txns.Path())
	}
	if err := l.files().SyncTxnIndexes(s); err != nil {
		l.dir().Fail(err)
		return err
	}
	return l.updateManifest()
}
