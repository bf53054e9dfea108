package segment

import (
	"io"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
)

// Extent is a run of adjacent batches: bytes [pos, limit) and offsets [first, end).
type Extent struct{ Pos, Limit, First, End int64 }

// Verifier finds the intact batches of a segment file. A batch's CRC omits its offset
// and leader epoch, so those are checked against the neighboring batches and the hashes.
type Verifier struct {
	File      io.ReaderAt
	Size      int64
	Base, End int64 // all offsets lie in [base, end)
	// each, if set, is called with the header of every intact batch.
	Each func(header record.Batch, at Extent) error
	// Keep makes Run copy its range to Kept, if one read of the file has covered it.
	Keep bool
	Kept []byte

	Intact    []Extent
	unordered []Extent // batches whose leader epoch is out of order; a neighbor's may be the wrong one
	Doubt     bool     // something is wrong that only a run over the whole file can place
	floor     int64    // the offset after the last intact batch
	lastEpoch int32    // of that batch
	// overlap is the lower offset of the last two batches, if neither could be shown to be right.
	overlap int64
}

// candidate is a batch with a valid CRC whose successor has not been read yet.
type candidate struct {
	Extent
	header [record.BatchHeaderSize]byte
	epoch  int32
}

const noNeighbor int32 = -2 // in place of a leader epoch

// Run verifies the batches that start in [from, stop). Only I/O errors are returned.
func (v *Verifier) Run(from, stop int64) error {
	window, scratch := ScanBuffers.Get(), ScanBuffers.Get()
	defer ScanBuffers.Put(window)
	defer ScanBuffers.Put(scratch)
	v.Intact, v.floor, v.lastEpoch, v.overlap = nil, v.Base, noNeighbor, 0
	sc := Scan(v.File, from, v.Size, (*window)[:min(ScanWindow, stop-from+lookupWindow)])
	if v.Keep {
		defer func() { v.Kept = sc.copyOfWindow(from, stop) }()
	}
	var previous, current candidate // a zero limit means none
	for sc.Next < v.Size {
		pos := sc.Next
		_, err := sc.Step()
		hop := err == nil && sc.Header.Magic() < 2
		if err == nil && pos < stop {
			err = sc.Check(*scratch)
		}
		if IsIOError(err) {
			return err
		}
		if h := sc.Header; err == nil && h.BaseOffset() >= v.floor && h.BaseOffset() < v.End && h.LastOffset() < v.End {
			current.Extent, current.epoch = Extent{pos, sc.Next, h.BaseOffset(), h.LastOffset() + 1}, h.LeaderEpoch()
			copy(current.header[:], h)
			if previous, err = v.order(&previous, &current); err != nil || pos >= stop {
				return err
			}
			continue
		}
		v.Doubt = true
		if err := v.accept(&previous, noNeighbor); err != nil || pos >= stop {
			return err
		}
		previous = candidate{}
		if err != nil && !hop {
			if sc.Next, err = v.resync(pos+1, stop, *scratch); err != nil {
				return err
			}
		}
	}
	return v.accept(&previous, noNeighbor)
}

// order decides on the previous batch and returns the one that is undecided now. If
// the two overlap, the one that starts at the expected offset is right.
func (v *Verifier) order(previous, current *candidate) (candidate, error) {
	overlapped := v.overlap
	if v.overlap = 0; current.First < overlapped { // it is below both, so it is no likelier to be right
		return candidate{}, nil
	}
	if current.First >= previous.End {
		return *current, v.accept(previous, current.epoch)
	}
	v.Doubt = true
	switch {
	case previous.First == v.floor:
		return candidate{}, v.accept(previous, noNeighbor)
	case current.First == v.floor+previous.End-previous.First:
		return *current, nil
	}
	v.overlap = min(previous.First, current.First)
	return candidate{}, nil
}

func (v *Verifier) accept(c *candidate, nextEpoch int32) error {
	if c.Limit == 0 {
		return nil
	}
	// Old formats have the epoch -1, and Kafka can append them after v2 batches.
	if before := v.lastEpoch; c.epoch != -1 && 0 <= before && before <= nextEpoch && (c.epoch < before || c.epoch > nextEpoch) {
		v.lastEpoch, v.Doubt, v.unordered = noNeighbor, true, append(v.unordered, c.Extent)
		return nil
	}
	if n := len(v.Intact); n > 0 && v.Intact[n-1].Limit == c.Pos {
		v.Intact[n-1].Limit, v.Intact[n-1].End = c.Limit, c.End
	} else {
		v.Intact = append(v.Intact, c.Extent)
	}
	v.floor, v.lastEpoch = c.End, c.epoch
	if v.Each == nil {
		return nil
	}
	header := c.header // a copy, so that candidates stay off the heap
	return v.Each(header[:], c.Extent)
}

