package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/testseed"
)

// assignorInput is a group as the assignors see it.
type assignorInput struct {
	topics  map[string]topicShape
	names   []string
	members []subscriber
}

func newAssignorInput(partitions ...int32) *assignorInput {
	in := &assignorInput{topics: map[string]topicShape{}}
	for i, n := range partitions {
		name := fmt.Sprintf("topic-%05d", i)
		in.topics[name] = topicShape{name, wire.UUID{byte(i * 37), byte(i >> 8), 1}, n}
		in.names = append(in.names, name)
	}
	return in
}

// join adds n members that subscribe to all topics.
func (in *assignorInput) join(n int) *assignorInput {
	for range n {
		in.members = append(in.members, subscriber{id: fmt.Sprint("m", len(in.members)), topics: slices.Clone(in.names)})
	}
	return in
}

// adopt makes a target the previous one.
func (in *assignorInput) adopt(target map[string]assignment) *assignorInput {
	for i := range in.members {
		in.members[i].had = target[in.members[i].id]
	}
	return in
}

func (in *assignorInput) settle() *assignorInput {
	return in.adopt(assignUniformly(in.topics, in.members))
}

// moves counts the partitions that members must revoke.
func (in *assignorInput) moves(target map[string]assignment) (n int) {
	for _, m := range in.members {
		n += m.had.where(func(p owned) bool { return !target[m.id].has(p) }).count()
	}
	return n
}

// squares is lowest when each topic is spread evenly.
func squares(target map[string]assignment) (sum int) {
	for _, a := range target {
		for _, partitions := range a {
			sum += len(partitions) * len(partitions)
		}
	}
	return sum
}

// widest returns the largest difference between what two members have of one topic.
func (in *assignorInput) widest() (difference int) {
	for _, t := range in.topics {
		var counts []int
		for _, m := range in.members {
			counts = append(counts, len(m.had[t.id]))
		}
		difference = max(difference, slices.Max(counts)-slices.Min(counts))
	}
	return difference
}

func TestEachTopicIsSpreadAsAGroupGrows(t *testing.T) {
	for name, c := range map[string]struct {
		partitions []int32
		joins      []int
	}{
		"a topic and its retries":    {[]int32{6, 6}, []int{1, 1, 1}},
		"many join the first":        {slices.Repeat([]int32{1000}, 10), []int{1, 499}},
		"the group doubles":          {slices.Repeat([]int32{1000}, 10), []int{250, 250}},
		"two share many topics":      {slices.Repeat([]int32{10}, 1000), []int{1, 1}},
		"many share many topics":     {slices.Repeat([]int32{10}, 1000), []int{1, 499, 1}},
		"topics of different sizes":  {[]int32{48, 12, 24}, []int{1, 1, 1, 1}},
		"two share two large topics": {[]int32{5000, 5000}, []int{1, 1}},
	} {
		in := newAssignorInput(c.partitions...)
		for _, n := range c.joins {
			if got := in.join(n).settle().widest(); got > 1 {
				t.Errorf("%s: among %d members, the shares of a topic differ by %d, want at most 1", name, len(in.members), got)
			}
		}
	}
}

// change applies a random join, leave, new subscription or growth of a topic.
func (in *assignorInput) change(rng *rand.Rand, step int, sameSubscriptions bool) {
	subscription := func() []string {
		return slices.DeleteFunc(slices.Clone(in.names), func(string) bool { return !sameSubscriptions && rng.IntN(3) == 0 })
	}

	switch kind := rng.IntN(8); {
	case kind < 3 || len(in.members) < 2:
		joined := subscriber{id: fmt.Sprint("m", step), topics: subscription()}
		in.members = slices.Insert(in.members, rng.IntN(len(in.members)+1), joined)
	case kind < 6:
		i := rng.IntN(len(in.members))
		in.members = slices.Delete(in.members, i, i+1)
	case kind < 7:
		in.members[rng.IntN(len(in.members))].topics = subscription()
	default:
		grown := in.topics[in.names[rng.IntN(len(in.names))]]
		grown.partitions += 1 + rng.Int32N(6)
		in.topics[grown.name] = grown
	}
}

func TestSpreadingTopicsKeepsTheTotalsAndAddsNoMove(t *testing.T) {
	// The assignor tries no trade among three or more members, so it can miss the optimum.
	t.Run("equal subscriptions", func(t *testing.T) { checkHistories(t, true, 97) })
	t.Run("different subscriptions", func(t *testing.T) { checkHistories(t, false, 90) })
}

