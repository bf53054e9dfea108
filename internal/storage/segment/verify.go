package segment

import (
	"io"

	"barnabas/internal/protocol/record"
)

// Extent is a run of adjacent batches: bytes [Pos, Limit) and offsets [First, End).
type Extent struct{ Pos, Limit, First, End int64 }

// Hull returns the smallest extent that contains both.
func (e Extent) Hull(other Extent) Extent {
	return Extent{min(e.Pos, other.Pos), max(e.Limit, other.Limit), min(e.First, other.First), max(e.End, other.End)}
}

// Verifier finds the intact batches of a segment file. A batch's CRC omits its offset and leader
// epoch. Run checks those against the neighboring batches, so it accepts each batch only once it
// has seen the next. Whole also checks them against the manifest's hashes.
type Verifier struct {
	File      io.ReaderAt
	Size      int64
	Base, End int64 // all offsets lie in [Base, End)
	// Each, if set, is called with the header of every intact batch.
	Each func(header record.Batch, at Extent) error
	// Keep makes Run copy its range to Kept, if one read of the file has covered it.
	Keep bool

	// The results.
	Kept   []byte
	Intact []Extent
	Doubt  bool // something is wrong that only a run over the whole file can place

	unordered []Extent // batches whose leader epoch is out of order; a neighbor's may be the wrong one
	floor     int64    // the offset after the last intact batch
	lastEpoch int32    // of that batch
	// overlap is the lower offset of the last two batches, if neither could be shown to be right.
	overlap int64
}

// candidate is a batch with a valid CRC whose successor has not been read yet. The zero value is none.
type candidate struct {
	Extent
	header [record.BatchHeaderSize]byte
	epoch  int32
}

func (c *candidate) set(sc *Scanner) {
	h := sc.Header
	c.Extent = Extent{sc.Pos, sc.Next, h.BaseOffset(), h.LastOffset() + 1}
	c.epoch = h.LeaderEpoch()
	copy(c.header[:], h)
}

const noNeighbor int32 = -2 // in place of a leader epoch

// Run verifies the batches that start in [from, stop). It returns only I/O errors and those of Each.
func (v *Verifier) Run(from, stop int64) error {
	window := ScanBuffers.Get()
	defer ScanBuffers.Put(window)
	scratch := ScanBuffers.Get()
	defer ScanBuffers.Put(scratch)

	v.Intact = nil
	v.floor = v.Base
	v.lastEpoch = noNeighbor
	v.overlap = 0

	// A short range reads only a little beyond its end, for the next header.
	readSize := min(ScanWindow, stop-from+lookupWindow)
	sc := Scan(v.File, from, v.Size, (*window)[:readSize])
	err := v.scan(&sc, stop, *scratch)
	if v.Keep {
		v.Kept = sc.copyOfWindow(from, stop)
	}
	return err
}

// scan adds the intact batches that start before stop to v.Intact. A batch stays pending until the next
// has been read, which may contradict its offset or epoch. After bytes that are no batch, it searches
// for the next one.
func (v *Verifier) scan(sc *Scanner, stop int64, scratch []byte) error {
	var pending, current candidate
	for sc.Next < v.Size {
		pos := sc.Next
		// The first batch beyond the range is read only as the neighbor of the last one in it.
		beyond := pos >= stop
		found, err := v.read(sc, !beyond, scratch)
		if err != nil {
			return err
		}

		if found == plausibleBatch {
			current.set(sc)
			pending, err = v.order(&pending, &current)
		} else { // which cannot contradict the batch before it
			v.Doubt = true
			err = v.accept(&pending, noNeighbor)
			pending = candidate{}
		}
		if err != nil || beyond {
			return err
		}

		if found == noBatch {
			sc.Next, err = v.resync(pos+1, stop, scratch)
			if err != nil {
				return err
			}
		}
	}
	return v.accept(&pending, noNeighbor)
}

// finding is what the bytes at a position are, regardless of those that follow.
type finding int8

const (
	plausibleBatch finding = iota
	badBatch               // its length still leads to the next one
	noBatch                // the next one must be searched for
)

// read advances the scanner by one batch. It returns only I/O errors.
func (v *Verifier) read(sc *Scanner, checkCRC bool, scratch []byte) (finding, error) {
	_, err := sc.Step()
	oldFormat := err == nil && sc.Header.Magic() < 2
	if err == nil && checkCRC {
		err = sc.Check(scratch)
	}
	switch {
	case IsIOError(err):
		return noBatch, err
	case err != nil && oldFormat: // resync finds only v2 batches, so its length is all there is
		return badBatch, nil
	case err != nil: // a wrong length fails the CRC too
		return noBatch, nil
	case !v.mayStartAt(sc.Header.BaseOffset()) || sc.Header.LastOffset() >= v.End:
		return badBatch, nil
	}
	return plausibleBatch, nil
}

