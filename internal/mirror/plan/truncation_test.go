package plan

import (
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
)

func TestTheSearchFindsEveryPointOfDivergence(t *testing.T) {
	const batch, low, high = 3, 30, 3000
	for diverged := int64(0); diverged <= high; diverged += batch {
		probes := 0
		got, err := LastCommon(low, high, func(offset int64) (int64, error) {
			if probes++; offset >= diverged {
				return 0, nil
			}
			return offset - offset%batch + batch, nil
		})
		want := diverged
		if diverged <= low {
			want = 0
		}
		if got != want || err != nil || probes > 24 {
			t.Fatalf("diverged at %d: got %d, %v after %d probes", diverged, got, err, probes)
		}
	}
}

func batchOf(t *testing.T, o record.BatchOptions, last int64, values string) record.Batch {
	b := record.NewBuilder(o)
	for value := range strings.FieldsSeq(values) {
		b.Append(1, nil, []byte(value))
	}
	b.KeepLastOffset(last)
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func TestCompactionIsNotDivergence(t *testing.T) {
	type options = record.BatchOptions
	local := batchOf(t, options{}, 1, "a b")
	for name, c := range map[string]struct {
		source record.Batch
		want   Verdict
	}{
		"another epoch":    {batchOf(t, options{LeaderEpoch: 7}, 1, "a b"), Identical},
		"other records":    {batchOf(t, options{}, 1, "a c"), Different},
		"other bounds":     {batchOf(t, options{BaseOffset: 1}, 2, "b c"), Different},
		"another producer": {batchOf(t, options{Producer: &record.Producer{ID: 1}}, 1, "a"), Different},
		"a record removed": {batchOf(t, options{}, 1, "a"), Undecided},
		"a delete horizon": {batchOf(t, options{DeleteHorizon: 9}, 1, "a b"), Undecided},
		"a gap":            {batchOf(t, options{BaseOffset: 2}, 2, "c"), Undecided},
		"expired":          {nil, Undecided},
	} {
		if got := CompareBatches(local, c.source); got != c.want {
			t.Errorf("%s: CompareBatches = %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyAProducersSequenceIsCompared(t *testing.T) {
	for id, want := range map[int64]Verdict{-1: Undecided, 1: Different} {
		sent := batchOf(t, record.BatchOptions{Producer: &record.Producer{ID: id}}, 1, "a b")
		compacted := batchOf(t, record.BatchOptions{Producer: &record.Producer{ID: id, Sequence: -1}}, 1, "a")
		if CompareBatches(sent, compacted) != want || CompareBatches(compacted, sent) != want {
			t.Errorf("producer %d: want %d", id, want)
		}
	}
}
