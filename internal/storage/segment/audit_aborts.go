package segment

import (
	"cmp"
	"io"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/txnindex"
)

// AbortAudit collects aborted transactions from a log's batches. It reads the segment for
// the verifier, and so finds most markers in the bytes that were read last.
type AbortAudit struct {
	file   io.ReaderAt
	last   []byte // the caller's buffer
	lastAt int64

	open      map[int64]int64 // first offsets, by producer id
	committed map[int64]int64 // the offset after the last commit marker, by producer id
	next      int64           // the offset after the last batch

	// Of the current segment:
	spanned int64 // offsets in batches
	aborts  []abortMarker
}

// abortMarker is what the batches show of an aborted transaction. It began within [floor, first].
type abortMarker struct {
	producerID, offset int64
	floor, first       int64 // first is -1 if no record was seen
}

// Begin starts the audit of a segment, and returns the reader through which the verifier should read
// file. The open transactions of the previous segment stay open if the offsets continue without a gap.
func (a *AbortAudit) Begin(file io.ReaderAt) io.ReaderAt {
	a.file, a.last, a.aborts, a.spanned = file, nil, nil, 0
	return a
}

func (a *AbortAudit) ReadAt(p []byte, off int64) (int, error) {
	n, err := a.file.ReadAt(p, off)
	a.last, a.lastAt = p[:n], off
	return n, err
}

// Add takes the header of the next batch. It follows the open transactions, and notes each abort marker with
// the range in which its transaction began. It returns only I/O errors.
//
// Confirms later compares these notes with the segment's transaction index, so that the scrubber can rebuild an
// index that would expose aborted records or hide committed ones.
func (a *AbortAudit) Add(h record.Batch, at Extent) error {
	// A marker may have been in a gap, so no transaction is known to stay open across one.
	if at.First != a.next || a.open == nil {
		a.open = map[int64]int64{}
	}
	a.spanned += at.End - at.First
	if a.next = at.End; !h.Transactional() {
		return nil
	}

	id := h.ProducerID()
	first, open := a.open[id]
	if !open && !h.Control() && h.Count() > 0 {
		a.open[id] = at.First
	}
	if !h.Control() {
		return nil
	}

	if !open {
		first = -1
	}
	delete(a.open, id)

	// The header does not show whether a marker commits or aborts, so the whole batch is needed.
	var b []byte
	if at.Pos >= a.lastAt && at.Limit <= a.lastAt+int64(len(a.last)) {
		b = a.last[at.Pos-a.lastAt : at.Limit-a.lastAt]
	} else {
		b = make([]byte, at.Limit-at.Pos)
		if _, err := a.file.ReadAt(b, at.Pos); IsIOError(err) {
			return err
		}
	}
	if record.Batch(b).Check() != nil { // the file has changed
		return nil
	}

	switch m, err := producerstate.ReadMarker(b); {
	case err != nil:
		// Compaction has emptied the marker, so its outcome is unknown. Its offset counts as a gap, for which
		// Confirms tolerates an entry.
		a.spanned--
	case m.Kind == producerstate.Abort:
		a.aborts = append(a.aborts, abortMarker{id, at.First, a.committed[id], first})
	case open:
		// An entry for the producer's next abort that began before this commit would hide committed records.
		if a.committed == nil {
			a.committed = map[int64]int64{}
		}
		a.committed[id] = at.End
	}
	return nil
}

// Confirms reports whether an index hides the records of a segment's aborts and no others, as far
// as the batches show. Entries for later appends do not count.
func (a *AbortAudit) Confirms(index []txnindex.Entry, f ScrubTarget) bool {
	oldestOpen, later := f.End, f.End // first offsets of transactions that end after an entry
	for _, first := range a.open {
		oldestOpen = min(oldestOpen, first)
	}
	aborts := a.aborts
	for _, t := range slices.Backward(index) {
		if t.Last >= f.End {
			continue
		}
		n, found := slices.BinarySearchFunc(aborts, t.Last, func(m abortMarker, last int64) int { return cmp.Compare(m.offset, last) })
		if found {
			if m := aborts[n]; t.ProducerID != m.producerID || t.First < m.floor || m.first >= 0 && t.First > m.first {
				return false
			}
		} else if a.spanned == f.End-f.Base { // otherwise the marker may have been in a gap
			return false
		}
		if slices.ContainsFunc(aborts[n:], func(m abortMarker) bool { return m.offset > t.Last && m.first >= 0 }) {
			return false
		}
		if t.LastStable > later || oldestOpen < t.Last && t.LastStable > oldestOpen { // a search would stop too early
			return false
		}
		aborts, later = aborts[:n], min(later, t.First)
	}
	return !slices.ContainsFunc(aborts, func(m abortMarker) bool { return m.first >= 0 })
}
