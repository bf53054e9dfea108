package storage

import (
	"errors"
	"io/fs"
	"time"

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

// ArrivalHold describes the oldest records that stay only because of when they were written to this replica.
type ArrivalHold struct {
	End  int64         // the offset after them
	Left time.Duration // until retention may delete all of them
}

// RetentionAwaitsArrival returns false unless retention has stopped at a segment whose timestamps have expired.
func (l *Log) RetentionAwaitsArrival() (hold ArrivalHold, waits bool) {
	c := l.config.Load()
	if !c.Delete || !c.ByArrival || c.RetentionMs < 0 || c.RemoteStorage || l.LowOnSpace() || l.ready() != nil {
		return hold, false
	}

	// The end comes first, so that the hold covers no record that arrives meanwhile.
	end := l.EndOffset()
	_, kept, _ := l.splitExpired(c)
	now := l.dir().now().UnixMilli()
	for i, s := range kept {
		newest := s.MaxTimestamp.Load()
		if newest < 0 || now-newest <= c.RetentionMs {
			break
		}
		info, err := l.dir().FS().Stat(s.Path())
		if err != nil {
			break
		}

		if written := info.ModTime().UnixMilli(); c.KeepsForArrival(newest, written, now) {
			leftMs := written + c.ArrivalHoldMs(newest, written) - now
			hold.Left = max(hold.Left, time.Duration(leftMs)*time.Millisecond)
		}
		hold.End = end
		if i+1 < len(kept) {
			hold.End = kept[i+1].Base
		}
	}
	return hold, hold.Left > 0 && hold.End > l.StartOffset()
}
