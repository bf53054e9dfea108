package membership

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
)

func TestAnUpdateOfAbsencesSavesItsChangesAndLeavesThePublishedOnesAlone(t *testing.T) {
	const seed = 1
	rng := rand.New(rand.NewPCG(seed, 0))
	old, lines := &absences{}, map[[2]int32]string{}
	for step := range 2000 {
		published := fmt.Sprint(*old)
		next := &absences{registrations: old.registrations + rng.Int64N(2), zxid: old.zxid + rng.Int64N(2)}
		next.inherit(old)

		for range rng.IntN(4) {
			tp, broker := wire.TopicPartition{Topic: "t", Partition: rng.Int32N(2)}, rng.Int32N(2)
			key := [2]int32{tp.Partition, broker}
			switch rng.IntN(4) {
			case 0:
				next.set(tp, broker, bound{offset: int64(step), epoch: 7})
				lines[key] = fmt.Sprintln("t", tp.Partition, broker, step, "led 7")
			case 1:
				next.set(tp, broker, bound{offset: int64(step), epoch: 7, fetchFence: true})
				lines[key] = fmt.Sprintln("t", tp.Partition, broker, step, 7)
			default:
				next.remove(tp, broker)
				delete(lines, key)
			}
		}

		want := strings.Join(slices.Sorted(maps.Values(lines)), "")
		if want != "" {
			want = fmt.Sprintln(next.registrations, next.zxid) + want
		}
		if got := next.encode(); got != want {
			t.Fatalf("seed %d, step %d: file = %q, want %q", seed, step, got, want)
		}
		if got := fmt.Sprint(*old); got != published {
			t.Fatalf("seed %d, step %d: published absences = %s, want still %s", seed, step, got, published)
		}
		old = next
	}
}

func TestAnUpdateThatChangesNoBoundCopiesAndEncodesNone(t *testing.T) {
	old := &absences{}
	for i := range int32(1000) {
		old.set(wire.TopicPartition{Topic: "t", Partition: i}, 2, bound{})
	}
	old.encode()

	allocations := testing.AllocsPerRun(10, func() {
		var next absences
		next.inherit(old)
		next.remove(wire.TopicPartition{Topic: "t"}, 3)
		next.encode()
	})
	if allocations > 1 {
		t.Errorf("allocations = %v, want at most 1", allocations)
	}
}
