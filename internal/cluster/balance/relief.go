package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// emptyCordoned moves every log out of the cordoned directories, largest first.
func (s *state) emptyCordoned() {
	var lists [][]*part
	for n := range s.nodes {
		for i, d := range s.nodes[n].disks {
			// moveRequired has dealt with leaving brokers and failed directories.
			if !d.Cordoned || d.Offline || s.nodes[n].leaving {
				continue
			}
			if lists == nil {
				lists = s.replicasByNode()
			}

			for _, p := range lists[n] {
				if slices.Contains(p.slots, slot{n, i}) && !s.evacuate(p, n) {
					s.block(p, ForCordon, cmp.Or(p.frozen, s.whyNoDirectory(p, n)))
				}
			}
		}
	}
}

// evacuate is moveOut for a move that is required, and so may exceed the disk limit (invariant 7).
func (s *state) evacuate(p *part, from int) bool {
	if p.frozen != "" {
		return false
	}
	if s.moveOut(p, from, ForCordon) {
		return true
	}

	to := from
	if s.nodes[from].diskFor(p.Partition, s.ceiling(p)) < 0 {
		to = s.replacement(p, from)
	}
	if to < 0 {
		return false
	}
	s.move(p, from, s.slotOn(p, to), ForCordon)
	return true
}

// replacement returns the best broker for p's replica on from, or -1.
func (s *state) replacement(p *part, from int) int {
	asEven := func(n int) bool { return !p.has(n) && !s.offline(p, n) && s.keepsRacks(p, from, n) }
	if to := s.bestOf(p, asEven); to >= 0 {
		return to
	}
	return s.destination(p)
}

func (s *state) whyNoDirectory(p *part, from int) string {
	if slices.ContainsFunc(s.open, func(n int) bool { return n == from || !p.has(n) }) {
		return "no other directory or broker has disk space for it"
	}
	return fmt.Sprintf("broker %d has no other directory for it, and no other broker can take another replica", s.nodes[from].ID)
}

func (d *disk) above(percent int) bool { return d.Total > 0 && d.final > d.Total/100*int64(percent) }

// relieveDisks moves logs off the disks that are above the limit.
func (s *state) relieveDisks() {
	var lists [][]*part
	for _, n := range s.open {
		for i, d := range s.nodes[n].disks {
			if !d.above(s.goal.DiskLimit) {
				continue
			}
			if lists == nil {
				lists = s.replicasByNode()
			}
			s.relieve(slot{n, i}, lists[n])
		}
	}
}

// relieve moves logs out of one directory, in the order of parts, until its disk is within the limit.
func (s *state) relieve(from slot, parts []*part) {
	n := &s.nodes[from.node]
	d := &n.disks[from.disk]

	var stuck *part
	for _, p := range parts {
		if p.Size == 0 || !slices.Contains(p.slots, from) {
			continue
		}
		if !s.moveOut(p, from.node, ForDisk) {
			stuck = cmp.Or(stuck, p)
		}
		if !d.above(s.goal.DiskLimit) {
			return
		}
	}

	if stuck != nil {
		why := cmp.Or(stuck.frozen, "no other directory or broker can take the partition")
		s.block(stuck, ForDisk, fmt.Sprintf("%s on broker %d stays above %d%% full: %s", d.Path, n.ID, s.goal.DiskLimit, why))
	}
}

// moveOut moves a replica to another directory of its broker, or else to another broker.
func (s *state) moveOut(p *part, from int, why Reason) bool {
	if p.frozen != "" {
		return false
	}
	if d := s.nodes[from].diskFor(p.Partition, s.optional()); d >= 0 {
		s.move(p, from, slot{from, d}, why)
		return true
	}

	best := -1
	for _, n := range s.open {
		if (best < 0 || s.nodes[n].bytes < s.nodes[best].bytes) && s.canTake(p, from, n) {
			best = n
		}
	}
	if best >= 0 {
		s.move(p, from, s.slotOn(p, best), why)
	}
	return best >= 0
}
