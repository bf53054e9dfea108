package backup

import (
	"fmt"
	"testing"

	"barnabas/internal/bucket"
	"barnabas/internal/protocol/record"
	"barnabas/internal/zk/znode"
)

func describeBatches(t *testing.T, set []byte) (text string) {
	for batches := record.Split(set); batches.Next(); {
		b := batches.Batch()
		must(t, b.Check())
		text += fmt.Sprintf("[%d-%d producer %d]", b.BaseOffset(), b.LastOffset(), b.ProducerID())
	}
	return text + "."
}

func TestGapAbortsOpenTransactionsAndFillsTheRest(t *testing.T) {
	open := []znode.OpenTransaction{{ProducerID: 7}, {ProducerID: 8}}
	gap := znode.Gap{First: 10, End: 20, Aborted: open}
	expectText(t, describeBatches(t, gapBatches(gap, 10)), "[10-10 producer 7][11-11 producer 8][12-19 producer -1].")
	if got := describeBatches(t, gapBatches(gap, 19)); got != "[12-19 producer -1]." {
		t.Errorf(`gap batches from offset 19 = %q, want "[12-19 producer -1]."`, got)
	}
	gap.End = 11
	expectText(t, describeBatches(t, gapBatches(gap, 10)), "[10-10 producer 7].")
}

func TestGapGrowsOnlyToFitItsMarkers(t *testing.T) {
	a := newStore(t).add("b", cutSnapshot(1))
	var data []byte
	for offset := int64(1); offset < 7; offset += 2 {
		b := record.NewBuilder(record.BatchOptions{BaseOffset: offset})
		b.Append(0, nil, nil)
		b.Append(0, nil, nil)
		batch, err := b.Build()
		must(t, err)
		data = append(data, batch...)
	}
	k := chunk{"t", 0, "run", 1, 7, 1, checksum(data), false} // offset 0 is missing
	_, err := bucket.Write(t.Context(), a.store, k.key(), data, bucket.Condition{})
	must(t, err)
	l := &layout{archive: a, end: 7, extents: []extent{{stored{chunk: k}, 1, 7}}}
	for open, want := range map[int]int64{0: 1, 1: 1, 2: 3, 3: 3, 4: 5, 9: 7} {
		gap, err := l.planGap(t.Context(), 0, make([]znode.OpenTransaction, open))
		if err != nil || gap.End != want {
			t.Errorf("with %d open transactions it ends at %d, want %d: %v", open, gap.End, want, err)
		}
	}
}
