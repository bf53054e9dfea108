package balance

import (
	"cmp"
	"slices"
)

// inRack counts the replicas of p in a node's rack, other than those that must leave.
func (s *state) inRack(p *part, node int) (n int) {
	for _, r := range p.slots {
		if s.nodes[r.node].rack == s.nodes[node].rack && !s.leaves(p, r.node) {
			n++
		}
	}
	return n
}

// keepsRacks reports whether p is no less even over the racks with a replica on to instead of from.
func (s *state) keepsRacks(p *part, from, to int) bool {
	return s.nodes[from].rack == s.nodes[to].rack || s.inRack(p, to) < s.inRack(p, from)
}

// spreadRacks moves replicas to racks that have at least two fewer of their partition.
func (s *state) spreadRacks(parts []part) {
	for i := range parts {
		for p := &parts[i]; len(p.slots) > 1 && !p.Reassigning(); {
			from := slices.MaxFunc(p.slots, func(a, b slot) int {
				return cmp.Or(s.inRack(p, a.node)-s.inRack(p, b.node), s.byLoad(a.node, b.node))
			}).node
			most := s.inRack(p, from)
			better := func(n int) bool { return !p.has(n) && !s.nodes[n].degraded && s.inRack(p, n) <= most-2 }
			if most < 2 || !slices.ContainsFunc(s.open, better) {
				break
			}
			to := s.bestOf(p, func(n int) bool { return better(n) && !s.offline(p, n) })
			if p.frozen != "" || to < 0 {
				s.block(p, ForRacks, cmp.Or(p.frozen, "its replicas share a rack, and no broker in another rack has disk space"))
				break
			}
			s.moveIndexed(p, from, to, ForRacks)
		}
	}
}

// Exposure is a partition with more replicas in one rack than the brokers make necessary.
type Exposure struct {
	*Partition
	Rack      string
	Survivors int // its replicas outside of Rack
}

// Exposures returns the partitions that a better placement would leave with more replicas
// after the loss of a rack. It disregards disk space.
func Exposures(c *Cluster) (all []Exposure) {
	s := newState(c, Goal{})
	places := make([]int, len(s.nodes)) // by rack: the brokers that could have a replica
	for i := range s.parts {
		p := &s.parts[i]
		if len(p.slots) < 2 {
			continue
		}
		worst := slices.MaxFunc(p.slots, func(a, b slot) int { return s.inRack(p, a.node) - s.inRack(p, b.node) }).node
		most := s.inRack(p, worst)
		if most < 2 {
			continue
		}
		clear(places)
		room := 0 // with at most most-1 in each rack
		for n := range s.nodes {
			node := &s.nodes[n]
			if candidate := p.has(n) || node.open && !node.degraded; candidate && places[node.rack] < most-1 {
				places[node.rack]++
				room++
			}
		}
		if room >= len(p.slots) {
			all = append(all, Exposure{p.Partition, s.nodes[worst].Rack, len(p.slots) - most})
		}
	}
	return all
}
