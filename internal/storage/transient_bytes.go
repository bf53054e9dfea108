package storage

import (
	"strings"
	"time"

	"barnabas/internal/storage/layout"
)

// DeletingBytes returns the size of the segments in the log directory at path that wait for
// file.delete.delay.ms.
func (m *Manager) DeletingBytes(path string) (bytes int64) {
	for _, d := range m.dirs {
		if d.Path() != path || !d.Online() {
			continue
		}

		// The balancer asks several times a second, so each path is measured once.
		known, _ := d.removalSizes.Load().(map[string]int64)
		sizes := map[string]int64{}
		for _, name := range d.removals.Paths() {
			size, measured := known[name]
			if !measured {
				size = d.deletedSegmentBytes(name)
			}
			sizes[name] = size
			bytes += size
		}
		d.removalSizes.Store(sizes)
	}
	return bytes
}

// deletedSegmentBytes measures a deleted segment or partition. What cannot be read counts as removed.
func (d *logDir) deletedSegmentBytes(path string) (bytes int64) {
	switch {
	case strings.HasSuffix(path, layout.LogSuffix+layout.DeletedSuffix):
		if info, err := d.FS().Stat(path); err == nil {
			bytes = info.Size()
		}
	case strings.HasSuffix(path, layout.DeleteDirSuffix):
		entries, _ := d.FS().ReadDir(path)
		for _, e := range entries {
			if !strings.HasSuffix(e.Name(), layout.LogSuffix) {
				continue
			}
			if info, err := e.Info(); err == nil {
				bytes += info.Size()
			}
		}
	}
	return bytes
}

// shortRetention is the retention.ms up to which a new log is expected to shrink soon.
const shortRetention = 24 * time.Hour

// TransientBytes returns the part of a log's size that may come and go under steady writes,
// because cleanup works on whole segments. It is 0 for a log that so far only grows.
func (l *Log) TransientBytes(s LogStats) int64 {
	c := l.config.Load()
	expiresSoon := c.RetentionMs >= 0 && c.RetentionMs <= shortRetention.Milliseconds()
	atSizeLimit := c.RetentionBytes >= 0 && s.Size >= c.RetentionBytes
	if s.StartOffset > 0 || c.Compact || expiresSoon || atSizeLimit {
		return min(s.Size, int64(c.SegmentBytes))
	}
	return 0
}
