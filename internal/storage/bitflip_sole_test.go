package storage

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// soleReplica has 11 batches of one record. The transaction at offset 3 is aborted, between two
// that its producer has committed.
func soleReplica(t *testing.T) *testReplica {
	r := newTestReplica(t, "index.interval.bytes", "1")
	produce := func(id int64, sequence int32, key string) {
		o := record.BatchOptions{Transactional: id == 7, Producer: &record.Producer{ID: id, Sequence: sequence}}
		keyed(t, r.l, o, r.c.Now().UnixMilli(), key, "long as a marker")
	}

	produce(7, 0, "a")
	produce(7, 1, "b")
	mark(t, r.l, 7, true)
	produce(7, 2, "X")
	mark(t, r.l, 7, false)
	produce(6, 0, "c")
	produce(6, 1, "d")
	produce(7, 3, "e")
	mark(t, r.l, 7, true)
	produce(5, 0, "f")
	produce(5, 1, "g")
	return r
}

// flipInBatch flips a bit of the first segment's nth batch, counted from the end of the field that ends at fieldEnd.
func (r *testReplica) flipInBatch(n, fieldEnd, bit int) {
	pos := 0
	for batches := record.Split(readFile(r.t, r.fs, segmentFile(0))); n > 0 && batches.Next(); n-- {
		pos += len(batches.Batch())
	}
	r.flip(0, 8*(pos+fieldEnd-1-bit/8)+bit%8)
}

// No peer can restore the batch, so its effect on the producer state survives only through the replay.
//
//race:off tries corruption at many places
func TestABatchWithACorruptOffsetStillCountsOnASoleReplica(t *testing.T) {
	for offset := range 9 {
		for _, bit := range []int{0, 1, 2, 6, 40, 63} {
			t.Run(fmt.Sprintf("offset %d, bit %d", offset, bit), func(t *testing.T) {
				flipOffsetAndAcceptLoss(t, offset, bit)
			})
		}
	}
}

func flipOffsetAndAcceptLoss(t *testing.T, offset, bit int) {
	r := soleReplica(t)
	wantProducers, err := r.l.Producers()
	must(t, err)

	r.flipInBatch(offset, 8, bit)
	mem := r.fs.CrashClone(vfs.KillProcess, nil)
	r = r.reopenedOn(mem, mem)
	r.l.SetHighWatermark(11)
	if got, err := r.l.Producers(); !slices.Equal(got, wantProducers) {
		t.Errorf("producers after the crash = %v (%v), want %v", got, err, wantProducers)
	}

	r.acceptLoss(0, 11, wire.OutcomeUndecided)
	must(t, r.repairFrom())
	view := committedView(t, r.l)
	for key, at := range map[string]int{"a": 0, "b": 1, "X": 3, "c": 5, "d": 6, "e": 7, "f": 9, "g": 10} {
		_, got := view[key]
		if want := key != "X" && at != offset; got != want {
			t.Errorf("record %s is committed: %t, want %t", key, got, want)
		}
	}
}

func TestAnAbortMarkerWhoseOffsetFallsBelowTheSnapshotStillCounts(t *testing.T) {
	r := newTestReplica(t)
	r.produceTxn(1, 0, "aborted")
	r.restart(func() {})
	mark(t, r.l, 1, false)
	r.produceTxn(1, 1, "committed")
	mark(t, r.l, 1, true)

	r.flipInBatch(1, 8, 0)
	mem := r.fs.CrashClone(vfs.KillProcess, nil)
	r = r.reopenedOn(mem, mem)
	r.acceptLoss(0, 4, wire.OutcomeUndecided)
	must(t, r.repairFrom())
	r.wantCommitted("map[committed:2 v]")
}

func TestAnAppendReturnsAfterTheReplayOfANegativeLastOffset(t *testing.T) {
	const lastOffsetDeltaEnd = 27
	r := soleReplica(t)
	r.flipInBatch(5, lastOffsetDeltaEnd, 31)
	must(t, r.l.TruncateTo(10))

	skipping := batch(t, record.BatchOptions{Producer: &record.Producer{ID: 6, Sequence: 9}}, 1, 1, "v")
	if _, err := r.l.Append(AppendRequest{Records: skipping, LogAppendTime: -1}); !errors.Is(err, ErrOutOfOrderSequence) {
		t.Errorf("error of an append that skips sequences = %v, want ErrOutOfOrderSequence", err)
	}
}
