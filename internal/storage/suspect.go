package storage

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"barnabas/internal/sys/vfs"
)

// No later batch vouches for the header of a log's last one. That batch is suspect if, when the
// log loads, it begins an epoch that the checkpoint lacks or starts earlier, has a lower epoch than
// the checkpoint or its predecessor, or follows a gap without a digest. A corrupt header looks just
// like a crash before those files were saved. They are then rewritten from the batch, so the
// suspicion is made durable first.
//
// A leader withholds a suspect batch while it compares it with the followers' whole logs. A
// follower that has the same batch after the same records is right: it has a second copy of the
// header, and nothing is lost if a producer's retry explains the difference.
const suspectLine = "suspect: %d %d\n" // first offset, end offset

// maxSuspectRounds bounds how often one attempt compares the batches again after changing some.
const maxSuspectRounds = 8

// suspectLast makes the last batch suspect, if it is, while the log loads. saved are the entries
// that the epoch checkpoint had.
func (l *Log) suspectLast(segs []*segment, saved []epochStart, end int64) {
	if l.doubts.empty() || end <= l.start.Load() {
		return
	}
	var listed epochs
	listed.mu.entries = saved
	h := epochAt(segs, end-1)
	l.doubts.mu.Lock()
	tail := l.doubts.tail
	l.doubts.mu.Unlock()
	afterGap := tail.end == end
	previous, want := epochAt(segs, h.base-1), listed.forOffset(h.last)
	begins := previous.base >= h.base || previous.epoch != h.epoch
	// A checkpoint that has the epoch, but for earlier batches too, is corrupt and confirms nothing.
	early := begins && previous.base < h.base && previous.epoch >= 0 && listed.forOffset(previous.last) == h.epoch
	if h.epoch >= 0 && (afterGap || early || h.epoch < max(want, previous.epoch) || h.epoch > want && (begins || want >= 0)) {
		r := offsetRange{h.base, h.last + 1}
		if afterGap { // with the gap, into which the batch before it may move too
			r = r.hull(tail)
		}
		if earlier := l.doubts.suspect.Load(); earlier != nil && earlier.end == end {
			r = r.hull(*earlier)
		}
		l.doubt(r)
		l.doubts.suspect.Store(&r)
	}
}

// SuspectLastBatch is for a caller that finds the log's latest epoch implausible, although the
// checkpoint agrees with it.
func (l *Log) SuspectLastBatch() error {
	return l.exclusive(func() error {
		h := epochAt(*l.segments.Load(), l.tail.end.Load()-1)
		if h.epoch < 0 {
			return nil
		}
		r := offsetRange{h.base, h.last + 1}
		if earlier := l.doubts.suspect.Load(); earlier != nil {
			r = r.hull(*earlier)
		}
		l.doubt(r)
		l.doubts.suspect.Store(&r)
		return l.saveTxnSums()
	})
}

// saveSuspect makes a suspicion durable while the log loads. The checksums stay as they were
// loaded: a corrupt epoch checkpoint has not been rewritten yet.
func (l *Log) saveSuspect() error {
	if !l.HasSuspect() || l.copying {
		return nil
	}
	text, _ := vfs.VerifyChecksum(l.txnSums) // nothing, if it is corrupt
	sums, _, _ := bytes.Cut(text, []byte("doubt:"))
	sums, _, _ = bytes.Cut(sums, []byte("suspect:"))
	sums, _, _ = bytes.Cut(sums, []byte("corrected:"))
	sums, _, _ = bytes.Cut(sums, []byte("damaged:"))
	return l.writeTxnSums(bytes.Clone(sums))
}

func (l *Log) appendSuspect(data []byte) []byte {
	if r := l.doubts.suspect.Load(); r != nil {
		data = fmt.Appendf(data, suspectLine, r.first, r.end)
	}
	return data
}

func (l *Log) loadSuspect(text io.Reader) {
	var r offsetRange
	if _, err := fmt.Fscanf(text, suspectLine, &r.first, &r.end); err == nil {
		l.doubts.suspect.Store(&r)
	}
}

// HasSuspect reports whether a batch is suspect. It does not load the log.
func (l *Log) HasSuspect() bool { return l.doubts.suspect.Load() != nil }

// AwaitSuspect notes that a follower waits for the comparison of the suspect batch.
func (l *Log) AwaitSuspect() {
	if r := l.doubts.suspect.Load(); r != nil {
		l.await(r.first)
	}
}

// clearSuspect ends the suspicion if the batch is no longer in doubt.
func (l *Log) clearSuspect() {
	r := l.doubts.suspect.Load()
	if r != nil && !slices.ContainsFunc(l.doubts.all(), func(d offsetRange) bool { return d.first < r.end && r.first < d.end }) {
		l.doubts.suspect.Store(nil)
	}
}

// KeepDoubtfulTail makes the last batch count toward LogEnd again. A leader calls it, because the
// batch may be the only copy. It stays suspect.
func (l *Log) KeepDoubtfulTail() { l.doubts.setTail(offsetRange{}, false) }

// CompareSuspect compares a leader's suspect batch with all other replicas, which must serve their
// uncommitted batches too. change runs a change to the log's epochs or end offset, with no append
// meanwhile, or fails if the replica no longer leads.
func (c *Comparer) CompareSuspect(l *Log, peers []Peer, leaderEpoch int32, change func(func() error) error) {
	run := comparison{Comparer: c, log: l, peers: peers, leaderEpoch: leaderEpoch, change: change}
	for range maxSuspectRounds {
		r, changes := l.doubts.suspect.Load(), l.changes.Load()
		if r == nil || len(peers) == 0 {
			return
		}
		if kept := (offsetRange{max(r.first, l.start.Load()), min(r.end, l.EndOffset())}); kept.empty() {
			l.doubts.set(*r, false)
		} else {
			l.doubts.set(offsetRange{kept.end, r.end}, false) // a repair has lowered the log end
			run.step(kept)
		}
		if l.clearSuspect(); l.changes.Load() == changes {
			return
		}
	}
}

// likelier reports whether a peer's epoch is more likely right than that of a suspect batch. Most
// bits of an epoch are zero, so corruption tends to raise it. The previous batch counts even if a
// lowered epoch has made it Damage.
func (l *Log) likelier(b peerBatch, own ownBatch) bool {
	return b.epoch <= max(own.epoch, epochAt(*l.segments.Load(), own.first-1).epoch)
}

// lowest reports whether no other peer contradicts a batch with a lower epoch that can follow the
// epoch before. A peer's batch may be corrupt too.
func (b peerBatch) lowest(own ownBatch, votes []peerBatch, before int32) bool {
	return !slices.ContainsFunc(votes, func(v peerBatch) bool { return v.differs(own) && max(before, 0) <= v.epoch && v.epoch < b.epoch })
}

// changing runs a change to the log's epochs or end offset.
func (c *comparison) changing(change func() error) error {
	if c.change == nil {
		return change()
	}
	return c.change(change)
}

// endsWithSuspect reports whether only suspect batches follow a batch.
func (l *Log) endsWithSuspect(b ownBatch) bool {
	r, end := l.doubts.suspect.Load(), l.tail.end.Load()
	return b.end == end || r != nil && r.first < b.end && r.end == end
}
