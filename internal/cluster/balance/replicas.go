package balance

import (
	"fmt"
	"math/bits"
	"slices"
)

// The cost of a shift is the number of copies that it adds to the plan.
const (
	free    = 0
	oneCopy = 1
	detour  = 2
)

// smallReplica is the size up to which the automatic mode copies a replica for the totals alone.
const smallReplica = 16 << 20

// evenReplicas evens out replicas per topic and then in total. Without Goal.Balance it
// only redirects copies that the plan makes anyway.
func (s *state) evenReplicas() {
	if len(s.open) < 2 {
		return
	}
	most := free
	if s.goal.Balance {
		most = detour
	}
	for before := -1; before != s.steps; {
		before = s.steps
		s.eachTopic(func(parts []part) { s.evenTopic(parts, most) })
		for _, class := range s.sizeClasses() {
			s.class = &class
			s.evenTotals(min(most, oneCopy))
		}
		s.class = nil
	}
}

// sizeClass is the partitions whose sizes are within a factor of four.
type sizeClass struct {
	rank   int
	topics [][]part // that have such a partition
}

// sizeRank is 0 below 64 KiB.
func sizeRank(size int64) int { return (bits.Len64(uint64(size)>>16) + 1) / 2 }

// sizeClasses returns the classes that have partitions, smallest first. Any topic can even out the
// totals, so evenTotals tries the small partitions of all topics before it copies a larger one.
func (s *state) sizeClasses() []sizeClass {
	if s.classes != nil {
		return s.classes
	}

	var byRank [32][][]part
	for _, parts := range s.topics {
		var listed [len(byRank)]bool
		for i := range parts {
			if rank := sizeRank(parts[i].Size); !listed[rank] {
				listed[rank] = true
				byRank[rank] = append(byRank[rank], parts)
			}
		}
	}

	for rank, topics := range byRank {
		if len(topics) > 0 {
			s.classes = append(s.classes, sizeClass{rank, topics})
		}
	}
	return s.classes
}

// evenTopic shifts replicas between brokers whose counts of the topic differ by two or more.
func (s *state) evenTopic(parts []part, most int) {
	if len(parts) < 2 {
		return
	}

	count, order := s.topic.count, slices.Clone(s.open)
	shiftOne := func(most int) bool {
		for _, from := range slices.Backward(order) {
			for _, to := range order {
				if count[from]-count[to] < 2 {
					break
				}
				if s.shift(from, to, most) {
					return true
				}
			}
		}
		return false
	}

	for {
		low, high := count[order[0]], 0
		for _, n := range order {
			low, high = min(low, count[n]), max(high, count[n])
		}
		if high-low < 2 {
			return
		}

		insertionSort(order, s.byLoad)
		if !shiftOne(min(most, oneCopy)) && (most < detour || !shiftOne(detour)) {
			return
		}
	}
}

// insertionSort is linear on a list in which few elements have changed.
func insertionSort(list []int, compare func(a, b int) int) {
	for i := 1; i < len(list); i++ {
		for j := i; j > 0 && compare(list[j-1], list[j]) > 0; j-- {
			list[j-1], list[j] = list[j], list[j-1]
		}
	}
}

// evenTotals shifts replicas between brokers whose totals differ by two or more. It
// first moves only from above the mean to below it, so that no broker both gains and
// loses. Racks may keep brokers from the cluster's mean, so each rack's mean is next.
func (s *state) evenTotals(most int) {
	groups := [][]int{s.open}
	racks := make([][]int, len(s.nodes))
	for _, n := range s.open {
		racks[s.nodes[n].rack] = append(racks[s.nodes[n].rack], n)
	}
	for _, rack := range racks {
		if len(rack) > 1 && len(rack) < len(s.open) {
			groups = append(groups, rack)
		}
	}
	for _, group := range groups {
		s.shiftTotals(group, 0, unbounded, free)
		sum := 0
		for _, n := range group {
			sum += s.nodes[n].replicas
		}
		floor, ceiling := sum/len(group), (sum+len(group)-1)/len(group)
		for _, bounds := range [][2]int{{ceiling, floor}, {ceiling, ceiling}, {floor, floor}} {
			s.shiftTotals(group, bounds[0], bounds[1], most)
		}
	}
	s.shiftTotals(s.open, 0, unbounded, most)
}

const unbounded = 1 << 30