// mayStartAt reports whether the next intact batch can have a base offset. Compaction leaves gaps.
func (v *Verifier) mayStartAt(offset int64) bool { return v.floor <= offset && offset < v.End }

// order compares the offsets of two consecutive batches, and accepts or drops the previous one. It
// returns the current one, which now waits for its own successor, or the zero candidate if it drops
// that.
func (v *Verifier) order(previous, current *candidate) (candidate, error) {
	overlap := v.overlap
	v.overlap = 0
	if current.First < overlap { // it is below both of those, so it is no likelier to be right
		return candidate{}, nil
	}
	if current.First >= previous.End {
		return *current, v.accept(previous, current.epoch)
	}

	// The two overlap, so one has a wrong offset. The right one is where a log without gaps has it.
	v.Doubt = true
	previousLength := previous.End - previous.First
	switch {
	case previous.First == v.floor:
		return candidate{}, v.accept(previous, noNeighbor)
	case current.First == v.floor+previousLength:
		return *current, nil
	}
	// A gap hides which it is. Both are given up, rather than one served at a wrong offset.
	v.overlap = min(previous.First, current.First)
	return candidate{}, nil
}

// accept adds a batch to the intact ones, unless its neighbors contradict its leader epoch.
func (v *Verifier) accept(c *candidate, nextEpoch int32) error {
	if c.Limit == 0 {
		return nil
	}
	if epochOutOfOrder(v.lastEpoch, c.epoch, nextEpoch) {
		v.Doubt = true
		v.unordered = append(v.unordered, c.Extent)
		v.lastEpoch = noNeighbor
		return nil
	}

	last := len(v.Intact) - 1
	if last >= 0 && v.Intact[last].Limit == c.Pos {
		v.Intact[last].Limit = c.Limit
		v.Intact[last].End = c.End
	} else {
		v.Intact = append(v.Intact, c.Extent)
	}
	v.floor = c.End
	v.lastEpoch = c.epoch

	if v.Each == nil {
		return nil
	}
	header := c.header // a copy, so that candidates stay off the heap
	return v.Each(header[:], c.Extent)
}

// epochOutOfOrder reports whether the epochs of a batch's neighbors are in order, and its own lies outside
// their range.
func epochOutOfOrder(before, epoch, after int32) bool {
	if epoch == -1 { // old formats have none, and Kafka can append them after v2 batches
		return false
	}
	neighborsAgree := 0 <= before && before <= after
	return neighborsAgree && (epoch < before || epoch > after)
}

// resync searches for the next valid v2 batch from a position on, and returns its position, or v.Size
// if it finds none. It begins no new buffer at or after stop, but searches the last one to its end, so
// the result may lie beyond stop.
func (v *Verifier) resync(from, stop int64, buf []byte) (int64, error) {
	window := make([]byte, lookupWindow)
	scratch := make([]byte, lookupWindow)
	for from < stop {
		n, err := v.File.ReadAt(buf[:min(int64(len(buf)), v.Size-from)], from)
		if IsIOError(err) {
			return 0, err
		}
		if n < record.BatchHeaderSize {
			break
		}
		positions := n - record.BatchHeaderSize + 1 // those with a whole header; the next read has the rest
		for i := range positions {
			// Two fields rule out nearly every position without another read.
			h := record.Batch(buf[i:n])
			if h.Magic() != 2 || !v.mayStartAt(h.BaseOffset()) {
				continue
			}
			pos := from + int64(i)
			err := v.checkBatchAt(pos, window, scratch)
			if err == nil || IsIOError(err) {
				return pos, err
			}
		}
		from += int64(positions)
	}
	return v.Size, nil
}

// checkBatchAt fails unless a batch with a valid CRC begins at a position, and passes checkSuccessor.
func (v *Verifier) checkBatchAt(pos int64, window, scratch []byte) error {
	sc := Scan(v.File, pos, v.Size, window)
	if _, err := sc.Step(); err != nil {
		return err
	}
	if err := sc.Check(scratch); err != nil {
		return err
	}
	// A record's value can hold a valid batch too, but usually no header follows that one.
	return sc.checkSuccessor()
}

// Covers reports whether the last run found all of [from, stop) intact.
func (v *Verifier) Covers(from, stop int64) bool {
	if from >= stop {
		return true
	}
	return len(v.Intact) > 0 && v.Intact[0].Pos == from && v.Intact[0].Limit >= stop
}
