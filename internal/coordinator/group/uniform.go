package group

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
)

// share is a member's assignment while it is being computed.
type share struct {
	load   // counts parts
	cohort *cohort
	parts  []part // not updated by spreadTopics, which keeps their number
}

// cohort is the members that have the same subscription. A group usually has one, so that
// finding the member with the fewest partitions takes no search.
type cohort struct {
	topics map[wire.UUID]bool
	shares loadHeap[*share]
}

// sharedTopic is a topic while its partitions are being assigned.
type sharedTopic struct {
	topicShape
	cohorts     []*cohort // that subscribe to it
	subscribers int
	rank        int // its position in the order of assignment

	// These have an element for each partition.
	previous []*share // nil unless the owner in the previous target still subscribes
	owners   []*share
}

// part is a partition of a sharedTopic.
type part struct {
	topic *sharedTopic
	index int32
}

func (s *share) add(p part) {
	s.parts = append(s.parts, p)
	s.cohort.shares.add(s, 1)
	p.topic.owners[p.index] = s
}

// assignUniformly spreads the partitions so that no member has two more than another
// that could take one of them, and moves as few as it can (UniformAssignor). Unlike Kafka's,
// it then chooses which ones move so that each topic is spread too.
func assignUniformly(topics map[string]topicShape, members []subscriber) map[string]assignment {
	shares, byID := newShares(topics, members)
	partitions := 0
	all := make([]*sharedTopic, 0, len(byID))
	for _, t := range byID {
		all = append(all, t)
		partitions += int(t.partitions)
	}
	slices.SortFunc(all, func(a, b *sharedTopic) int {
		return cmp.Or(cmp.Compare(a.subscribers, b.subscribers), compareShapes(a.topicShape, b.topicShape))
	})

	// Members start from their previous target, because each partition that moves must first
	// be revoked by its owner (invariant 6).
	keep(members, shares, byID)
	for rank, t := range all { // topics with the fewest subscribers first
		t.rank = rank
		for p := range t.partitions {
			if t.owners[p] == nil {
				t.least().add(part{t, p})
			}
		}
	}

	// The first pass takes no member below the average, rounded up. Otherwise, when many have
	// joined, the first members would give away partitions that they would have to get back.
	level(shares, (partitions+len(shares)-1)/len(shares))
	for level(shares, 0) {
	}
	spreadTopics(all, len(shares), partitions)

	target := make(map[string]assignment, len(members))
	for i, a := range gather(all, shares) {
		target[members[i].id] = a
	}
	return target
}

// gather returns the assignment of each share.
func gather(topics []*sharedTopic, shares []*share) []assignment {
	assignments := make([]assignment, len(shares))
	for i, s := range shares {
		if s.count > 0 {
			assignments[i] = make(assignment, min(s.count, len(topics)))
		}
	}

	// Each list is counted first, so that it is allocated and stored once.
	sizes := make([]int, len(shares))
	lists := make([][]int32, len(shares))
	for _, t := range topics {
		for _, owner := range t.owners {
			sizes[owner.rank]++
		}
		for p, owner := range t.owners {
			i := owner.rank
			if lists[i] == nil {
				lists[i] = make([]int32, 0, sizes[i])
			}
			lists[i] = append(lists[i], int32(p))
			if len(lists[i]) == sizes[i] {
				assignments[i][t.id] = lists[i]
				lists[i], sizes[i] = nil, 0
			}
		}
	}
	return assignments
}

// newShares returns an empty share for each member, and the topics that have a subscriber.
func newShares(topics map[string]topicShape, members []subscriber) ([]*share, map[wire.UUID]*sharedTopic) {
	shares := make([]*share, len(members))
	bySubscription := map[string]*cohort{}
	byID := map[wire.UUID]*sharedTopic{}
	var c *cohort
	for i := range members {
		// Comparing the names with the last member's costs far less than looking them up.
		if i == 0 || !slices.Equal(members[i].topics, members[i-1].topics) {
			c = cohortOf(members[i].shapes(topics), bySubscription, byID)
		}
		shares[i] = &share{capacity: 1, rank: i, cohort: c}
		c.shares.insert(shares[i])
	}

	for _, t := range byID {
		t.previous, t.owners = make([]*share, t.partitions), make([]*share, t.partitions)
		for _, c := range t.cohorts {
			t.subscribers += len(c.shares)
		}
	}
	return shares, byID
}

// cohortOf returns the cohort of a subscription. It adds a new one and its topics to the maps.
func cohortOf(shapes []topicShape, bySubscription map[string]*cohort, byID map[wire.UUID]*sharedTopic) *cohort {
	var subscription strings.Builder
	for _, t := range shapes {
		subscription.Write(t.id[:])
	}
	if c := bySubscription[subscription.String()]; c != nil {
		return c
	}

	c := &cohort{topics: make(map[wire.UUID]bool, len(shapes))}
	bySubscription[subscription.String()] = c
	for _, shape := range shapes {
		t := byID[shape.id]
		if t == nil {
			t = &sharedTopic{topicShape: shape}
			byID[shape.id] = t
		}
		t.cohorts = append(t.cohorts, c)
		c.topics[shape.id] = true
	}
	return c
}

// keep retains the members' previous partitions that still exist and are not taken.
func keep(members []subscriber, shares []*share, topics map[wire.UUID]*sharedTopic) {
	for i, m := range members {
		for _, id := range m.had.topics() {
			if !shares[i].cohort.topics[id] {
				continue
			}
			t := topics[id]
			for _, p := range m.had[id] {
				if p < t.partitions && t.owners[p] == nil {
					t.previous[p] = shares[i]
					shares[i].add(part{t, p})
				}
			}
		}
	}
}

// least returns the subscriber that has the fewest partitions of all topics, the first of equals.
func (t *sharedTopic) least() *share {
	best := t.cohorts[0].shares[0]
	for _, c := range t.cohorts[1:] {
		if c.shares[0].isBelow(&best.load) {
			best = c.shares[0]
		}
	}
	return best
}

// level moves partitions from members that have more than floor, and at least two more than one
// that could take them. It returns false when there is nothing to move.
func level(shares []*share, floor int) (moved bool) {
	for _, from := range shares {
		for i := len(from.parts) - 1; i >= 0 && len(from.parts) > floor; i-- {
			p := from.parts[i]
			to := p.topic.least()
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
