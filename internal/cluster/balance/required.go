package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// moveRequired takes a topic's replicas off leaving brokers and applies its new
// replication factor.
func (s *state) moveRequired(parts []part) {
	factor := s.goal.Factors[parts[0].Topic]
	for i := range parts {
		p := &parts[i]
		want := cmp.Or(max(factor, 0), len(p.slots))
		why := ForFactor
		if slices.ContainsFunc(p.slots, func(r slot) bool { return s.nodes[r.node].leaving }) {
			why = ForRemoval
		} else if want == len(p.slots) {
			continue
		}
		if p.Reassigning() && p.Leader >= 0 {
			continue // planned once its reassignment has finished
		}
		if reason := cmp.Or(p.frozen, s.whyTooFew(p, want)); reason != "" {
			s.block(p, why, reason)
			s.freeze(p, reason)
			continue
		}
		s.resize(p, want, why)
		if slices.ContainsFunc(p.origin, func(r slot) bool { return s.nodes[r.node].open && s.offline(p, r.node) }) {
			s.freeze(p, "it is dropping an offline replica") // which must not be chosen again
		}
	}
}

// freeze keeps a partition of the current topic from changing.
func (s *state) freeze(p *part, reason string) {
	if p.frozen != "" {
		return
	}
	for _, r := range p.slots {
		list := s.topic.list(p, r.node)
		*list = slices.DeleteFunc(*list, func(q *part) bool { return q == p })
	}
	p.frozen = reason
}

// whyTooFew explains why p cannot have want replicas, or returns "".
func (s *state) whyTooFew(p *part, want int) string {
	brokers, withSpace := 0, 0
	for _, r := range p.slots {
		if !s.nodes[r.node].leaving {
			brokers, withSpace = brokers+1, withSpace+1
		}
	}
	for _, n := range s.open {
		if withSpace >= want {
			break
		}
		if !p.has(n) {
			brokers++
			if s.nodes[n].diskFor(p.Size, max(lastResort, s.goal.DiskLimit)) >= 0 {
				withSpace++
			}
		}
	}
	switch {
	case brokers < want:
		return fmt.Sprintf("replication factor %d needs %d brokers, but only %d would be available", want, want, brokers)
	case withSpace < want:
		return fmt.Sprintf("no other broker has disk space for its %s", FormatBytes(p.Size))
	}
	return ""
}

// resize gives p want replicas, none on a leaving broker.
func (s *state) resize(p *part, want int, why Reason) {
	p.reason = why
	for len(p.slots) > want {
		r := slices.MaxFunc(p.slots, func(a, b slot) int {
			return cmp.Or(s.dispensable(p, a.node)-s.dispensable(p, b.node), s.byLoad(a.node, b.node))
		})
		s.topic.remove(p, r.node)
		s.account(p, r, -1)
		p.slots = slices.DeleteFunc(p.slots, func(other slot) bool { return other == r })
	}
	for _, r := range p.slots {
		if s.nodes[r.node].leaving {
			s.moveIndexed(p, r.node, s.destination(p), why)
		}
	}
	for len(p.slots) < want {
		r := s.slotOn(p, s.destination(p))
		p.slots = append(p.slots, r)
		s.account(p, r, 1)
		s.topic.add(p, r.node)
	}
}

// dispensable ranks the replicas to drop: leaving or offline, then out of sync, then sharing a rack.
func (s *state) dispensable(p *part, node int) int {
	switch {
	case s.nodes[node].leaving || s.offline(p, node):
		return 3
	case !slices.Contains(p.ISR, s.nodes[node].ID):
		return 2
	case s.inRack(p, node) > 1:
		return 1
	}
	return 0
}

// destination returns the best broker for another replica of p, or -1 if none has
// space. A new rack matters more than the disk limit.
func (s *state) destination(p *part) int {
	best, bestRank := -1, 0
	for _, n := range s.open {
		if best >= 0 && bestRank == 0 && s.byLoad(n, best) > 0 || p.has(n) {
			continue
		}
		rank := 0
		if s.nodes[n].diskFor(p.Size, s.optional()) < 0 {
			if rank = 1; s.nodes[n].diskFor(p.Size, max(lastResort, s.goal.DiskLimit)) < 0 {
				continue
			}
		}
		if s.occupied(p, n) {
			rank += 2
		}
		if best < 0 || cmp.Or(rank-bestRank, s.byLoad(n, best)) < 0 {
			best, bestRank = n, rank
		}
	}
	return best
}

// occupied reports whether p keeps a replica in a node's rack.
func (s *state) occupied(p *part, node int) bool {
	return slices.ContainsFunc(p.slots, func(r slot) bool { return !s.nodes[r.node].leaving && s.nodes[r.node].rack == s.nodes[node].rack })
}

// spreadRacks moves replicas that share a rack to racks that have none.
func (s *state) spreadRacks(parts []part) {
	for i := range parts {
		p := &parts[i]
		for {
			from := -1
			for _, r := range p.slots {
				if s.inRack(p, r.node) > 1 && (from < 0 || s.byLoad(r.node, from) > 0) {
					from = r.node
				}
			}
			if from < 0 || p.Reassigning() || !slices.ContainsFunc(s.open, func(n int) bool { return s.inRack(p, n) == 0 }) {
				break
			}
			to := s.destination(p)
			if p.frozen != "" || to < 0 || s.occupied(p, to) {
				s.block(p, ForRacks, cmp.Or(p.frozen, "its replicas share a rack, and no broker in another rack has disk space"))
				break
			}
			s.moveIndexed(p, from, to, ForRacks)
		}
	}
}

// FormatBytes prints a size with a binary unit.
func FormatBytes(n int64) string {
	value, unit := float64(n), 0
	for ; value >= 1024 && unit < 5; unit++ {
		value /= 1024
	}
	if unit == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %ciB", value, " KMGTP"[unit])
}
