package replica

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// heir is broker 1 with two uncommitted records of epoch 5, and the lineages that it wants saved.
type heir struct {
	*Partition
	t      *testing.T
	queued []*Inheritance
}

func (h *heir) SaveLineage(in *Inheritance) { h.queued = append(h.queued, in) }

func newHeir(t *testing.T) *heir {
	h, m := &heir{t: t}, hosted(t, nil)
	m.o.Lineages = h
	apply(t, m, 7, 1, wire.UUID{}, state(0, 1, 5, 1, 2))
	h.Partition = m.Partition(wire.TopicPartition{Topic: "t"})
	h.put(t, 2)
	return h
}

func (h *heir) led(leader, epoch int32) {
	apply(h.t, h.m, 7, 1, wire.UUID{}, state(0, leader, epoch, 1, 2))
}

// expect has broker 2 fetch at the log end offset first.
func (h *heir) expect(lineages int, hw int64) {
	h.t.Helper()
	end := h.log.EndOffset()
	h.Fetched(&FollowerFetch{Replica: 2, Offset: end, LeaderEpoch: h.View().LeaderEpoch, BrokerEpoch: -1}, end)
	if len(h.queued) != lineages || h.HighWatermark() != hw {
		h.t.Fatalf("%d lineages and high watermark %d, want %d and %d", len(h.queued), h.HighWatermark(), lineages, hw)
	}
}

func TestInheritedRecordsAreCommittedOnceTheLineageIsSaved(t *testing.T) {
	for name, run := range map[string]func(h *heir){
		"an unbroken leadership needs none": func(h *heir) {
			h.led(1, 6)
			h.led(1, 7)
			h.expect(0, 2)
		},
		"committed records need none": func(h *heir) {
			h.expect(0, 2)
			h.led(2, 6)
			h.led(1, 7)
			h.expect(0, 2)
		},
		"another leader in between": func(h *heir) {
			h.led(2, 6)
			h.led(1, 7)
			h.expect(1, 0)
			if got, want := h.queued[0].Lineage, (wire.Lineage{LeaderEpoch: 7, Epochs: []int32{5}, EndOffset: 2}); !reflect.DeepEqual(got, want) {
				h.t.Errorf("lineage %+v, want %+v", got, want)
			}
			if h.queued[0].Saved(); h.HighWatermark() != 2 {
				h.t.Error("the high watermark waits for another fetch")
			}
		},
		"an epoch that the leader never saw": func(h *heir) {
			h.led(1, 7)
			h.expect(1, 0)
		},
		"a new epoch needs its own": func(h *heir) {
			h.led(1, 7)
			h.led(1, 8)
			h.queued[0].Saved()
			h.expect(2, 0)
			h.queued[1].Saved()
			h.expect(2, 2)
		},
		"adopted records need a new one": func(h *heir) {
			h.mayBeStale.Store(true)
			h.led(1, 7)
			h.queued[0].Saved()
			h.expect(1, 2)
			b := record.NewBuilder(record.BatchOptions{BaseOffset: 2, LeaderEpoch: 6})
			b.Append(1, nil, []byte("v"))
			set, err := b.Build()
			if err == nil {
				err = h.appendAdopted(set, 7, nil)
			}
			if err != nil {
				h.t.Fatal(err)
			}
			h.expect(2, 2)
			if h.queued[1].Saved(); h.queued[1].Supersedes(6) || h.HighWatermark() != 3 {
				h.t.Errorf("lineage %+v, high watermark %d", h.queued[1].Lineage, h.HighWatermark())
			}
		},
		"a follower saves none": func(h *heir) {
			h.led(1, 7)
			if h.led(2, 8); h.queued[0].Current() {
				h.t.Error("the lineage is still to be saved")
			}
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(newHeir(t)) }) })
	}
}

func TestNewEpochsDoNotProlongTheWaitForALineage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeir(t)
		h.led(1, 7)
		<-time.After(lineageTimeout - time.Millisecond)
		h.led(1, 8)
		h.expect(2, 0)
		<-time.After(time.Millisecond)
		if synctest.Wait(); h.HighWatermark() != 2 || !h.queued[1].Current() {
			t.Errorf("high watermark %d; still to be saved: %t", h.HighWatermark(), h.queued[1].Current())
		}
	})
}

// Another broker may have led in the epoch between, and have made the followers truncate.
func TestFollowerOffsetsDoNotOutliveASkippedEpoch(t *testing.T) {
	for epoch, want := range map[int32]int64{6: 2, 7: 0} {
		m := hosted(t, nil)
		apply(t, m, 7, 1, wire.UUID{}, state(0, 1, 5, 1, 2, 3))
		p := m.Partition(wire.TopicPartition{Topic: "t"})
		p.put(t, 2)
		p.Fetched(&FollowerFetch{Replica: 2, Offset: 2, LeaderEpoch: 5, BrokerEpoch: -1}, 2)
		next := state(0, 1, epoch, 1, 2, 3)
		next.ISR = []int32{1, 2}
		apply(t, m, 7, 1, wire.UUID{}, next)
		if got := p.HighWatermark(); got != want {
			t.Errorf("the high watermark in epoch %d is %d, want %d", epoch, got, want)
		}
	}
}
