package health

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/zk/znode"
	"barnabas/test/support/testseed"
)

// judgeByDefinition is the Judge of release 0.9.0. Brokers of both releases must agree on a view.
func judgeByDefinition(v View, controller int32) Verdict {
	verdict := Verdict{View: v, Unreachable: map[int32]string{}}
	trusted := slices.Sorted(maps.Keys(v))
	if v.witnessedPair() {
		for i, id := range trusted {
			by := trusted[1-i]
			u := v.evidence(by, id)
			conclusive := u.Persistent || u.Reason == portClosed
			if prevails := by == controller || !v.Accuses(id, by); conclusive && prevails {
				verdict.Unreachable[id] = fmt.Sprintf("unreachable (broker %d, which reaches the quorum: %s)", by, u.Reason)
			}
		}
		return verdict
	}

	for {
		var suspect int32
		var accusers []int32
		best := 0
		for _, id := range trusted {
			by := confirmedByDefinition(v, id, trusted)
			score := 2 * len(by)
			if slices.Contains(by, controller) {
				score++
			}
			if score > best {
				suspect, accusers, best = id, by, score
			}
		}
		if best == 0 {
			return verdict
		}

		evidence := make([]string, len(accusers))
		for i, by := range accusers {
			evidence[i] = fmt.Sprintf("broker %d: %s", by, v.evidence(by, suspect).Reason)
		}
		verdict.Unreachable[suspect] = "unreachable (" + strings.Join(evidence, "; ") + ")"
		trusted = slices.DeleteFunc(trusted, func(id int32) bool { return id == suspect })
	}
}

func confirmedByDefinition(v View, id int32, trusted []int32) (confirmed []int32) {
	accusers := slices.DeleteFunc(slices.Clone(trusted), func(by int32) bool { return !v.Accuses(by, id) })
	for _, a := range accusers {
		if slices.ContainsFunc(accusers, func(b int32) bool { return a != b && v.Connected(a, b) }) {
			confirmed = append(confirmed, a)
		}
	}
	return confirmed
}

// mayReplaceByDefinition is the MayReplace of release 0.9.0.
func mayReplaceByDefinition(v Verdict, candidate, controller int32) string {
	if v.Unreachable[controller] == "" {
		return v.betterConnected(candidate, controller)
	}
	majority := v.witnessedPair() || 2*len(confirmedByDefinition(v.View, controller, slices.Collect(maps.Keys(v.View)))) > len(v.View)
	if !majority || !v.Accuses(candidate, controller) || v.Unreachable[candidate] != "" {
		return ""
	}
	return v.Unreachable[controller]
}

// randomView has splits, dead brokers and broken links, and entries that are no evidence: against
// the reporter, a stranger or an earlier registration, without a reason, or repeated.
func randomView(rng *rand.Rand, brokers int) (v View, ids []int32) {
	side, dead := map[int32]int{}, map[int32]bool{}
	sides, deaths := 1+rng.IntN(3), rng.Float64()/3
	for _, id := range rng.Perm(2 * brokers)[:brokers] {
		ids = append(ids, int32(id))
		side[int32(id)], dead[int32(id)] = rng.IntN(sides), rng.Float64() < deaths
	}

	noticed := []float64{1, 1, 0.9, 0.4}[rng.IntN(4)]
	broken := []float64{0, 0.02, 0.2, 0.6, 0.95}[rng.IntN(5)]
	witnessed := rng.IntN(2) == 0
	reasons := []string{portClosed, fetchesStalled, "silent", ""}

	v = View{}
	for _, by := range ids {
		h := znode.Health{Epoch: int64(by) + 100, Witnessed: witnessed}
		for _, against := range ids {
			cut := !dead[by] && (dead[against] || side[by] != side[against])
			if cut && rng.Float64() < noticed || rng.Float64() < broken {
				u := znode.Unreachable{Broker: against, Epoch: int64(against) + 100, Reason: reasons[rng.IntN(3)], Persistent: rng.IntN(2) == 0}
				h.Unreachable = append(h.Unreachable, u)
			}
		}
		for rng.IntN(4) == 0 {
			against := rng.Int32N(int32(2 * brokers))
			u := znode.Unreachable{Broker: against, Epoch: int64(against) + 100 - rng.Int64N(2), Reason: reasons[rng.IntN(4)]}
			h.Unreachable = slices.Insert(h.Unreachable, rng.IntN(len(h.Unreachable)+1), u)
		}
		v[by] = h
	}
	return v, ids
}

