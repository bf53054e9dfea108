package balance

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/internal/sys/prose"
)

// moveRequired takes a topic's replicas off leaving brokers and failed directories, and
// applies its new replication factor.
func (s *state) moveRequired(parts []part) {
	factor := s.goal.Factor(parts[0].Partition)
	for i := range parts {
		p := &parts[i]
		want := cmp.Or(max(factor, 0), len(p.slots))
		var why Reason
		switch {
		case slices.ContainsFunc(p.slots, func(r slot) bool { return s.nodes[r.node].leaving }):
			why = ForRemoval
		case want != len(p.slots):
			why = ForFactor
		case slices.ContainsFunc(p.slots, func(r slot) bool { return s.leaves(p, r.node) }):
			why = ForFailure
		default:
			continue
		}

		if p.Reassigning() && p.Leader >= 0 {
			continue // planned once its reassignment has finished
		}
		if why == ForFailure && s.rebuildInPlace(p) {
			continue
		}

		reason := cmp.Or(p.frozen, s.whyTooFew(p, want))
		if reason == "" && !s.resize(p, want, why) {
			reason = s.whyNoSpace(p)
		}
		if reason != "" {
			s.block(p, why, reason)
			s.freeze(p, reason)
			s.rebuildInPlace(p) // which a removal that is impossible must not prevent
		} else if slices.ContainsFunc(p.origin, func(r slot) bool { return s.nodes[r.node].open && s.offline(p, r.node) }) {
			s.freeze(p, "it is dropping an offline replica") // which must not be chosen again
		}
	}
}

// rebuildInPlace moves the replicas of p from failed directories to others of the same brokers,
// unless another broker serves as well. It reports whether it moved any.
func (s *state) rebuildInPlace(p *part) (moved bool) {
	leads := func(r slot) bool { return s.nodes[r.node].ID == p.Leader && !s.offline(p, r.node) }
	if !slices.ContainsFunc(p.slots, leads) {
		return false
	}
	for _, r := range p.origin {
		n := &s.nodes[r.node]
		failed := s.leaves(p, r.node) && n.disks[r.disk].Offline
		if !failed || !n.open || !n.CanRebuild {
			continue
		}
		if n.diskFor(p.Partition, s.ceiling(p)) < 0 || s.movesAsWell(p, r.node) {
			continue
		}
		s.freeze(p, "a replica is being rebuilt")
		s.move(p, r.node, s.slotOn(p, r.node), ForFailure)
		moved = true
	}
	return moved
}

// movesAsWell reports whether a broker without a failed directory can replace p's failed
// replica on a node, and keep the racks as even.
func (s *state) movesAsWell(p *part, node int) bool {
	if p.frozen != "" || len(p.Offline) > 1 { // several would compete for the same broker
		return false
	}
	to := s.destination(p)
	return to >= 0 && !s.nodes[to].degraded && s.inRack(p, to) <= s.inRack(p, node)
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

// whyTooFew explains why there are no want brokers for p, or returns "".
func (s *state) whyTooFew(p *part, want int) string {
	brokers, advice := 0, ""
	for _, r := range p.slots {
		if n := &s.nodes[r.node]; !s.leaves(p, r.node) {
			brokers++
		} else if !n.leaving {
			advice = fmt.Sprintf("; restart broker %d with an empty disk, or without its failed log directory", n.ID)
			if n.CanRebuild && n.diskFor(p.Partition, s.ceiling(p)) < 0 {
				advice = fmt.Sprintf("; replace the failed disk of broker %d, whose others lack the space", n.ID)
			}
		}
	}

	for _, n := range s.open {
		if brokers >= want {
			break
		}
		if !p.has(n) {
			brokers++
		}
	}

	if brokers < want {
		for _, n := range s.nodes {
			if !n.Alive && !n.leaving {
				advice += fmt.Sprintf("; broker %d is down", n.ID)
			}
		}
		return fmt.Sprintf("replication factor %d needs %d brokers, but only %d would be available%s", want, want, brokers, advice)
	}
	return ""
}

func (s *state) whyNoSpace(p *part) string {
	reason := fmt.Sprintf("no other broker has disk space for its %s", prose.Bytes(p.Size))
	if limit := s.ceiling(p); limit < lastResort {
		reason += fmt.Sprintf(": automatic moves stop at balance.disk.limit.percent=%d", limit)
	}
	return reason
}

// resize gives an unchanged p want replicas, none of which must leave. If the disks lack
// the space, it changes nothing and reports false.
func (s *state) resize(p *part, want int, why Reason) bool {
	p.reason = why
	for len(p.slots) > want {
		s.drop(p, slices.MaxFunc(p.slots, func(a, b slot) int {
			return cmp.Or(s.dispensable(p, a.node)-s.dispensable(p, b.node),
				s.inRack(p, a.node)-s.inRack(p, b.node), s.byLoad(a.node, b.node))
		}))
	}
	for i := range want {
		if i < len(p.slots) && !s.leaves(p, p.slots[i].node) {
			continue
		}
		switch to := s.destination(p); {
		case to < 0:
			s.restore(p)
			return false
		case i < len(p.slots):
			s.moveIndexed(p, p.slots[i].node, to, why)
		default:
			s.add(p, s.slotOn(p, to))
		}
	}
	return true
}

func (s *state) add(p *part, r slot) {
	p.slots = append(p.slots, r)
	s.account(p, r, 1)
	s.topic.add(p, r.node)
}

func (s *state) drop(p *part, r slot) {
	s.topic.remove(p, r.node)
	s.account(p, r, -1)
	p.slots = slices.DeleteFunc(p.slots, func(other slot) bool { return other == r })
}

// restore undoes the changes of p.
func (s *state) restore(p *part) {
	for len(p.slots) > 0 {
		s.drop(p, p.slots[0])
	}
	for _, r := range p.origin {
		s.add(p, r)
	}
	p.reason = ""
}

// dispensable ranks the replicas to drop: leaving or offline, then out of sync.
func (s *state) dispensable(p *part, node int) int {
	switch {
	case s.nodes[node].leaving || s.offline(p, node):
		return 2
	case !slices.Contains(p.ISR, s.nodes[node].ID):
		return 1
	}
	return 0
}

// destination returns the best broker for another replica of p, or -1 if none has space.
// It prefers, in this order, the rack with the fewest replicas of p, a broker whose directories
// all work, and a disk that stays below the limit.
func (s *state) destination(p *part) int {
	return s.bestOf(p, func(n int) bool { return !p.has(n) && !s.offline(p, n) })
}

// bestOf is destination among the nodes that are allowed.
func (s *state) bestOf(p *part, allowed func(node int) bool) int {
	best, bestRank := -1, 0
	for _, n := range s.open {
		outranked := best >= 0 && bestRank == 0 && s.byLoad(n, best) > 0
		if outranked || !allowed(n) {
			continue
		}
		rank := 4 * s.inRack(p, n)
		if s.nodes[n].degraded {
			rank += 2
		}
		if s.nodes[n].diskFor(p.Partition, s.optional()) < 0 {
			if rank++; s.nodes[n].diskFor(p.Partition, s.ceiling(p)) < 0 {
				continue
			}
		}
		if best < 0 || cmp.Or(rank-bestRank, s.byLoad(n, best)) < 0 {
			best, bestRank = n, rank
		}
	}
	return best
}
