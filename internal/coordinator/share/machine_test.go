package share

import (
	"reflect"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
)

var key = delivery.Key{Group: "g", Topic: wire.UUID{1}}

// world runs a machine as the runtime does.
type world struct {
	t   *testing.T
	m   *Machine
	log []coordinator.Entry
}

func (w *world) step(f func(*coordinator.Effects)) any {
	var out coordinator.Effects
	f(&out)
	for _, r := range out.Records {
		w.log = append(w.log, coordinator.Entry{Position: int64(len(w.log)), Record: r})
		if err := w.m.Replay(w.log[len(w.log)-1]); err != nil {
			w.t.Fatal(err)
		}
	}
	if len(out.Replies) == 0 {
		return nil
	}
	return out.Replies[0].Response
}

func (w *world) do(kind Kind, s delivery.Stored) Result {
	return w.apply(&Op{Kind: kind, Key: key, Stored: s})
}

func (w *world) apply(op *Op) Result {
	return w.step(func(out *coordinator.Effects) { w.m.Apply(op, nil, time.Time{}, out) }).(Result)
}

func loaded(t *testing.T) *world {
	w := &world{t: t, m: New(time.Minute)}
	w.do(Initialize, delivery.Stored{StateEpoch: 1})
	w.do(Read, delivery.Stored{})
	return w
}

func run(first, last int64, state delivery.State, deliveries int16) delivery.Range {
	return delivery.Range{First: first, Last: last, State: state, Deliveries: deliveries}
}

var writes = []delivery.Stored{
	{StateEpoch: 1, Start: 0, Ranges: []delivery.Range{run(0, 9, delivery.Available, 1)}},
	{StateEpoch: 1, Start: 2, Ranges: []delivery.Range{run(4, 6, delivery.Archiving, 2), run(12, 14, delivery.Acknowledged, 2)}},
	{StateEpoch: 1, Start: 3, Ranges: []delivery.Range{run(5, 5, delivery.Archived, 2), run(8, 9, delivery.Available, 2)}},
}

var afterWrites = delivery.Stored{StateEpoch: 1, Start: 3, Complete: 4, Ranges: []delivery.Range{
	run(3, 3, delivery.Available, 1), run(4, 4, delivery.Archiving, 2), run(5, 5, delivery.Archived, 2), run(6, 6, delivery.Archiving, 2),
	run(7, 7, delivery.Available, 1), run(8, 9, delivery.Available, 2), run(12, 14, delivery.Acknowledged, 2),
}}

// apache/kafka#23074
func TestWritesMayBeReorderedAndRepeated(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}, {0, 1, 2, 1, 0}} {
		w := loaded(t)
		for _, i := range order {
			w.do(Write, writes[i])
		}
		w.do(Initialize, delivery.Stored{StateEpoch: 1}) // a delayed duplicate
		if got := w.do(Read, delivery.Stored{}).Stored; !reflect.DeepEqual(got, afterWrites) {
			t.Errorf("state after writes in the order %v = %+v, want %+v", order, got, afterWrites)
		}
	}
}

func TestTheLogRestoresTheStateWhereverPruningHasReached(t *testing.T) {
	w := loaded(t)
	w.do(Write, writes[0])
	w.do(Write, writes[1])
	expire := func(out *coordinator.Effects) { w.m.Expired(pruneTimer, time.Time{}, out) }
	prune := w.step(expire).(Prune)
	if w.step(expire) != nil {
		t.Error("an idle partition is pruned again")
	}
	w.do(Write, writes[2])
	for start := range prune.Below + 1 {
		m := New(time.Minute)
		for _, e := range w.log[start:] {
			if err := m.Replay(e); err != nil {
				t.Fatal(err)
			}
		}
		if got := m.partitions[key].Stored; !reflect.DeepEqual(got, afterWrites) {
			t.Errorf("from offset %d: got %+v", start, got)
		}
	}
}