// shiftTotals makes one pass over the topics, shifting from brokers with more than
// above replicas to brokers with fewer than below.
func (s *state) shiftTotals(group []int, above, below, most int) {
	order, count := slices.Clone(group), s.topic.count
	total := func(n int) int { return s.nodes[n].replicas }
	var racks []int
	for _, n := range group {
		racks = append(racks, s.nodes[n].rack)
	}
	racks = slices.Compact(slices.Sorted(slices.Values(racks)))

	// A topic with one replica of each partition in each rack moves only within racks.
	pinned := func() bool {
		return len(racks) > 1 && !slices.ContainsFunc(racks, func(rack int) bool { return s.topic.inRack[rack] != s.topic.partitions })
	}
	useful := func(from, to int) bool { return total(from) > above && total(to) < below && total(from)-total(to) >= 2 }
	sort := func() bool {
		insertionSort(order, func(a, b int) int { return total(a) - total(b) })
		return useful(order[len(order)-1], order[0])
	}

	shiftOne := func() bool {
		for _, from := range slices.Backward(order) {
			if !useful(from, order[0]) {
				break
			}
			for _, to := range order {
				if count[from] == 0 || !useful(from, to) {
					break
				}
				if count[from] > count[to] && s.shift(from, to, most) {
					return true
				}
			}
		}
		return false
	}

	uneven := sort()
	if !uneven {
		return
	}
	s.eachOf(s.class.topics, func(parts []part) {
		if pinned() || most == free && !slices.ContainsFunc(parts, func(p part) bool { return p.reason != "" }) {
			return
		}
		for uneven && shiftOne() {
			uneven = sort()
		}
	})
}

// shift gives to one more replica of the current topic and from one fewer, as cheaply
// as possible and for at most the given cost. It reports whether it could.
// A pair that fails is not tried again during this visit of the topic.
func (s *state) shift(from, to, most int) bool {
	failed, attempt := &s.failed[from*len(s.nodes)+to], s.visit*(detour+1)+most
	if *failed >= attempt || s.topic.racksForbid(from, to) {
		return false
	}
	shifted := s.tryShift(from, to, most)
	if !shifted {
		*failed = attempt
	}
	return shifted
}

func (s *state) tryShift(from, to, most int) bool {
	t := &s.topic
	if p := s.movable(t.added[from], from, to); p != nil {
		s.moveIndexed(p, from, to, ForReplicas)
		return true
	}

	// A replica that left to can return, if from supplies its destination instead.
	for _, p := range t.left[to] {
		for _, r := range p.slots {
			if via := r.node; via != from && !p.had(via) && s.relay(p, from, via, to) {
				return true
			}
		}
	}

	if most == free {
		return false
	}
	if p := s.movable(t.kept[from], from, to); p != nil {
		s.moveIndexed(p, from, to, ForReplicas)
		return true
	}

	if most < detour {
		return false
	}
	for _, via := range s.open {
		if via == from || via == to {
			continue
		}
		for _, list := range [][]*part{t.added[via], t.kept[via]} {
			if p := s.movable(list, via, to); p != nil && s.relay(p, from, via, to) {
				return true
			}
		}
	}
	return false
}

// relay moves p from via to to, and another partition from from to via.
func (s *state) relay(p *part, from, via, to int) bool {
	if !s.canMove(p, via, to) {
		return false
	}
	q := s.movable(s.topic.added[from], from, via)
	if q == nil {
		q = s.movable(s.topic.kept[from], from, via)
	}
	if q == nil || !s.fitTogether(p, to, q, via) {
		return false
	}
	s.moveIndexed(p, via, to, ForReplicas)
	s.moveIndexed(q, from, via, ForReplicas)
	return true
}

// movable returns the smallest partition of list that may move, or nil.
func (s *state) movable(list []*part, from, to int) (smallest *part) {
	if len(list) == 0 || s.nodes[to].diskFor(nil, s.optional()) < 0 {
		return nil
	}

	for _, p := range list {
		smaller := smallest == nil || p.Size < smallest.Size
		if !smaller || s.tooLargeForTotals(p, from, to) || !s.canMove(p, from, to) {
			continue
		}
		smallest = p

		// A copy that the plan makes anyway goes elsewhere at no cost.
		if p.Size == 0 || !p.had(from) {
			break
		}
	}
	return smallest
}

// tooLargeForTotals reports whether evenTotals, if it is running, must leave p's replica on from.
func (s *state) tooLargeForTotals(p *part, from, to int) bool {
	if s.class == nil || !p.had(from) {
		return false
	}
	if sizeRank(p.Size) > s.class.rank {
		return true
	}

	// Topics that come and go keep changing the totals, which alone are not worth a large copy.
	evensBytes := s.nodes[from].bytes-s.nodes[to].bytes >= 2*p.Size
	return s.goal.automatic() && p.Size > smallReplica && !evensBytes
}

// reportUnfilled names a move for each broker that its disks keep below the others.
func (s *state) reportUnfilled() {
	for _, to := range s.open {
		from := slices.MaxFunc(s.open, func(a, b int) int { return s.nodes[a].replicas - s.nodes[b].replicas })
		if s.nodes[to].diskFor(nil, s.optional()) >= 0 || s.nodes[from].replicas-s.nodes[to].replicas < 2 {
			continue
		}
		for i := range s.parts {
			if p := &s.parts[i]; p.has(from) && !p.has(to) && s.keepsRacks(p, from, to) {
				s.block(p, ForReplicas, fmt.Sprintf("broker %d has too few replicas, but its disks are more than %d%% full; free space, or raise --disk-limit or balance.disk.limit.percent", s.nodes[to].ID, s.optional()))
				break
			}
		}
	}
}
