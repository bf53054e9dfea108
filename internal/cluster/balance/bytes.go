package balance

import (
	"cmp"
	"slices"
)

// Bytes are evened out only beyond both tolerances, because sizes never stop changing.
const (
	tolerancePercent = 10
	toleranceBytes   = 256 << 20
	// swapPartners bounds the brokers that an uneven broker is tried with in one round.
	swapPartners = 4
)

func largestFirst(a, b *part) int {
	if a.Size != b.Size {
		return cmp.Compare(b.Size, a.Size)
	}
	return ComparePartitions(a.TopicPartition, b.TopicPartition)
}

// replicasByNode lists each node's partitions, the largest first.
func (s *state) replicasByNode() [][]*part {
	order := make([]*part, len(s.parts))
	for i := range s.parts {
		order[i] = &s.parts[i]
	}
	slices.SortFunc(order, largestFirst)
	lists := make([][]*part, len(s.nodes))
	for _, p := range order {
		for _, r := range p.slots {
			lists[r.node] = append(lists[r.node], p)
		}
	}
	return lists
}

// evenBytes swaps large replicas for small ones, which keeps the counts even. It reports
// whether it changed anything.
func (s *state) evenBytes() bool {
	if len(s.open) < 2 {
		return false
	}
	var sum int64
	for _, n := range s.open {
		sum += s.nodes[n].bytes
	}
	mean, first := sum/int64(len(s.open)), s.steps
	tolerance := max(mean/100*tolerancePercent, toleranceBytes)
	uneven := func(heavy, light int) bool {
		a, b := s.nodes[heavy].bytes, s.nodes[light].bytes
		return a-b > tolerance && (a > mean+tolerance || b < mean-tolerance)
	}
	order := slices.Clone(s.open)
	var lists [][]*part
	for before := -1; before != s.steps; {
		before = s.steps
		slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(s.nodes[b].bytes, s.nodes[a].bytes), a-b) })
		for _, heavy := range order {
			tried := 0
			for _, light := range slices.Backward(order) {
				if tried == swapPartners || !uneven(heavy, light) {
					continue
				}
				if lists == nil {
					lists = s.replicasByNode()
				}
				tried++
				s.swap(heavy, light, lists, uneven)
			}
		}
	}
	return s.steps != first
}

// swap exchanges replicas between two brokers while they are uneven. The two are of one
// topic, or else each leaves the broker that has more of its topic.
func (s *state) swap(heavy, light int, lists [][]*part, uneven func(heavy, light int) bool) {
	surplus := map[string]int{} // of heavy over light
	for _, p := range lists[heavy] {
		surplus[p.Topic]++
	}
	small := map[string][]*part{} // light's candidates by topic, the smallest first
	var others []*part
	for _, q := range slices.Backward(lists[light]) {
		surplus[q.Topic]--
		if s.canMove(q, light, heavy) {
			small[q.Topic], others = append(small[q.Topic], q), append(others, q)
		}
	}
	changed := false
	for _, p := range lists[heavy] {
		if !uneven(heavy, light) {
			break
		}
		if !s.canMove(p, heavy, light) {
			continue
		}
		q := firstOf(small, p.Topic, func(q *part) bool { return s.canMove(q, light, heavy) })
		for surplus[p.Topic] > 0 && len(others) > 0 && (surplus[others[0].Topic] >= 0 || !s.canMove(others[0], light, heavy)) {
			others = others[1:]
		}
		if surplus[p.Topic] > 0 && len(others) > 0 && (q == nil || others[0].Size < q.Size) {
			q = others[0]
		}
		// The gain must be worth the two copies, and must not reverse the imbalance.
		if q == nil || p.Size <= 2*q.Size || p.Size-q.Size > (s.nodes[heavy].bytes-s.nodes[light].bytes)/2 {
			continue
		}
		if !s.fitTogether(p, light, q, heavy) {
			continue
		}
		s.move(p, heavy, s.slotOn(p, light), ForBytes)
		s.move(q, light, s.slotOn(q, heavy), ForBytes)
		surplus[p.Topic] -= 2
		surplus[q.Topic] += 2
		changed = true
	}
	if changed {
		both := slices.Concat(lists[heavy], lists[light])
		slices.SortFunc(both, largestFirst)
		both = slices.Compact(both)
		for _, n := range []int{heavy, light} {
			lists[n] = slices.DeleteFunc(slices.Clone(both), func(p *part) bool { return !p.has(n) })
		}
	}
}

// firstOf drops a topic's candidates up to the first that is usable, and returns that.
func firstOf(candidates map[string][]*part, topic string, usable func(*part) bool) *part {
	list := candidates[topic]
	i := slices.IndexFunc(list, usable)
	if i < 0 {
		delete(candidates, topic)
		return nil
	}
	candidates[topic] = list[i:]
	return list[i]
}

// evenDirs evens out the bytes in each broker's directories, in proportion to their disks.
func (s *state) evenDirs() {
	var lists [][]*part
	for _, n := range s.open {
		disks := s.nodes[n].disks
		for moved := len(disks) > 1; moved; {
			moved = false
			heavy, light, gap := unevenDirs(disks)
			if gap == 0 || disks[heavy].fileSystem == disks[light].fileSystem {
				break
			}
			if lists == nil {
				lists = s.replicasByNode()
			}
			for _, p := range lists[n] {
				if p.frozen == "" && p.Size > 0 && p.Size <= gap/2 && slices.Contains(p.slots, slot{n, heavy}) && disks[light].fits(p.Partition, s.optional()) {
					s.move(p, n, slot{n, light}, ForBytes)
					moved = true
					break
				}
			}
		}
	}
}

// unevenDirs returns the directories furthest above and below their share, and the
// distance between them. gap is 0 within the tolerances.
func unevenDirs(disks []disk) (heavy, light int, gap int64) {
	var bytes, capacity float64
	count := 0
	for _, d := range disks {
		if d.accepts() {
			bytes, capacity, count = bytes+float64(d.bytes), capacity+float64(max(d.Total, 1)), count+1
		}
	}
	excess := func(i int) int64 { return disks[i].bytes - int64(bytes*float64(max(disks[i].Total, 1))/capacity) }
	heavy, light = -1, -1
	for i, d := range disks {
		if !d.accepts() {
			continue
		}
		if heavy < 0 || excess(i) > excess(heavy) {
			heavy = i
		}
		if light < 0 || excess(i) < excess(light) {
			light = i
		}
	}
	if gap = excess(heavy) - excess(light); gap <= 2*max(int64(bytes)/int64(count)/100*tolerancePercent, toleranceBytes) {
		gap = 0
	}
	return heavy, light, gap
}
