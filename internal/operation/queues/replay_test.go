package queues

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func numberedLetters(n int64) (all []*letter) {
	for offset := range n {
		all = append(all, &letter{offset: offset})
	}
	return all
}

func TestARejectedBatchIsSentInHalves(t *testing.T) {
	const invalid, fitting = 700, 300
	all := numberedLetters(1000)
	stored := map[int64]int{}
	requests := 0
	err := sendOrSplit(all, func(batch []*letter) []error {
		requests++
		switch {
		case len(batch) > fitting:
			return slices.Repeat([]error{kerr.MessageTooLarge}, len(batch))
		case slices.Contains(batch, all[invalid]):
			return slices.Repeat([]error{kerr.InvalidRecord}, len(batch))
		}
		for _, l := range batch {
			stored[l.offset]++
		}
		return make([]error, len(batch))
	})
	if err != nil {
		t.Fatal(err)
	}

	if requests > 25 {
		t.Errorf("requests = %d, want at most 25", requests)
	}
	if all[invalid].defect == "" {
		t.Error("the invalid letter has no defect")
	}
	for _, l := range slices.Delete(all, invalid, invalid+1) {
		if stored[l.offset] != 1 || !l.sent {
			t.Fatalf("letter %d: copies = %d, sent = %t; want 1, true", l.offset, stored[l.offset], l.sent)
		}
	}
}

func TestAFailedWriteEndsTheSplitting(t *testing.T) {
	all := numberedLetters(3)
	err := sendOrSplit(all, func([]*letter) []error { return []error{nil, kerr.MessageTooLarge, kerr.NotEnoughReplicas} })
	if !errors.Is(err, kerr.NotEnoughReplicas) {
		t.Errorf("error = %v, want %v", err, kerr.NotEnoughReplicas)
	}
	for i, l := range all {
		if l.sent != (i == 0) || l.defect != "" {
			t.Errorf("letter %d: sent = %t, defect = %q; want %t and none", i, l.sent, l.defect, i == 0)
		}
	}
}
