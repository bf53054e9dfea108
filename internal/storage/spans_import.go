package storage

import (
	"io"

	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
)

// Bytes that were imported, or that a crash kept from being listed, have no hash. Loading hashes a
// few; the others follow in the background.
const (
	hashAtLoadBytes  = 1 << 20
	hashPerTickBytes = manifest.SpanSize
)

// hashQueued does one tick's share of the hashing, and bypasses the page cache.
func (d *logDir) hashQueued() {
	for left := int64(hashPerTickBytes); left > 0; {
		l, ok := d.unhashed.First()
		if !ok {
			return
		}
		n := int64(0)
		if l.readyLoaded() == nil {
			n = l.hashNext(func(s *segment.Segment) { _ = l.inspect(s.Base) }) // a read or the scrubber tries again
		}
		if left -= n + scrubFileCost; n > 0 {
			continue
		}
		if l.readyLoaded() == nil {
			l.manifestChanged()
		}
		d.unhashed.DropFirst()
	}
}

// hashNext hashes the first span's worth of unhashed bytes that can be read, and returns their
// number. In the background, it passes the segments that cannot be read to failed.
func (l *Log) hashNext(failed func(*segment.Segment)) int64 {
	for _, s := range l.segments.All() {
		x, changes := &s.Spans, l.changes.Load()
		i, pos, rest := x.FirstUnhashed()
		if i < 0 || s.Damage.Load() != nil || x.Size() != s.Size.Load() && !s.Active.Load() {
			continue
		}
		var span manifest.Span
		if err := s.WithFile(failed != nil, func(file io.ReaderAt) error {
			return segment.HashBatches(file, &span, pos, pos+rest.Size, manifest.SpanSize)
		}); err != nil {
			if failed != nil {
				failed(s)
			}
			continue
		}
		x.SetHashed(i, rest, span, func() bool { return l.changes.Load() == changes })
		return span.Size
	}
	return 0
}
