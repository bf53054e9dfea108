package mirror

import (
	"testing"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/producerstate"
)

func TestFinalMarkersAreAppendedOnce(t *testing.T) {
	producers := producerstate.New()
	builder := record.NewBuilder(record.BatchOptions{Producer: &record.Producer{Epoch: 3}, Transactional: true})
	builder.Append(1, nil, []byte("a"))
	first, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	producers.Apply(first, producerstate.Marker{})
	for _, b := range finalMarkers(producers.Describe(), true, time.Now()) {
		m, err := producerstate.ReadMarker(b)
		if err != nil || m.Kind != producerstate.Abort || producers.Check(b, m, false, 0) != nil {
			t.Fatalf("marker = %+v, %v; want an abort that the producer state accepts", m, err)
		}
		producers.Apply(b, m)
	}
	_, open := producers.FirstOpen()
	_, duplicate := producers.Duplicate(first)
	if again := finalMarkers(producers.Describe(), true, time.Now()); open || duplicate || len(again) > 0 {
		t.Errorf("open %t, duplicate %t, %d more markers", open, duplicate, len(again))
	}
}

func TestAWriteOrCommitRestartsTheQuietPeriod(t *testing.T) {
	at := func(second, end, offset int64) sample {
		return sample{since: time.Unix(second, 0), ends: map[wire.TopicPartition]int64{{}: end},
			offsets: map[plan.GroupPartition]int64{{}: offset}}
	}
	for _, c := range []struct{ end, offset, since int64 }{{5, 3, 1}, {6, 3, 2}, {5, 4, 2}, {5, 2, 2}} {
		if got := at(1, 5, 3).after(at(2, c.end, c.offset)); got.since.Unix() != c.since {
			t.Errorf("%+v: quiet since second %d, want %d", c, got.since.Unix(), c.since)
		}
	}
}
