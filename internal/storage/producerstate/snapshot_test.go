package producerstate

import (
	"errors"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSnapshotCodec(t *testing.T) {
	p := New()
	if b := p.Encode(); len(b) != 10 {
		t.Fatalf("size of an empty snapshot = %d, want 10", len(b))
	}
	p.put(7, &producer{epoch: 2, n: 1, partial: true, coordinatorEpoch: 5, lastTimestamp: 99, txnFirst: 4, batches: [5]Batch{{10, 20, 3, 99}}})
	good := p.Encode()
	got, err := Decode(good)
	must(t, err)
	if e := got.byID[7]; e == nil || *e != *p.byID[7] || len(got.ongoing) != 1 {
		t.Fatalf("decoded producer = %+v with %d open transactions, want %+v with 1", e, len(got.ongoing), p.byID[7])
	}
	for cut := range good {
		if _, err := Decode(good[:cut]); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("snapshot truncated to %d bytes: error = %v, want ErrSnapshot", cut, err)
		}
	}
	for i := range good {
		bad := append([]byte(nil), good...)
		bad[i] ^= 1
		if _, err := Decode(bad); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("snapshot with a bit of byte %d flipped: error = %v, want ErrSnapshot", i, err)
		}
	}
}