func TestALeaderMustReadAStateBeforeItWritesIt(t *testing.T) {
	w := loaded(t)
	w.do(Delete, delivery.Stored{})
	w.do(Initialize, delivery.Stored{StateEpoch: 1})
	if r := w.do(Write, writes[2]); r.Code != wire.FencedStateEpoch {
		t.Errorf("a write for the deleted group: %v", r.Code)
	}
}

// Only an append checks that there are enough in-sync replicas.
func TestARepeatedWriteIsAppendedAgain(t *testing.T) {
	w := loaded(t)
	for range 2 {
		before := len(w.log)
		if r := w.do(Write, delivery.Stored{StateEpoch: 1, Start: 5}); r.Code != wire.None || len(w.log) != before+1 {
			t.Errorf("repeated write = %v with %d records appended, want NONE with 1", r.Code, len(w.log)-before)
		}
	}
}

func TestANewLeaderRewindsTheStateToWhereTheLogsDiverge(t *testing.T) {
	type log = delivery.Epochs
	epochs := func(pairs ...int) (e log) {
		for i := 0; i < len(pairs); i += 2 {
			e = append(e, delivery.Epoch{Epoch: int32(pairs[i]), Start: int64(pairs[i+1])})
		}
		return e
	}
	for name, c := range map[string]struct {
		former, later log
		start, end    int64
	}{
		"nothing lost":              {epochs(1, 0, 2, 50), epochs(1, 0, 2, 50, 9, 100), 60, 90},
		"part of the window lost":   {epochs(1, 0, 2, 50), epochs(1, 0, 2, 50, 9, 80), 60, 80},
		"an epoch lost":             {epochs(1, 0, 2, 50), epochs(1, 0, 9, 10), 10, 10},
		"a longer branch":           {epochs(1, 0, 2, 50), epochs(1, 0, 9, 200), 50, 50},
		"no epoch in common":        {epochs(2, 0), epochs(1, 0, 9, 200), 0, 0},
		"deleted by retention":      {epochs(2, 0), epochs(5, 300, 9, 400), 60, 90},
		"an earlier release wrote":  {nil, epochs(1, 0, 9, 10), 10, 10},
		"an earlier release, clean": {nil, epochs(1, 0, 3, 20, 9, 100), 60, 90},
		"an earlier release reads":  {epochs(2, 0), nil, 60, 90},
	} {
		w := loaded(t)
		w.do(Read, delivery.Stored{LeaderEpoch: 1, Epochs: epochs(1, 0)})
		finished := []delivery.Range{run(70, 89, delivery.Acknowledged, 1)}
		w.do(Write, delivery.Stored{StateEpoch: 1, LeaderEpoch: 3, Start: 60, Ranges: finished, Epochs: c.former})
		for _, attempt := range []string{"first", "repeated"} {
			r := w.do(Read, delivery.Stored{LeaderEpoch: 9, Epochs: c.later})
			if end := max(r.Start, 70*int64(len(r.Ranges))+int64(r.Complete)); r.Start != c.start || end != c.end {
				t.Errorf("%s, %s read: got %+v, want %d to %d", name, attempt, r, c.start, c.end)
			}
		}
	}
}

func TestAReadLowersOnlyTheLeaderEpochThatItReplaces(t *testing.T) {
	w := loaded(t)
	for _, s := range writes {
		w.do(Write, s)
	}
	w.do(Read, delivery.Stored{LeaderEpoch: 5})
	op := &Op{Kind: Read, Key: key, Replaces: 4}
	if code := w.apply(op).Code; code != wire.FencedLeaderEpoch {
		t.Errorf("replacing another epoch: %v", code)
	}
	op.Replaces = 5
	w.apply(op)
	if got := w.do(Read, delivery.Stored{}); !reflect.DeepEqual(got.Stored, afterWrites) {
		t.Errorf("read after replacing the epoch = %+v, want the state %+v", got, afterWrites)
	}
}
