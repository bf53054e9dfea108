package storage

import (
	"errors"
	"io/fs"

	"barnabas/internal/storage/segment"
)

// keepsForArrival reports whether a segment whose timestamps have expired was written too recently to be deleted
// (config.Topic.KeepsForArrival). A file's time proves nothing, so it only ever delays a deletion, and does not while
// the disk is low on space.
func (l *Log) keepsForArrival(s *segment.Segment, now int64) (bool, error) {
	c := l.config.Load()
	if !c.ByArrival || l.LowOnSpace() {
		return false, nil
	}

	info, err := l.dir().FS().Stat(s.Path())
	if errors.Is(err, fs.ErrNotExist) { // it has no record to keep
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return c.KeepsForArrival(s.MaxTimestamp.Load(), info.ModTime().UnixMilli(), now), nil
}

// unlessKeptForArrival takes whether a segment has expired by its timestamps, and reports whether it may be deleted.
func (l *Log) unlessKeptForArrival(old bool, limit expiry, s *segment.Segment, now int64) (bool, error) {
	if !old || limit.uploaded {
		return old, nil
	}
	kept, err := l.keepsForArrival(s, now)
	return err == nil && !kept, err
}
