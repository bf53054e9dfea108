package balance

import (
	"cmp"
	"slices"
)

// failover is the first two replicas of a partition. The second leads it while the first is down.
type failover struct{ from, to int32 }

// spreadFollowers reorders followers, so that the partitions of each preferred leader fail over to
// different brokers: per topic, and then in total. total counts the partitions outside the
// snapshot, and is modified.
func (s *state) spreadFollowers(total map[failover]int) {
	s.countFailovers(s.parts, total)
	for before := -1; before != s.steps; {
		before = s.steps
		for _, parts := range s.topics {
			inTopic := map[failover]int{}
			s.countFailovers(parts, inTopic)
			for i := range parts {
				s.chooseSecond(&parts[i], inTopic, total)
			}
		}
	}
}

// failover returns the failover of p if the replica at this index were the second.
func (s *state) failover(p *part, index int) failover {
	return failover{s.nodes[p.slots[0].node].ID, s.nodes[p.slots[index].node].ID}
}

func (s *state) countFailovers(parts []part, counts map[failover]int) {
	for i := range parts {
		if p := &parts[i]; len(p.slots) > 1 {
			counts[s.failover(p, 1)]++
		}
	}
}

// chooseSecond makes another follower of p the second replica, if that evens out the counts.
func (s *state) chooseSecond(p *part, inTopic, total map[failover]int) {
	// A reassignment waits for replicas that are out of sync, which this goal is not worth.
	worthAMove := s.goal.Balance && len(p.ISR) >= len(p.Replicas)
	changesAnyway := !slices.Equal(p.slots, p.origin)
	if p.frozen != "" || !(worthAMove || changesAnyway) {
		return
	}

	for i := 2; i < len(p.slots); i++ {
		now, other := s.failover(p, 1), s.failover(p, i)
		evensTopic := inTopic[now]-inTopic[other] >= 2
		evensTotal := inTopic[now] > inTopic[other] && total[now]-total[other] >= 2
		if !s.nodes[p.slots[i].node].open || !(evensTopic || evensTotal) {
			continue
		}

		p.slots[1], p.slots[i] = p.slots[i], p.slots[1]
		inTopic[now]--
		inTopic[other]++
		total[now]--
		total[other]++
		p.reason = cmp.Or(p.reason, ForFailover)
		s.steps++
	}
}
