package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// insertion is a batch to insert at a position of the new segment.
type insertion struct {
	pos   int64
	batch record.Batch
}

// lostMarker is a transaction marker that an accepted loss has dropped.
type lostMarker struct {
	producer, offset int64
	kind             uint16
}

// replaceLostMarkers ends the transactions whose markers an accepted loss has dropped
// (invariant 22). Otherwise they would share the outcome of their producer's next one.
// p is the producer state at the start of the segment, and aborted its transaction index.
func (r *rewrite) replaceLostMarkers(p *producerstate.State, aborted []txnindex.Entry) error {
	if r.lost == 0 {
		return nil
	}
	var listed []lostMarker
	for _, t := range aborted {
		if t.Last >= r.hole.First && t.Last < r.hole.End {
			listed = append(listed, lostMarker{t.ProducerID, t.Last, producerstate.Abort})
		}
	}
	err := r.insertMarkers(p, listed)
	for _, lost := range r.skipped {
		var unlisted []lostMarker
		if err == nil {
			unlisted, err = r.unlistedMarkers(p, lost)
		}
		if err == nil {
			err = r.insertMarkers(p, unlisted)
		}
	}
	return err
}

// unlistedMarkers returns markers for the transactions that ended in a lost range and are
// not in the transaction index. They were committed, unless the index may have been lost
// too, as it is with a missing segment: then the operator decides, unless a peer that
// knows drops the range first and supplies its markers.
//
// No peer has the range, and the repair goes on without it. Without a new marker, such a transaction would
// share the outcome of its producer's next one.
func (r *rewrite) unlistedMarkers(start *producerstate.State, lost wire.Loss) (markers []lostMarker, err error) {
	// The replay works on a copy, because the caller still needs the state at the start of the segment.
	p, err := producerstate.Decode(start.Encode())
	if err != nil {
		return nil, err
	}

	// A transaction that is open after the range may have lost its marker there. It has not if the producer's next
	// batch is a marker. A data batch proves nothing, because it may begin the producer's next transaction.
	var open map[int64]int64 // after the range
	taken, continued := map[int64]bool{}, map[int64]bool{}
	v := segment.Verifier{File: r.file, Size: r.size, Base: r.group[0].Base, End: r.end, Each: func(h record.Batch, at segment.Extent) error {
		if at.First < lost.End {
			if at.First >= lost.First {
				taken[at.First] = true
			}
			_, err := r.apply(p, h, at)
			return err
		}

		if open == nil {
			open = p.OpenTransactions()
		}
		if id := h.ProducerID(); h.Control() && !continued[id] {
			delete(open, id) // this is its marker
		} else if h.HasProducerID() {
			continued[id] = true
		}
		return nil
	}}
	if err := v.Run(0, r.size); err != nil {
		return nil, err
	}
	if open == nil {
		open = p.OpenTransactions()
	}

	// A transaction that is known to have ended later must not be ended early by a marker in the range.
	if err := r.dropOutlasting(open); err != nil {
		return nil, err
	}

	// An unlisted transaction was committed only if the index has survived. A guess could expose aborted records.
	kind := uint16(producerstate.Commit)
	if len(open) > 0 && (r.hole.Pos == r.hole.Limit || r.group[0].Txns.WasLost()) {
		switch lost.Outcome {
		case wire.OutcomeUndecided:
			return nil, outcomeLost(open)
		case wire.OutcomeAbort:
			kind = producerstate.Abort
		}
	}

	// The markers take the last free offsets of the range. They go by producer id, so that every replica picks
	// the same offsets.
	offset := lost.End - 1
	for _, id := range slices.Sorted(maps.Keys(open)) {
		for taken[offset] {
			offset--
		}
		if offset >= lost.First {
			markers, taken[offset] = slices.Insert(markers, 0, lostMarker{id, offset, kind}), true
		}
	}
	return markers, nil
}

// outcomeLost names the first few transactions, by producer id and first offset.
func outcomeLost(open map[int64]int64) error {
	var names []string
	for _, id := range slices.Sorted(maps.Keys(open))[:min(len(open), 10)] {
		names = append(names, fmt.Sprintf("producer %d from offset %d", id, open[id]))
	}
	return fmt.Errorf("%w (%d in all: %s)", ErrOutcomeLost, len(open), strings.Join(names, ", "))
}

