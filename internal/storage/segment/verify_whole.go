package segment

import (
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
)

// Whole verifies a file of v.Size bytes against its spans, and returns what is missing or corrupt.
func (v *Verifier) Whole(spans manifest.Spans) ([]Extent, error) {
	fileSize := v.Size
	listedSize := spans.Size()
	v.Size = min(fileSize, listedSize) // what follows is not the log's, however valid it looks
	found, err := v.runAndHash(spans)
	if err != nil {
		return nil, err
	}
	holes := v.holes(fileSize, listedSize)
	thinned := v.lacksInnerBytes(fileSize, spans)

	// A hash differs if Run has left out a batch, and also if it has accepted a wrong one. The hash
	// cannot tell which batch that is. So a span keeps its batches only if a hole explains the difference.
	at := Extent{End: v.Base}
	for i, span := range spans {
		at = Extent{Pos: at.Limit, Limit: at.Limit + span.Size, First: at.End, End: span.End}
		if !span.Hashed || found[i] == span {
			continue
		}
		foreign, err := beginsOtherwise(v.File, at.Pos, v.Size, span)
		if err != nil {
			return nil, err
		}
		if foreign || thinned || !v.holesExplain(at, holes) {
			v.reject(at)
		}
	}
	return v.holes(fileSize, listedSize), nil
}

// runAndHash verifies the first v.Size bytes, and computes each span again from the intact batches in
// its byte range, for comparison with the listed one.
func (v *Verifier) runAndHash(spans manifest.Spans) (manifest.Spans, error) {
	found := make(manifest.Spans, len(spans))
	current := -1
	limit := int64(0) // of the current span
	each := v.Each
	v.Each = func(h record.Batch, at Extent) error {
		for at.Pos >= limit { // a hole can cover whole spans
			current++
			limit += spans[current].Size
		}
		found[current].Add(h, at.Limit-at.Pos)
		if each == nil {
			return nil
		}
		return each(h, at)
	}
	return found, v.Run(0, v.Size)
}

// lacksInnerBytes reports whether a file is too short although it has the last offset. What it lacks
// then looks like a gap from compaction, and leaves no hole.
func (v *Verifier) lacksInnerBytes(fileSize int64, spans manifest.Spans) bool {
	if fileSize >= spans.Size() || len(v.Intact) == 0 {
		return false
	}
	last := v.Intact[len(v.Intact)-1]
	return last.Limit == fileSize && last.End >= spans[len(spans)-1].End
}

// holesExplain reports whether the holes in a span are all that is known to be wrong with it.
func (v *Verifier) holesExplain(span Extent, holes []Extent) bool {
	for _, e := range v.Intact {
		if e.Pos <= span.Pos && span.Limit <= e.Limit {
			return false // it has no hole
		}
	}
	for _, e := range v.unordered {
		if span.Pos <= e.Pos && e.Pos < span.Limit {
			return false // the wrong epoch may be that of a neighbor
		}
	}
	if span.End > v.End {
		return true // it reaches into the next segment, which has its own copy of those offsets
	}
	for _, h := range holes {
		inSpan := h.Pos < span.Limit && h.Limit > span.Pos
		if inSpan && h.First >= h.End {
			return false // every hashed batch had offsets, so a neighbor has taken those of the hole
		}
	}
	return true
}

// reject removes a range from the intact batches.
func (v *Verifier) reject(r Extent) {
	var kept []Extent
	for _, e := range v.Intact {
		if e.Limit <= r.Pos || e.Pos >= r.Limit {
			kept = append(kept, e)
			continue
		}
		if e.Pos < r.Pos {
			kept = append(kept, Extent{e.Pos, r.Pos, e.First, r.First})
		}
		if e.Limit > r.Limit {
			kept = append(kept, Extent{r.Limit, e.Limit, r.End, e.End})
		}
	}
	v.Intact = kept
}

// holes returns what lies before, between and after the intact batches of a file. The last hole has no
// offsets if the file merely has surplus bytes, and no bytes if the file was cut short after an intact
// batch.
func (v *Verifier) holes(fileSize, listedSize int64) (holes []Extent) {
	last := Extent{End: v.Base}
	for _, e := range v.Intact {
		if e.Pos > last.Limit {
			holes = append(holes, Extent{last.Limit, e.Pos, last.End, e.First})
		}
		last = e
	}

	onlySurplus := last.Limit == listedSize && fileSize > listedSize
	corruptEnd := last.Limit < fileSize
	missingEnd := fileSize < listedSize && last.End < v.End
	switch {
	case onlySurplus: // no offset is missing
		holes = append(holes, Extent{last.Limit, fileSize, last.End, last.End})
	case corruptEnd, missingEnd:
		holes = append(holes, Extent{last.Limit, fileSize, last.End, v.End})
	}
	return holes
}
