package group

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// keepingBench returns a bench whose machine keeps offsets, and a function that lets the retention
// pass and then runs the checks as a broker does, with the start of partition 0 of the topic "in".
func keepingBench(t testing.TB, room int) (*bench, func(start int64, isKnown bool)) {
	b := newBench(t, map[string]int32{"in": 3})
	var limits KeepLimits
	b.identify(true)
	b.m.c.KeepLimits = func() KeepLimits { return limits }

	return b, func(start int64, isKnown bool) {
		starts := map[wire.TopicPartition]int64{}
		if isKnown {
			starts[wire.TopicPartition{Topic: "in"}] = start
		}

		b.now = b.now.Add(b.m.c.Retention)
		for range 2 {
			b.do(func(out *coordinator.Effects) { b.m.Expired(coordinator.Timer{Kind: expiryTimer}, b.now, out) })
			limits = LimitKept(append([]KeptGroup(nil), b.m.Kept()...), starts, room)
		}
	}
}

func TestAnOffsetStaysUntilTheLogStartHasPassedIt(t *testing.T) {
	b, check := keepingBench(t, 10)
	b.commitOffsets("g", 5, 0)
	b.topics["in"]++
	b.expect("offsets in the metrics", len(b.m.Stats(b.now)[0].Offsets["in"]), 2)

	check(0, false)
	b.expect("with an unknown start", b.fetchOffsets("g"), map[int32]int64{0: 5, 3: 0})
	stats := b.m.Stats(b.now)[0]
	b.expect("offsets with a lag, and kept ones", []int{len(stats.Offsets), stats.Kept}, []int{0, 2})

	check(5, true)
	b.expect("at the start", b.fetchOffsets("g"), map[int32]int64{0: 5, 3: 0})
	check(6, true)
	b.expect("groups below the start", len(b.m.groups), 0)
}

func TestOffsetsThatExpireAsInKafka(t *testing.T) {
	for name, change := range map[string]func(b *bench){
		"with a retention of their own": func(b *bench) {
			c := &Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{{Topic: "in", Offset: 5, Expire: b.now.UnixMilli() + 1}}}
			b.do(func(out *coordinator.Effects) { b.m.Commit(c, client("c"), b.now, out) })
		},
		"of an earlier topic": func(b *bench) {
			b.m.c.Topic = func(string) (wire.UUID, int32) { return topicID("second"), 3 }
		},
		"of a topic that the members have left": func(b *bench) {
			g := b.m.groups["g"]
			g.members = map[string]*member{"a": {}}
			g.state, g.protocolType, g.subscribed = stable, consumerType, map[string]struct{}{"other": {}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, check := keepingBench(t, 10)
			b.commitOffsets("g", 5, 0)
			change(b)
			check(0, true)
			if g := b.m.groups["g"]; g != nil && g.hasOffsets() {
				t.Errorf("offsets = %v, want none", g.offsets)
			}
		})
	}
}

func TestTheGroupsThatWereActiveLastStay(t *testing.T) {
	b, check := keepingBench(t, 4)
	for _, group := range []string{"oldest", "older", "newest"} {
		b.commitOffsets(group, 5, 0, 1, 2)
		b.now = b.now.Add(time.Minute)
	}

	check(6, true) // which leaves each group two usable offsets
	b.expect("oldest", b.fetchOffsets("oldest"), map[int32]int64{})
	b.expect("older", b.fetchOffsets("older"), map[int32]int64{1: 5, 2: 5})
	b.expect("newest", b.fetchOffsets("newest"), map[int32]int64{1: 5, 2: 5})
}

// BenchmarkKeep100000Offsets reports the heap that they take, in groups of several sizes.
func BenchmarkKeep100000Offsets(b *testing.B) {
	const total = 100_000
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / 1e6
	}

	for _, size := range []int32{1, 3, 10, 1000} {
		b.Run(fmt.Sprint(size, " in a group"), func(b *testing.B) {
			var partitions []int32
			for p := range size {
				partitions = append(partitions, p)
			}

			for b.Loop() {
				before := heap()
				w, check := keepingBench(b, total)
				for i := range total / size {
					w.commitOffsets(fmt.Sprint("group-", i), 5, partitions...)
					w.log = nil
				}
				check(0, true)
				b.ReportMetric(heap()-before, "MB")
				w.expect("groups", len(w.m.groups), total/size)
			}
		})
	}
}
