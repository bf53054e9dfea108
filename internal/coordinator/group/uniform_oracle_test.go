package group

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
)

// This file is the uniform assignor of release 0.9.0, which balances only the members' totals. It is
// the oracle for those totals and for the number of moves, so leave it as it is.

// plainShare is a member's assignment while it is being computed.
type plainShare struct {
	load   // counts parts
	cohort *plainCohort
	parts  []owned
}

// plainCohort is the members that have the same subscription. A group usually has one, so that
// finding the member with the fewest partitions takes no search.
type plainCohort struct {
	topics map[wire.UUID]bool
	shares loadHeap[*plainShare]
}

func (s *plainShare) add(p owned) {
	s.parts = append(s.parts, p)
	s.cohort.shares.add(s, 1)
}

// newPlainShares returns an empty share for each member, and the cohorts that subscribe to each topic.
func newPlainShares(topics map[string]topicShape, members []subscriber) ([]*plainShare, map[wire.UUID][]*plainCohort) {
	shares := make([]*plainShare, len(members))
	bySubscription := map[string]*plainCohort{}
	byTopic := map[wire.UUID][]*plainCohort{}
	for i := range members {
		shapes := members[i].shapes(topics)
		var subscription strings.Builder
		for _, t := range shapes {
			subscription.Write(t.id[:])
		}
		c := bySubscription[subscription.String()]
		if c == nil {
			c = &plainCohort{topics: map[wire.UUID]bool{}}
			bySubscription[subscription.String()] = c
			for _, t := range shapes {
				c.topics[t.id] = true
				byTopic[t.id] = append(byTopic[t.id], c)
			}
		}
		shares[i] = &plainShare{capacity: 1, rank: i, cohort: c}
		c.shares.insert(shares[i])
	}
	return shares, byTopic
}

// assignByTotals spreads the partitions so that no member has two more than another
// that could take one of them, and moves as few as it can (UniformAssignor).
func assignByTotals(topics map[string]topicShape, members []subscriber) map[string]assignment {
	shares, cohorts := newPlainShares(topics, members)
	subscribers := map[wire.UUID]int{}
	for topic, subscribed := range cohorts {
		for _, c := range subscribed {
			subscribers[topic] += len(c.shares)
		}
	}

	partitions := 0
	var all []topicShape
	for _, t := range topics {
		if subscribers[t.id] > 0 {
			all = append(all, t)
			partitions += int(t.partitions)
		}
	}
	slices.SortFunc(all, func(a, b topicShape) int {
		return cmp.Or(cmp.Compare(subscribers[a.id], subscribers[b.id]), compareShapes(a, b))
	})

	// Members start from their previous target, because each partition that moves must first
	// be revoked by its owner (invariant 6).
	taken := keepPlain(members, shares, all)
	for _, t := range all { // topics with the fewest subscribers first
		for p := range t.partitions {
			if at := (owned{t.id, p}); !taken[at] {
				leastPlain(cohorts[t.id]).add(at)
			}
		}
	}

	// The first pass takes no member below the average, rounded up. Otherwise, when many have
	// joined, the first members would give away partitions that they would have to get back.
	levelPlain(shares, cohorts, (partitions+len(shares)-1)/len(shares))
	for levelPlain(shares, cohorts, 0) {
	}

	target := make(map[string]assignment, len(members))
	for i, s := range shares {
		var b assignmentBuilder
		for _, p := range s.parts {
			b.add(p)
		}
		target[members[i].id] = b.done()
	}
	return target
}

// keepPlain retains the members' previous partitions that still exist and are not taken.
func keepPlain(members []subscriber, shares []*plainShare, topics []topicShape) map[owned]bool {
	partitions := map[wire.UUID]int32{}
	for _, t := range topics {
		partitions[t.id] = t.partitions
	}
	taken := map[owned]bool{}
	for i, m := range members {
		for _, topic := range m.had.topics() {
			for _, p := range m.had[topic] {
				if at := (owned{topic, p}); shares[i].cohort.topics[topic] && p < partitions[topic] && !taken[at] {
					taken[at] = true
					shares[i].add(at)
				}
			}
		}
	}
	return taken
}

// leastPlain returns the member of some cohorts that has the fewest partitions, the first of equals.
func leastPlain(cohorts []*plainCohort) *plainShare {
	best := cohorts[0].shares[0]
	for _, c := range cohorts[1:] {
		if c.shares[0].isBelow(&best.load) {
			best = c.shares[0]
		}
	}
	return best
}

// levelPlain moves partitions from members that have more than floor, and at least two more than one
// that could take them. It returns false when there is nothing to move.
func levelPlain(shares []*plainShare, cohorts map[wire.UUID][]*plainCohort, floor int) (moved bool) {
	for _, from := range shares {
		for i := len(from.parts) - 1; i >= 0 && len(from.parts) > floor; i-- {
			p := from.parts[i]
			to := leastPlain(cohorts[p.topic])
			if len(to.parts)+1 < len(from.parts) {
				from.parts = slices.Delete(from.parts, i, i+1)
				from.cohort.shares.add(from, -1)
				to.add(p)
				moved = true
			}
		}
	}
	return moved
}
