package storage

import (
	"math"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/stats"
)

// LogStats is the extent of a log.
type LogStats struct {
	StartOffset, EndOffset int64
	Size                   int64 // bytes of all segments
	Segments               int
}

// Idle reports whether nothing has needed the log since a clean shutdown, so that it is not loaded.
func (l *Log) Idle() bool { return l.state.Load() == unloaded }

// Stats returns the extent of the log, or false if the log is unusable. It does
// not load a log that has been idle since a clean shutdown: the directory of
// such a log is listed once, and no file is opened.
func (l *Log) Stats() (LogStats, bool) {
	if l.Err() != nil {
		return LogStats{}, false
	}
	end := l.EndOffset()
	if l.state.Load() == unloaded {
		return l.idleStats(end)
	}
	return LogStats{StartOffset: l.StartOffset(), EndOffset: end, Size: l.Size(), Segments: len(l.segments.All())}, true
}

func (l *Log) idleStats(end int64) (LogStats, bool) {
	if s := l.listed.Load(); s != nil {
		return *s, true
	}
	entries, err := l.files().List()
	if err != nil {
		return LogStats{}, false
	}
	s, first := LogStats{EndOffset: end}, int64(math.MaxInt64)
	for _, e := range entries {
		base, ok := layout.ParseOffsetName(e.Name(), layout.LogSuffix)
		if !ok {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return LogStats{}, false
		}
		first = min(first, base)
		s.Size += info.Size()
		s.Segments++
	}
	s.Segments = max(s.Segments, 1) // the first segment gets its file with the first append
	s.StartOffset = min(max(first, l.found.start), end)
	l.listed.Store(&s)
	return s, true
}

// UnstableRecords returns the distance from the last stable offset to the high
// watermark. It does not load the log, and is zero until something else has.
func (l *Log) UnstableRecords() int64 {
	if l.state.Load() != loaded || l.unstable.Load() < 0 {
		return 0
	}
	return max(0, l.HighWatermark()-l.LastStableOffset())
}

// DirStats is the state of a log directory.
type DirStats struct {
	Path    string
	Offline bool
	Full    bool // appends are rejected for lack of disk space
	// FreeBytes and TotalBytes describe its file system; both are zero if unknown.
	FreeBytes, TotalBytes int64
	Flushes               stats.Snapshot
}

// DirStats returns the state of each log directory.
func (m *Manager) DirStats() []DirStats {
	all := make([]DirStats, len(m.dirs))
	for i, d := range m.dirs {
		all[i] = DirStats{Path: d.Path(), Offline: !d.Online(), Full: d.space.Full(), Flushes: d.flushTime.Snapshot()}
		if !d.Online() {
			continue // a failed disk may block
		}
		if free, total, err := d.FS().Free(d.Path()); err == nil {
			all[i].FreeBytes, all[i].TotalBytes = free, total
		}
	}
	return all
}

func (d *logDir) observeFlush(began time.Time) { d.flushTime.Observe(time.Since(began)) }
