package storage

import (
	"cmp"
	"io"
	"slices"

	"barnabas/internal/protocol/record"
)

// extent is a run of adjacent batches: bytes [pos, limit) and offsets [first, end).
type extent struct{ pos, limit, first, end int64 }

// verifier finds the intact batches of a segment file. A batch's CRC omits its offset
// and leader epoch, so those are checked against the neighboring batches.
type verifier struct {
	file      io.ReaderAt
	size      int64
	base, end int64   // all offsets lie in [base, end)
	epochs    *epochs // nil if the log is not loaded
	stored    *epochs // in that case its checkpoint file, which only disputes batches
	// confirmed are the offsets whose epochs overrule a single batch, or lower ones; see Log.confirmedEpochs.
	confirmed extent
	// rejected are the positions of batches that are known to be wrong.
	rejected []int64
	// each, if set, is called with the header of every intact batch.
	each func(header record.Batch, at extent) error

	intact    []extent
	disputed  []offsetRange // intact batches that contradict the epoch checkpoint or their predecessor
	streak    int           // how many batches in a row contradict the checkpoint
	doubt     bool          // something is wrong that only a run over the whole file can place
	floor     int64         // the offset after the last intact batch
	lastEpoch int32         // of that batch
	// overlap is the lower offset of the last two batches, if neither could be shown to be right.
	overlap int64
}

// candidate is a batch with a valid CRC whose successor has not been read yet.
type candidate struct {
	extent
	header [record.BatchHeaderSize]byte
	epoch  int32
}

const noNeighbor int32 = -2 // in place of a leader epoch

// run verifies the batches that start in [from, stop). Only I/O errors are returned.
func (v *verifier) run(from, stop int64) error {
	window, scratch := scanBuffers.Get().(*[]byte), scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	defer scanBuffers.Put(scratch)
	v.intact, v.floor, v.lastEpoch, v.overlap = nil, v.base, noNeighbor, 0
	sc := scan(v.file, from, v.size, (*window)[:min(scanWindow, stop-from+lookupWindow)])
	var previous, current candidate // a zero limit means none
	for sc.next < v.size {
		pos := sc.next
		_, err := sc.step()
		hop := err == nil && sc.header.Magic() < 2
		if err == nil && pos < stop {
			err = sc.check(*scratch)
		}
		if isIOError(err) {
			return err
		}
		if err == nil && pos == 0 && sc.header.BaseOffset() < v.base && v.continues(&sc, *scratch) {
			v.floor = sc.header.BaseOffset() // the file name is wrong, not the batch
		}
		if h := sc.header; err == nil && h.BaseOffset() >= v.floor && h.BaseOffset() < v.end && h.LastOffset() < v.end {
			current.extent, current.epoch = extent{pos, sc.next, h.BaseOffset(), h.LastOffset() + 1}, h.LeaderEpoch()
			copy(current.header[:], h)
			if previous, err = v.order(&previous, &current); err != nil || pos >= stop {
				return err
			}
			continue
		}
		v.doubt = true
		if err := v.accept(&previous, noNeighbor); err != nil || pos >= stop {
			return err
		}
		previous = candidate{}
		if err != nil && !hop {
			if sc.next, err = v.resync(pos+1, stop, *scratch); err != nil {
				return err
			}
		}
	}
	err := v.accept(&previous, noNeighbor)
	if from == 0 && len(v.intact) > 0 && v.floor <= v.base { // not a wrong name, but another segment's content
		v.intact, v.doubt = nil, true
	}
	return err
}

// continues reports whether the batch after the current one has the next offset.
func (v *verifier) continues(sc *scanner, buf []byte) bool {
	next := scan(v.file, sc.next, v.size, buf[:lookupWindow])
	ok, _ := next.step()
	return ok && next.header.BaseOffset() == sc.header.NextOffset()
}

// order decides on the previous batch and returns the one that is undecided now. If
// the two overlap, the one that starts at the expected offset is right.
func (v *verifier) order(previous, current *candidate) (candidate, error) {
	overlapped := v.overlap
	if v.overlap = 0; current.first < overlapped { // it is below both, so it is no likelier to be right
		return candidate{}, nil
	}
	if current.first >= previous.end {
		return *current, v.accept(previous, current.epoch)
	}
	v.doubt = true
	switch {
	case previous.first == v.floor:
		return candidate{}, v.accept(previous, noNeighbor)
	case current.first == v.floor+previous.end-previous.first:
		return *current, nil
	}
	v.overlap = min(previous.first, current.first)
	return candidate{}, nil
}

