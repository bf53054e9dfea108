package listing

import (
	"iter"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/seglist"
	"barnabas/internal/storage/segment"
)

// Source is what a save needs to know of the log.
type Source struct {
	Segments   *seglist.List
	Epochs     *leaderepoch.Cache
	Deleted    int64 // the records below it were removed on purpose
	Cleaned    int64
	Compaction wire.Compaction
	// Unvalidated is set if nothing vouches for the header of the log's last batch.
	Unvalidated bool
	// Replacement is the segment that is about to be swapped in, or nil.
	Replacement *manifest.Segment
}

// head returns a manifest that lists neither epochs nor segments.
func (w *Writer) head(src Source) *manifest.Manifest {
	return &manifest.Manifest{
		TopicID:     w.topicID,
		Deleted:     src.Deleted,
		Cleaned:     src.Cleaned,
		Compaction:  src.Compaction,
		Replacement: src.Replacement,
	}
}

// describe returns the manifest of the durable part of the log, without its entries.
func (w *Writer) describe(src Source) *manifest.Manifest {
	m := w.head(src)
	end := w.entriesEnd(src.Segments.All())
	m.Epochs = slices.DeleteFunc(src.Epochs.All(), func(e manifest.Epoch) bool { return e.Start >= end })
	if last, ok := src.Epochs.LastDeleted(); ok && last.Start == m.Deleted-1 && end <= m.Deleted {
		m.Epochs = []manifest.Epoch{last} // also if that record was never durable: its deletion now is
	}
	m.Unvalidated = src.Unvalidated && end == src.Segments.End()
	return m
}

// entries yields the skipped segments and the durable ones. The spans of each are valid only
// until the next.
func (w *Writer) entries(segs []*segment.Segment) iter.Seq[manifest.Segment] {
	return func(yield func(manifest.Segment) bool) {
		for _, entry := range w.skipped {
			if !yield(entry) {
				return
			}
		}
		var buffer manifest.Spans
		for i, s := range segs[:segment.Floor(segs, w.durable.base)+1] {
			var entry manifest.Segment
			if s.Base < w.durable.base {
				entry = s.Describe(segs[i+1].Base, buffer)
				buffer = entry.Spans
			} else { // it may have grown since the checkpoint
				entry = s.Describe(w.durable.end(), buffer)
				entry.Spans = w.durable.spans
			}
			if !yield(entry) {
				return
			}
		}
	}
}

// entriesEnd returns where the entries end, or 0 if there are none.
func (w *Writer) entriesEnd(segs []*segment.Segment) int64 {
	i := segment.Floor(segs, w.durable.base)
	switch {
	case i >= 0 && segs[i].Base == w.durable.base:
		return w.durable.end()
	case i >= 0:
		return segs[i+1].Base
	case len(w.skipped) > 0:
		return w.skipped[len(w.skipped)-1].End
	}
	return 0
}
