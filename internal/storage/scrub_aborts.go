package storage

import (
	"cmp"
	"io"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/txnindex"
)

// A transaction index that Kafka wrote, or whose checksum was lost, gets a checksum of whatever
// it holds. So the scrubber also checks that it lists the aborts that it reads in the log.

// abortAudit collects aborted transactions from a log's batches. It reads the segment for
// the verifier, and so finds most markers in the bytes that were read last.
type abortAudit struct {
	file   io.ReaderAt
	last   []byte // the caller's buffer
	lastAt int64

	open   map[int64]int64 // first offsets, by producer id
	next   int64           // the offset after the last batch
	aborts []txnindex.Entry
}

// begin starts on a segment. Transactions stay open if its offsets continue.
func (a *abortAudit) begin(file io.ReaderAt) io.ReaderAt {
	a.file, a.last, a.aborts = file, nil, nil
	return a
}

func (a *abortAudit) ReadAt(p []byte, off int64) (int, error) {
	n, err := a.file.ReadAt(p, off)
	a.last, a.lastAt = p[:n], off
	return n, err
}

func (a *abortAudit) add(h record.Batch, at extent) error {
	if at.first != a.next || a.open == nil { // a marker may have been in the gap
		a.open = map[int64]int64{}
	}
	if a.next = at.end; !h.Transactional() {
		return nil
	}
	id := h.ProducerID()
	first, open := a.open[id]
	if !open && !h.Control() && h.Count() > 0 {
		a.open[id] = at.first
	}
	if !open || !h.Control() {
		return nil
	}
	delete(a.open, id)
	var b []byte
	if at.pos >= a.lastAt && at.limit <= a.lastAt+int64(len(a.last)) {
		b = a.last[at.pos-a.lastAt : at.limit-a.lastAt]
	} else {
		b = make([]byte, at.limit-at.pos)
		if _, err := a.file.ReadAt(b, at.pos); isIOError(err) {
			return err
		}
	}
	if record.Batch(b).Check() != nil { // the file has changed
		return nil
	}
	if m, err := producerstate.ReadMarker(b); err == nil && m.Kind == producerstate.Abort {
		a.aborts = append(a.aborts, txnindex.Entry{ProducerID: id, First: first, Last: at.first})
	}
	return nil
}

// listedIn reports whether an index hides all records of the segment's aborts.
func (a *abortAudit) listedIn(index []txnindex.Entry) bool {
	return !slices.ContainsFunc(a.aborts, func(t txnindex.Entry) bool {
		i, ok := slices.BinarySearchFunc(index, t.Last, func(e txnindex.Entry, last int64) int { return cmp.Compare(e.Last, last) })
		return !ok || index[i].ProducerID != t.ProducerID || index[i].First > t.First
	})
}

// checkAborts rebuilds the transaction index of an inactive segment if it lacks an abort that
// the audit found. It loads the log only then.
func (l *Log) checkAborts(base int64, a *abortAudit) error {
	if len(a.aborts) == 0 {
		return nil
	}
	data, err := l.readIfPresent(offsetName(base, txnIndexSuffix), txnindex.MaxSize)
	if index, _ := txnindex.Parse(data); err != nil || a.listedIn(index) { // a malformed one lists nothing
		return err
	}
	if err := l.ready(); err != nil {
		return err
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs := *l.segments.Load()
	i := floorSegment(segs, base)
	if l.readyLoaded() != nil || i < 0 || i+1 == len(segs) || segs[i].base != base || l.Damaged() || l.dir().exhausted.Load() {
		return nil
	}
	s := segs[i]
	if err := l.loadTxnsHeld(segs, s); err != nil || a.listedIn(s.txns.with(nil)) {
		return err
	}
	p, _, err := l.producersAt(segs, base)
	if err != nil {
		return err
	}
	var all []txnindex.Entry
	err = l.replay(p, segs[i:i+1], base, func(_ *segment, t txnindex.Entry) { all = append(all, t) })
	if err != nil || !a.listedIn(all) { // the segment was replaced since the audit
		return err
	}
	l.dir().log.Warn("transaction index lacks an aborted transaction; rebuilding it from the log", "file", s.txns.path())
	s.txns.replace(all)
	if err := l.flushTxns(segs[i : i+1]); err != nil {
		l.dir().fail(err)
		return err
	}
	return l.saveTxnSums()
}