// dropOutlasting removes from open the transactions that are known to have ended later:
// an index lists them, or they are open at the end of the segment or of the log.
func (r *rewrite) dropOutlasting(open map[int64]int64) error {
	l := r.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs, at, err := r.current()
	if err != nil || len(open) == 0 {
		return err
	}

	l.mu.Lock()
	later := []map[int64]int64{l.mu.producers.OpenTransactions()}
	l.mu.Unlock()
	switch p, err := l.snapshots().Read(r.end); {
	case err == nil:
		later = append(later, p.OpenTransactions())
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, producerstate.ErrSnapshot):
		return err
	}

	for _, s := range segs[at:] {
		if err := l.loadTxnsHeld(segs, s); err != nil {
			return err
		}
		for _, t := range s.Txns.With(nil) {
			if first, ok := open[t.ProducerID]; ok && t.First <= first && first < t.Last {
				delete(open, t.ProducerID)
			}
		}
	}

	maps.DeleteFunc(open, func(id, first int64) bool {
		return slices.ContainsFunc(later, func(then map[int64]int64) bool { was, ok := then[id]; return ok && was == first })
	})
	return nil
}

// insertMarkers adds markers, sorted by offset, unless the new segment has their offsets.
func (r *rewrite) insertMarkers(p *producerstate.State, pending []lostMarker) error {
	if len(pending) == 0 {
		return nil
	}

	producerEpochs := map[int64]int16{}
	for _, info := range p.Describe() {
		producerEpochs[info.ID] = info.Epoch
	}

	var markers []insertion
	pos, timestamp := int64(0), int64(record.NoTimestamp) // of the preceding batch's end
	// advance passes the entries below end. Those below first have no batch.
	advance := func(first, end int64) error {
		for ; len(pending) > 0 && pending[0].offset < end; pending = pending[1:] {
			if t := pending[0]; t.offset < first {
				b, err := t.build(producerEpochs[t.producer], r.log.epochs.ForOffset(t.offset), timestamp)
				if err != nil {
					return err
				}
				markers = append(markers, insertion{pos, b})
			}
		}
		return nil
	}

	v := segment.Verifier{File: r.file, Size: r.size, Base: r.group[0].Base, End: r.end, Each: func(h record.Batch, at segment.Extent) error {
		err := advance(at.First, at.End)
		pos, timestamp = at.Limit, h.MaxTimestamp()
		if h.HasProducerID() {
			producerEpochs[h.ProducerID()] = h.ProducerEpoch()
		}
		return err
	}}
	if err := v.Run(0, r.size); err != nil {
		return err
	}
	if err := advance(r.end, r.end); err != nil {
		return err
	}
	return r.insert(markers)
}

// build returns the marker's batch. Its coordinator epoch is 0, which fences no coordinator.
func (t lostMarker) build(producerEpoch int16, leaderEpoch int32, timestamp int64) (record.Batch, error) {
	b := record.NewBuilder(record.BatchOptions{
		BaseOffset: t.offset, LeaderEpoch: leaderEpoch, Transactional: true, Control: true,
		Producer: &record.Producer{ID: t.producer, Epoch: producerEpoch, Sequence: record.NoSequence},
	})
	b.Append(timestamp, binary.BigEndian.AppendUint16([]byte{0, 0}, t.kind), make([]byte, 6))
	return b.Build()
}

// insert adds batches, sorted by position, to the new segment. It grows the file and
// then moves its bytes, starting from the end.
func (r *rewrite) insert(all []insertion) error {
	end := r.size
	for _, in := range all {
		if _, err := r.Write(in.batch); err != nil {
			return err
		}
	}
	buf := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(buf)
	shift := r.size - end
	for _, in := range slices.Backward(all) {
		for end > in.pos {
			b := (*buf)[:min(int64(len(*buf)), end-in.pos)]
			end -= int64(len(b))
			if _, err := r.file.ReadAt(b, end); err != nil {
				return err
			}
			if _, err := r.file.WriteAt(b, end+shift); err != nil {
				return err
			}
		}
		shift -= int64(len(in.batch))
		if _, err := r.file.WriteAt(in.batch, end+shift); err != nil {
			return err
		}
	}
	return nil
}
