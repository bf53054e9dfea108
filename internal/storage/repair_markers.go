package storage

import (
	"encoding/binary"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/txnindex"
)

// insertion is a batch to insert at a position of the new segment.
type insertion struct {
	pos   int64
	batch record.Batch
}

// replaceLostMarkers writes an abort marker for each entry of aborted whose marker an
// accepted loss has dropped (invariant 22). Without it, consumers would also discard the
// producer's next transaction. p is the producer state at the start of the segment.
func (r *rewrite) replaceLostMarkers(p *producerstate.State, aborted []txnindex.Entry) error {
	if r.lost == 0 {
		return nil
	}
	pending := slices.DeleteFunc(slices.Clone(aborted), func(t txnindex.Entry) bool { return t.Last < r.hole.first || t.Last >= r.hole.end })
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
		for ; len(pending) > 0 && pending[0].Last < end; pending = pending[1:] {
			if t := pending[0]; t.Last < first {
				b, err := abortMarker(t, producerEpochs[t.ProducerID], r.log.epochs.forOffset(t.Last), timestamp)
				if err != nil {
					return err
				}
				markers = append(markers, insertion{pos, b})
			}
		}
		return nil
	}
	v := verifier{file: r.file, size: r.size, base: r.group[0].base, end: r.end, epochs: &r.log.epochs, each: func(h record.Batch, at extent) error {
		err := advance(at.first, at.end)
		pos, timestamp = at.limit, h.MaxTimestamp()
		if h.HasProducerID() {
			producerEpochs[h.ProducerID()] = h.ProducerEpoch()
		}
		return err
	}}
	if err := v.run(0, r.size); err != nil {
		return err
	}
	if err := advance(r.end, r.end); err != nil {
		return err
	}
	return r.insert(markers)
}

// abortMarker builds the marker of an aborted transaction. Its coordinator epoch is 0,
// which fences no coordinator.
func abortMarker(t txnindex.Entry, producerEpoch int16, leaderEpoch int32, timestamp int64) (record.Batch, error) {
	b := record.NewBuilder(record.BatchOptions{
		BaseOffset: t.Last, LeaderEpoch: leaderEpoch, Transactional: true, Control: true,
		Producer: &record.Producer{ID: t.ProducerID, Epoch: producerEpoch, Sequence: record.NoSequence},
	})
	b.Append(timestamp, binary.BigEndian.AppendUint16([]byte{0, 0}, producerstate.Abort), make([]byte, 6))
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
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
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