// resync returns the position of the next v2 batch in [from, stop), or the file size.
// Another header or at least the next offset must follow it, which rules out a batch inside a
// record's value.
func (v *Verifier) resync(from, stop int64, buf []byte) (int64, error) {
	window, scratch := make([]byte, lookupWindow), make([]byte, lookupWindow)
	for from < stop {
		n, err := v.File.ReadAt(buf[:min(int64(len(buf)), v.Size-from)], from)
		if IsIOError(err) {
			return 0, err
		}
		if n < record.BatchHeaderSize {
			break
		}
		for i := 0; i+record.BatchHeaderSize <= n; i++ {
			if h := record.Batch(buf[i:n]); h.Magic() != 2 || h.BaseOffset() < v.floor || h.BaseOffset() >= v.End {
				continue
			}
			sc := Scan(v.File, from+int64(i), v.Size, window)
			if _, err = sc.Step(); err == nil {
				if err = sc.Check(scratch); err == nil {
					err = sc.checkSuccessor()
				}
			}
			if err == nil || IsIOError(err) {
				return from + int64(i), err
			}
		}
		from += int64(n - record.BatchHeaderSize + 1)
	}
	return v.Size, nil
}

// Covers reports whether the last run found all of [from, stop) intact.
func (v *Verifier) Covers(from, stop int64) bool {
	return from >= stop || len(v.Intact) > 0 && v.Intact[0].Pos == from && v.Intact[0].Limit >= stop
}

// Whole verifies a file of v.size bytes against its spans, and returns what is missing or corrupt.
func (v *Verifier) Whole(spans manifest.Spans) ([]Extent, error) {
	size, each := v.Size, v.Each
	found, i, limit := make(manifest.Spans, len(spans)), -1, int64(0)
	v.Size, v.Each = min(size, spans.Size()), func(h record.Batch, at Extent) error {
		for ; at.Pos >= limit; limit += spans[i].Size {
			i++
		}
		if found[i].Add(h, at.Limit-at.Pos); each != nil {
			return each(h, at)
		}
		return nil
	}
	if err := v.Run(0, v.Size); err != nil {
		return nil, err
	}
	n := len(v.Intact)
	// A short file that has the last offset lacks bytes elsewhere than at its end.
	thinned := size < spans.Size() && n > 0 && v.Intact[n-1].Limit == size && v.Intact[n-1].End >= spans[len(spans)-1].End
	holes := v.holes(size, spans.Size())
	at := Extent{End: v.Base}
	for i, span := range spans {
		if at = (Extent{at.Limit, at.Limit + span.Size, at.End, span.End}); !span.Hashed || found[i] == span {
			continue
		}
		// Corrupt or missing bytes explain the difference, unless the first batch is not this span's.
		foreign, err := beginsOtherwise(v.File, at.Pos, v.Size, span)
		if err != nil {
			return nil, err
		}
		covered := slices.ContainsFunc(v.Intact, func(e Extent) bool { return e.Pos <= at.Pos && e.Limit >= at.Limit })
		unordered := slices.ContainsFunc(v.unordered, func(e Extent) bool { return e.Pos >= at.Pos && e.Pos < at.Limit })
		// Every hashed batch had offsets. If a hole has none left, a neighbor has taken them,
		// unless the span reaches into the next segment, which has its own copy.
		displaced := at.End <= v.End && slices.ContainsFunc(holes, func(h Extent) bool {
			return h.First >= h.End && h.Pos < at.Limit && h.Limit > at.Pos
		})
		if foreign || covered || thinned || unordered || displaced {
			v.reject(at)
		}
	}
	return v.holes(size, spans.Size()), nil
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

// holes returns what lies between the intact batches of a file, and beyond its expected size. If it is
// shorter, the offsets after its last batch are a hole too.
func (v *Verifier) holes(size, expected int64) (holes []Extent) {
	last := Extent{End: v.Base}
	for _, e := range v.Intact {
		if e.Pos > last.Limit {
			holes = append(holes, Extent{last.Limit, e.Pos, last.End, e.First})
		}
		last = e
	}
	switch {
	case last.Limit == expected && size > expected:
		holes = append(holes, Extent{last.Limit, size, last.End, last.End})
	case last.Limit < size, size < expected && last.End < v.End:
		holes = append(holes, Extent{last.Limit, size, last.End, v.End})
	}
	return holes
}

func (e Extent) Hull(other Extent) Extent {
	return Extent{min(e.Pos, other.Pos), max(e.Limit, other.Limit), min(e.First, other.First), max(e.End, other.End)}
}