func TestJudgeAgreesWithItsDefinition(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	severalSuspects, takeovers := 0, 0
	for n := range 3000 {
		brokers := n % 13
		if n%1000 == 999 {
			brokers = 64 + n/1000 // a set of brokers takes a second word from 65
		}
		v, ids := randomView(rng, brokers)
		controller := int32(-1)
		if brokers > 0 && rng.IntN(8) > 0 {
			controller = ids[rng.IntN(brokers)]
		}

		want := judgeByDefinition(v, controller)
		if got := v.Judge(controller); !maps.Equal(got.Unreachable, want.Unreachable) {
			t.Fatalf("controller %d, view %+v:\nunreachable = %v\nwant %v", controller, v, got.Unreachable, want.Unreachable)
		}
		if len(want.Unreachable) > 1 {
			severalSuspects++
		}

		for _, candidate := range ids[:min(brokers, 4)] {
			got, want := v.MayReplace(candidate, controller), mayReplaceByDefinition(want, candidate, controller)
			if got != want {
				t.Fatalf("controller %d, view %+v:\nbroker %d may take over on %q, want %q", controller, v, candidate, got, want)
			}
			if got != "" {
				takeovers++
			}
		}
	}
	if severalSuspects < 100 || takeovers < 100 {
		t.Errorf("the views had several suspects %d times and %d takeovers, want 100 of each", severalSuspects, takeovers)
	}
}

func BenchmarkJudge(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 0))
	for _, c := range []struct {
		name    string
		accuses func(by, against int32) bool
	}{
		{"healthy", func(_, _ int32) bool { return false }},
		{"one dead", func(_, against int32) bool { return against == 0 }},
		{"a third cut off", func(by, against int32) bool { return (by%3 == 0) != (against%3 == 0) }},
		{"random links", func(_, _ int32) bool { return rng.IntN(2) == 0 }},
		{"no links", func(_, _ int32) bool { return true }},
	} {
		for _, brokers := range []int32{50, 100, 200} {
			v := View{}
			for by := range brokers {
				var h znode.Health
				for against := range brokers {
					if by != against && c.accuses(by, against) {
						h.Unreachable = append(h.Unreachable, znode.Unreachable{Broker: against, Reason: portClosed})
					}
				}
				v[by] = h
			}

			b.Run(fmt.Sprintf("%s/%d", c.name, brokers), func(b *testing.B) {
				for b.Loop() {
					v.Judge(1)
				}
			})
		}
	}
}

func TestAVerdictIsComputedOnceForEachViewAndController(t *testing.T) {
	controller := int32(1)
	m := New(Options{Controller: func() int32 { return controller }})
	split := viewOf(4, "1>34 2>34 3>12 4>12")
	m.view.Store(&split)
	wantSuspects := func(want ...int32) {
		t.Helper()
		if got := m.Verdict().Suspects(); !slices.Equal(got, want) {
			t.Errorf("suspects = %v, want %v", got, want)
		}
		if allocations := testing.AllocsPerRun(10, func() { m.Verdict() }); allocations != 0 {
			t.Errorf("a repeated verdict allocates %v times, want 0", allocations)
		}
	}

	wantSuspects(3, 4)
	controller = 4
	wantSuspects(1, 2)
	m.view.Store(new(viewOf(4, "")))
	wantSuspects()
}