// checkHistories compares the assignors at each step of random histories, some of which begin with the oracle.
func checkHistories(t *testing.T, sameSubscriptions bool, optimalPercent int) {
	seed := testseed.New(t)
	var targets, optimal, optimalOfOracle int
	for history := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, history))
		partitions := make([]int32, 1+rng.IntN(5))
		for i := range partitions {
			partitions[i] = 1 + rng.Int32N(16)
		}
		in := newAssignorInput(partitions...)

		upgradeAt := rng.IntN(2) * rng.IntN(20)
		for step := range 30 {
			// Several changes within an assignment interval get one target.
			if in.change(rng, step, sameSubscriptions); rng.IntN(4) == 0 {
				continue
			}

			target, oracle := assignUniformly(in.topics, in.members), assignByTotals(in.topics, in.members)
			if err := in.compare(target, oracle); err != nil {
				t.Fatalf("history %d, step %d: %v\nmembers %v\ntarget %v", history, step, err, in.members, target)
			}

			targets++
			if in.isOptimal(target) {
				optimal++
			}
			if in.isOptimal(oracle) {
				optimalOfOracle++
			}

			if step < upgradeAt {
				target = oracle
			}
			if again := assignUniformly(in.topics, in.adopt(target).members); !maps.EqualFunc(again, target, assignment.equal) {
				t.Fatalf("history %d, step %d: a stable group changed from %v to %v", history, step, target, again)
			}
		}
	}

	t.Logf("%d of %d targets are optimal, and %d of the oracle's", optimal, targets, optimalOfOracle)
	if 100*optimal < optimalPercent*targets {
		t.Errorf("%d of %d targets are optimal, want at least %d%%", optimal, targets, optimalPercent)
	}
}

// compare returns how a target is invalid, or worse than the oracle's.
func (in *assignorInput) compare(target, oracle map[string]assignment) error {
	owners, want := map[owned]int{}, map[owned]int{}
	for _, m := range in.members {
		if got, want := target[m.id].count(), oracle[m.id].count(); got != want {
			return fmt.Errorf("%s has %d partitions, want %d", m.id, got, want)
		}
		for _, t := range m.shapes(in.topics) {
			for _, p := range target[m.id][t.id] {
				owners[owned{t.id, p}]++
			}
			for p := range t.partitions {
				want[owned{t.id, p}] = 1
			}
		}
	}
	if !maps.Equal(owners, want) {
		return fmt.Errorf("subscribed owners = %v, want one for each partition", owners)
	}

	if got, most := in.moves(target), in.moves(oracle); got > most {
		return fmt.Errorf("%d partitions move, want at most %d", got, most)
	}
	if got, most := squares(target), squares(oracle); got > most {
		return fmt.Errorf("the sum of squares is %d, want at most %d", got, most)
	}
	return nil
}

// isOptimal reports whether no assignment with the same totals has fewer moves, or as many and a lower sum of
// squares. That is a minimum-cost flow between members and topics, which is optimal without a negative cycle.
func (in *assignorInput) isOptimal(target map[string]assignment) bool {
	type arc struct {
		from, to string
		cost     int
	}
	least := map[string]int{}
	for _, m := range in.members {
		for _, name := range m.topics {
			if n, ok := least[name]; !ok || target[m.id].count() < n {
				least[name] = target[m.id].count()
			}
		}
	}

	var arcs []arc
	for _, m := range in.members {
		for _, t := range m.shapes(in.topics) {
			const costOfMove = 1_000_000
			cost := func(n int) int { return costOfMove*max(len(m.had[t.id])-n, 0) + n*n }
			has := len(target[m.id][t.id])
			if has > 0 {
				arcs = append(arcs, arc{m.id, t.name, cost(has-1) - cost(has)})
			}
			if target[m.id].count() <= least[t.name]+1 { // or the totals would be out of balance
				arcs = append(arcs, arc{t.name, m.id, cost(has+1) - cost(has)})
			}
		}
	}

	// Bellman-Ford: without such a cycle, the distances settle.
	distance := map[string]int{}
	for range len(in.members) + len(in.topics) + 1 {
		settled := true
		for _, a := range arcs {
			if d := distance[a.from] + a.cost; d < distance[a.to] {
				distance[a.to], settled = d, false
			}
		}
		if settled {
			return true
		}
	}
	return false
}

func cpuNanoseconds(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// BenchmarkUniformAssignor assigns 10,000 partitions to 500 members, beside the assignor that balances only totals.
func BenchmarkUniformAssignor(b *testing.B) {
	for _, topics := range []int{1, 10, 1000} {
		for _, before := range []int{0, 1, 250, 499} {
			in := newAssignorInput(slices.Repeat([]int32{int32(10_000 / topics)}, topics)...)
			if before > 0 {
				in.join(before).settle()
			}
			in.join(500 - before)

			run := func(name string, assign func(map[string]topicShape, []subscriber) map[string]assignment) {
				b.Run(fmt.Sprintf("topics=%d/joins=%d/%s", topics, 500-before, name), func(b *testing.B) {
					b.ReportAllocs()
					start := cpuNanoseconds(b)
					for b.Loop() {
						assign(in.topics, in.members)
					}
					b.ReportMetric(float64(cpuNanoseconds(b)-start)/float64(b.N), "cpu-ns/op")
				})
			}
			run("totals", assignByTotals)
			run("spread", assignUniformly)
		}
	}
}
