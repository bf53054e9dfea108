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

	var mean, lastingMean int64
	for _, n := range s.open {
		mean += s.nodes[n].bytes
		lastingMean += s.nodes[n].lasting
	}
	mean /= int64(len(s.open))
	lastingMean /= int64(len(s.open))
	tolerance := max(mean/100*tolerancePercent, toleranceBytes)

	// Only a difference that retention cannot undo counts (invariant 9).
	uneven := func(heavy, light int) bool {
		a, b := s.nodes[heavy].lasting, s.nodes[light].bytes
		return a-b > tolerance && (a > mean+tolerance || b < lastingMean-tolerance)
	}

	first := s.steps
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
		gap := s.nodes[heavy].lasting - s.nodes[light].bytes
		if q == nil || p.lasting() <= 2*(q.Size+q.Rise) || p.Size-q.lasting() > gap/2 {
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
		for len(disks) > 1 {
			u := unevenDirs(disks)
			if u.gap <= u.tolerance || disks[u.heavy].fileSystem == disks[u.light].fileSystem {
				break
			}
			if lists == nil {
				lists = s.replicasByNode()
			}

			i := slices.IndexFunc(lists[n], func(p *part) bool { return s.narrows(p, n, u) })
			if i < 0 {
				break
			}
			s.move(lists[n][i], n, slot{n, u.light}, ForBytes)
		}
	}
}

// dirGap is the directories of a broker that are furthest above and below their share.
type dirGap struct {
	heavy, light   int
	gap, tolerance int64 // bytes
}

// mostlyTransient is true of an empty partition too, which retention may just have emptied.
func (p *part) mostlyTransient() bool { return p.Transient >= p.lasting() }

// narrows reports whether p may move from the heavy directory of a node to the light one,
// and whether that still helps after retention has run.
func (s *state) narrows(p *part, node int, u dirGap) bool {
	if p.frozen != "" || p.Size == 0 || !slices.Contains(p.slots, slot{node, u.heavy}) {
		return false
	}
	heavy, light := &s.nodes[node].disks[u.heavy], &s.nodes[node].disks[u.light]
	if !light.fits(p.Partition, s.optional()) || !light.fitsRisen(p.Partition, s.optional()) {
		return false
	}

	// The size of such a log says little, so its move must even out the number of them too.
	if p.mostlyTransient() {
		left := float64(heavy.transientLogs-1) / float64(max(heavy.Total, 1))
		gained := float64(light.transientLogs+1) / float64(max(light.Total, 1))
		return p.Size <= u.gap/2 && left >= gained
	}

	gap := u.gap - heavy.transient - light.rise
	return gap > u.tolerance && p.Size <= gap/2
}

func unevenDirs(disks []disk) dirGap {
	var bytes, capacity float64
	count := 0
	for _, d := range disks {
		if d.accepts() {
			bytes, capacity, count = bytes+float64(d.bytes), capacity+float64(max(d.Total, 1)), count+1
		}
	}
	excess := func(i int) int64 { return disks[i].bytes - int64(bytes*float64(max(disks[i].Total, 1))/capacity) }

	heavy, light := -1, -1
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

	tolerance := 2 * max(int64(bytes)/int64(count)/100*tolerancePercent, toleranceBytes)
	return dirGap{heavy: heavy, light: light, gap: excess(heavy) - excess(light), tolerance: tolerance}
}
