package notify

import (
	"math/rand/v2"
	"slices"
	"testing"

	"barnabas/internal/protocol/problem"
)

// brokers are three ledgers, and what their receiver has been told.
type brokers struct {
	ledgers [3]ledger
	posts   map[problem.Code]string // "+" for each beginning, and "-" for each end
}

func newBrokers() *brokers {
	return &brokers{ledgers: [3]ledger{{Author: 1}, {Author: 2}, {Author: 3}}, posts: map[problem.Code]string{}}
}

// run starts some brokers from their files, and has the first send through a phase.
func (b *brokers) run(p phase, running ...int) {
	for _, i := range running {
		b.ledgers[i] = b.ledgers[i].withoutCounts()
	}
	sender := &b.ledgers[running[0]]
	for range p.checks {
		for _, i := range running {
			*sender = sender.merge(b.ledgers[i])
		}
		*sender = sender.observe(p.reports)
		if n, after := sender.decide(); !n.isEmpty() && !p.fails {
			*sender = after
			for _, began := range n.began {
				b.posts[began.Code] += "+"
			}
			for _, ended := range n.ended {
				b.posts[ended.Code] += "-"
			}
		}
		for _, i := range running {
			b.ledgers[i] = b.ledgers[i].merge(*sender)
		}
	}
}

func TestALastSenderThatReturnsLateHasEachEndPostedOnce(t *testing.T) {
	b := newBrokers()
	b.run(listed(10, behind), 1, 2)
	b.run(listed(10, behind, stalled), 2)
	b.run(failing(listed(1, behind, stalled, lost)), 2)
	b.run(listed(100, offline), 0, 1)
	b.run(quiet(100), 0, 1, 2)

	for _, p := range []problem.Problem{behind, stalled, lost, offline} {
		if got := b.posts[p.Code]; got != "+-" {
			t.Errorf("posts of %s = %q, want a beginning and an end", p.Code, got)
		}
	}
}

// Brokers that have not met cannot know of each other's messages, so only a majority is sure to repeat none.
func TestAnyOrderOfRestartsLeavesNoProblemWithoutItsEnd(t *testing.T) {
	majorities := [][]int{{0, 1, 2}, {0, 1}, {0, 2}, {1, 2}}
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		sets, mayRepeat := majorities, seed%2 == 1
		if mayRepeat {
			sets = slices.Concat(majorities, [][]int{{0}, {1}, {2}})
		}

		b := newBrokers()
		for range 12 {
			lasting := slices.DeleteFunc([]problem.Problem{behind, stalled, lost, offline}, func(problem.Problem) bool { return random.IntN(2) == 0 })
			p := listed(1+random.IntN(2*endChecks), lasting...)
			p.fails = random.IntN(5) == 0
			b.run(p, sets[random.IntN(len(sets))]...)
		}
		b.run(quiet(2*endChecks), 0, 1, 2)

		for code, posts := range b.posts {
			repeats := posts != string(slices.Repeat([]byte("+-"), len(posts)/2))
			if posts[len(posts)-1] != '-' || repeats && !mayRepeat {
				t.Errorf("seed %d: posts of %s = %q, want each beginning followed by its end", seed, code, posts)
			}
		}
	}
}
