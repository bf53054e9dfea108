package group

import (
	"cmp"
	"slices"

	"barnabas/internal/coordinator"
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
