package group

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// defaultAssignor is used when no member names one.
const defaultAssignor = "uniform"

// assignors are the server-side assignors by name, as members ask for them.
var assignors = map[string]func(topics map[string]topicShape, members []subscriber) map[string]assignment{
	"uniform": assignUniformly,
	"range":   assignRanges,
}

// subscriber is a member as an assignor sees it.
type subscriber struct {
	id     string
	topics []string
	had    assignment // in the previous target assignment
}

// retarget computes the target assignment, and stores the members' changed targets and
// then the assignment epoch. It returns the target of the new or changed member
// (TargetAssignmentBuilder).
func (m *Machine) retarget(g *group, c *consumerGroup, changed *consumerMember, replaces string, topics []topicShape, patterns map[string][]string, epoch int32, out *coordinator.Effects) assignment {
	members := []*consumerMember{changed}
	for _, id := range c.order {
		if id != changed.id && id != replaces {
			members = append(members, c.members[id])
		}
	}

	// Static members keep their position when their member ids change.
	place := func(m *consumerMember) string {
		if m.instance != nil {
			return *m.instance
		}
		return m.id
	}
	slices.SortFunc(members, func(a, b *consumerMember) int { return cmp.Compare(place(a), place(b)) })

	var all []subscriber
	for _, member := range members {
		had := c.target[member.id]
		if member == changed && replaces != "" {
			had = c.target[replaces]
		}
		all = append(all, subscriber{member.id, member.wants(patterns), had})
	}

	shapes := make(map[string]topicShape, len(topics))
	for _, t := range topics {
		shapes[t.name] = t
	}
	target := assignors[c.assignor(changed, replaces)](shapes, all)

	for _, s := range all {
		if known, ok := c.target[s.id]; !ok || !known.equal(target[s.id]) {
			g.putTarget(s.id, target[s.id], out)
		}
	}
	out.Append(consumerKey(targetEpochKey, g.id, ""), epochValue(epoch))
	return target[changed.id]
}

// assignor returns the assignor that most members request. changed, if set, overrides
// the stored state of that member, or of the one that it replaces.
func (c *consumerGroup) assignor(changed *consumerMember, replaces string) string {
	votes, best := map[string]int{}, defaultAssignor
	vote := func(m *consumerMember) {
		if name := m.assignor; name != nil && assignors[*name] != nil {
			if votes[*name]++; votes[*name] > votes[best] {
				best = *name
			}
		}
	}
	for _, id := range c.order {
		if changed == nil || id != changed.id && id != replaces {
			vote(c.members[id])
		}
	}
	if changed != nil {
		vote(changed)
	}
	return best
}

// shapes returns a member's subscribed topics that exist.
func (s *subscriber) shapes(topics map[string]topicShape) (all []topicShape) {
	for _, name := range s.topics {
		if t, ok := topics[name]; ok {
			all = append(all, t)
		}
	}
	return all
}

// assignRanges gives each member a contiguous range of each topic's partitions, so
// that topics with equal partition counts are co-partitioned (RangeAssignor).
func assignRanges(topics map[string]topicShape, members []subscriber) map[string]assignment {
	bySubscriber := map[string][]string{}
	for _, m := range members {
		for _, t := range m.shapes(topics) {
			bySubscriber[t.name] = append(bySubscriber[t.name], m.id)
		}
	}

	builders := map[string]*assignmentBuilder{}
	for _, m := range members {
		builders[m.id] = &assignmentBuilder{}
	}
	for name, ids := range bySubscriber {
		t := topics[name]
		each, more := int(t.partitions)/len(ids), int(t.partitions)%len(ids)
		next := int32(0)
		for i, id := range ids {
			n := each
			if i < more {
				n++
			}
			for range n {
				builders[id].add(owned{t.id, next})
				next++
			}
		}
	}

	target := make(map[string]assignment, len(members))
	for id, b := range builders {
		target[id] = b.done()
	}
	return target
}

// share is a member's assignment while it is being computed.
type share struct {
	load   // counts parts
	cohort *cohort
	parts  []owned
}

// cohort is the members that have the same subscription. A group usually has one, so that
// finding the member with the fewest partitions takes no search.
type cohort struct {
	topics map[wire.UUID]bool
	shares loadHeap[*share]
}

func (s *share) add(p owned) {
	s.parts = append(s.parts, p)
	s.cohort.shares.add(s, 1)
}

// newShares returns an empty share for each member, and the cohorts that subscribe to each topic.
func newShares(topics map[string]topicShape, members []subscriber) ([]*share, map[wire.UUID][]*cohort) {
	shares := make([]*share, len(members))
	bySubscription := map[string]*cohort{}
	byTopic := map[wire.UUID][]*cohort{}
	for i := range members {
		shapes := members[i].shapes(topics)
		var subscription strings.Builder
		for _, t := range shapes {
			subscription.Write(t.id[:])
		}
		c := bySubscription[subscription.String()]
		if c == nil {
			c = &cohort{topics: map[wire.UUID]bool{}}
			bySubscription[subscription.String()] = c
			for _, t := range shapes {
				c.topics[t.id] = true
				byTopic[t.id] = append(byTopic[t.id], c)
			}
		}
		shares[i] = &share{load: load{capacity: 1, rank: i}, cohort: c}
		c.shares.insert(shares[i])
	}
	return shares, byTopic
}

// assignUniformly spreads the partitions so that no member has two more than another
// that could take one of them, and moves as few as it can (UniformAssignor).
func assignUniformly(topics map[string]topicShape, members []subscriber) map[string]assignment {
	shares, cohorts := newShares(topics, members)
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
	taken := keep(members, shares, all)
	for _, t := range all { // topics with the fewest subscribers first
		for p := range t.partitions {
			if at := (owned{t.id, p}); !taken[at] {
				least(cohorts[t.id]).add(at)
			}
		}
	}

	// The first pass takes no member below the average, rounded up. Otherwise, when many have
	// joined, the first members would give away partitions that they would have to get back.
	level(shares, cohorts, (partitions+len(shares)-1)/len(shares))
	for level(shares, cohorts, 0) {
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

// keep retains the members' previous partitions that still exist and are not taken.
func keep(members []subscriber, shares []*share, topics []topicShape) map[owned]bool {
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

// least returns the member of some cohorts that has the fewest partitions, the first of equals.
func least(cohorts []*cohort) *share {
	best := cohorts[0].shares[0]
	for _, c := range cohorts[1:] {
		if c.shares[0].isBelow(&best.load) {
			best = c.shares[0]
		}
	}
	return best
}

// level moves partitions from members that have more than floor, and at least two more than one
// that could take them. It returns false when there is nothing to move.
func level(shares []*share, cohorts map[wire.UUID][]*cohort, floor int) (moved bool) {
	for _, from := range shares {
		for i := len(from.parts) - 1; i >= 0 && len(from.parts) > floor; i-- {
			p := from.parts[i]
			to := least(cohorts[p.topic])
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