func (v *verifier) accept(c *candidate, nextEpoch int32) error {
	if c.limit == 0 {
		return nil
	}
	if slices.Contains(v.rejected, c.pos) || v.wrongEpoch(c, nextEpoch) {
		v.lastEpoch = noNeighbor
		return nil
	}
	if v.disputes(c, nextEpoch) {
		if n := len(v.disputed) - 1; n >= 0 && v.disputed[n].end == v.floor {
			v.disputed[n].end = c.end
		} else {
			v.disputed = append(v.disputed, offsetRange{c.first, c.end})
		}
	}
	if n := len(v.intact); n > 0 && v.intact[n-1].limit == c.pos {
		v.intact[n-1].limit, v.intact[n-1].end = c.limit, c.end
	} else {
		v.intact = append(v.intact, c.extent)
	}
	v.floor, v.lastEpoch = c.end, c.epoch
	if v.each == nil {
		return nil
	}
	header := c.header // a copy, so that candidates stay off the heap
	return v.each(header[:], c.extent)
}

// disputes reports whether the peers must decide on the leader epoch of an intact batch. Of a very
// long run, which a restart of the epochs explains too, only the ends are disputed: the comparison
// follows it from there if a peer differs.
func (v *verifier) disputes(c *candidate, next int32) bool {
	edge := c.epoch != v.lastEpoch || c.epoch != next
	checkpoint := cmp.Or(v.epochs, v.stored)
	if checkpoint == nil || record.Batch(c.header[:]).Magic() < 2 || !edge && v.streak == 0 && !v.doubt && v.stored == nil {
		return false
	}
	want := checkpoint.forOffset(c.end - 1)
	if want >= 0 && c.epoch != want || c.epoch < -1 {
		v.streak++
		return edge || v.streak <= compareBatches
	}
	v.streak = 0
	return edge && c.epoch >= 0 && v.epochs != nil && (want < 0 || c.epoch < v.lastEpoch)
}

// wrongEpoch reports whether a batch's leader epoch is corrupt. Unless the epoch
// checkpoint is confirmed, it needs a neighboring batch on its side, and none on the
// batch's.
func (v *verifier) wrongEpoch(c *candidate, next int32) bool {
	if c.epoch == -1 { // as in the old formats, which Kafka can append after v2 batches
		return false
	}
	if v.epochs == nil {
		return v.lastEpoch >= 0 && v.lastEpoch == next && c.epoch != next
	}
	want := v.epochs.forOffset(c.first)
	if want < 0 || c.epoch == want {
		return false
	}
	v.doubt = true
	agrees := func(epoch int32, offset int64) bool {
		return epoch == noNeighbor || epoch == v.epochs.forOffset(offset)
	}
	// A restart of the epochs leaves runs above the checkpoint's, but none below.
	if c.first >= v.confirmed.first && c.end < v.confirmed.end && (c.epoch < want || agrees(v.lastEpoch, v.floor-1) && agrees(next, c.end)) {
		return true
	}
	if v.lastEpoch != want && next != want || v.lastEpoch == c.epoch || next == c.epoch {
		return false
	}
	// Next to a change of epoch, the checkpoint is as likely to be off by one batch.
	return c.epoch < 0 || c.epoch != v.epochs.forOffset(c.first-1) && c.epoch != v.epochs.forOffset(c.end)
}

// resync returns the position of the next v2 batch in [from, stop), or the file size.
// Another header or at least the next offset must follow it, which rules out a batch inside a
// record's value.
func (v *verifier) resync(from, stop int64, buf []byte) (int64, error) {
	window, scratch := make([]byte, lookupWindow), make([]byte, lookupWindow)
	for from < stop {
		n, err := v.file.ReadAt(buf[:min(int64(len(buf)), v.size-from)], from)
		if isIOError(err) {
			return 0, err
		}
		if n < record.BatchHeaderSize {
			break
		}
		for i := 0; i+record.BatchHeaderSize <= n; i++ {
			if h := record.Batch(buf[i:n]); h.Magic() != 2 || h.BaseOffset() < v.floor || h.BaseOffset() >= v.end {
				continue
			}
			sc := scan(v.file, from+int64(i), v.size, window)
			if _, err = sc.step(); err == nil {
				if err = sc.check(scratch); err == nil {
					err = sc.checkSuccessor()
				}
			}
			if err == nil || isIOError(err) {
				return from + int64(i), err
			}
		}
		from += int64(n - record.BatchHeaderSize + 1)
	}
	return v.size, nil
}

// covers reports whether the last run found all of [from, stop) intact.
func (v *verifier) covers(from, stop int64) bool {
	return from >= stop || len(v.intact) > 0 && v.intact[0].pos == from && v.intact[0].limit >= stop
}

// holes returns what lies between the intact batches of a whole file. If the file is
// short, the offsets after its last batch are a hole too.
func (v *verifier) holes(short bool) (holes []extent) {
	var last extent
	last.end = v.base
	for _, e := range v.intact {
		if e.pos > last.limit {
			holes = append(holes, extent{last.limit, e.pos, last.end, e.first})
		}
		last = e
	}
	if last.limit < v.size || short && last.end < v.end {
		holes = append(holes, extent{last.limit, v.size, last.end, v.end})
	}
	return holes
}
