package balance

import (
	"cmp"
	"slices"
)

// leaderGraph evens out preferred leaders by reordering replica lists. A leadership can
// pass only to another replica, so it looks for paths of brokers that each pass one on.
type leaderGraph struct {
	s       *state
	led     [][]*part // by node: the partitions whose leader may change
	load    []int
	allowed func(p *part, from, to int) bool
	changed func(p *part, from, to int)

	via   []*part // by node: the partition by which the search reached it
	seen  []bool
	queue []int
}

// evenLeaders evens out the preferred leaders per topic and then in total. Without
// Goal.Balance it reorders only partitions that change anyway.
func (s *state) evenLeaders() {
	if len(s.open) < 2 {
		return
	}
	n := len(s.nodes)
	g := &leaderGraph{s: s, led: make([][]*part, n), load: make([]int, n), via: make([]*part, n), seen: make([]bool, n)}
	for before := -1; before != s.steps; {
		before = s.steps
		g.allowed, g.changed = func(*part, int, int) bool { return true }, func(*part, int, int) {}
		for _, parts := range s.topics {
			if len(parts) > 1 {
				g.reset(parts)
				g.even()
			}
		}
		g.evenTotals()
	}
}

func (g *leaderGraph) reset(parts []part) {
	for n := range g.led {
		g.led[n], g.load[n] = g.led[n][:0], 0
	}
	for i := range parts {
		p := &parts[i]
		if len(p.slots) == 0 {
			continue
		}
		leader := p.slots[0].node
		g.load[leader]++
		if p.frozen == "" && (g.s.goal.Balance || p.reason != "") {
			g.led[leader] = append(g.led[leader], p)
		}
	}
}

func (g *leaderGraph) evenTotals() {
	type key struct {
		topic string
		node  int
	}
	perTopic := map[key]int{}
	for i := range g.s.parts {
		if p := &g.s.parts[i]; len(p.slots) > 0 {
			perTopic[key{p.Topic, p.slots[0].node}]++
		}
	}
	g.allowed = func(p *part, from, to int) bool { return perTopic[key{p.Topic, from}] > perTopic[key{p.Topic, to}] }
	g.changed = func(p *part, from, to int) { perTopic[key{p.Topic, from}]--; perTopic[key{p.Topic, to}]++ }
	g.reset(g.s.parts)
	for n := range g.load {
		g.load[n] += g.s.nodes[n].leaders
	}
	g.even()
}

// even passes leaderships on until no path connects loads that differ by two or more.
// Brokers below the mean are served first, so that few leaderships change twice.
func (g *leaderGraph) even() {
	sum, low, high := 0, unbounded, 0
	for _, n := range g.s.open {
		sum, low, high = sum+g.load[n], min(low, g.load[n]), max(high, g.load[n])
	}
	if high-low < 2 {
		return
	}
	order, mean := slices.Clone(g.s.open), sum/len(g.s.open)
	for _, limit := range []int{mean - 1, mean, unbounded} {
		for passed := true; passed; {
			insertionSort(order, func(a, b int) int { return g.load[b] - g.load[a] })
			clear(g.seen) // what a failed search has seen is useless to sources with less load
			passed = slices.ContainsFunc(order, func(from int) bool {
				most := min(limit, g.load[from]-2)
				return !g.seen[from] && most >= g.load[order[len(order)-1]] && g.pass(from, most)
			})
		}
	}
}

// pass searches breadth first for a broker with a load of at most most, and passes one
// leadership along the path.
func (g *leaderGraph) pass(source, most int) bool {
	g.queue, g.seen[source] = append(g.queue[:0], source), true
	for i := 0; i < len(g.queue); i++ {
		from := g.queue[i]
		for _, p := range g.led[from] {
			for _, r := range p.slots[1:] {
				to := r.node
				if g.seen[to] || !g.s.nodes[to].open || !g.allowed(p, from, to) {
					continue
				}
				g.seen[to], g.via[to], g.queue = true, p, append(g.queue, to)
				if g.load[to] <= most {
					for to != source {
						to = g.promote(g.via[to], to)
					}
					return true
				}
			}
		}
	}
	return false
}

// promote makes to the preferred leader of p and returns the previous one.
func (g *leaderGraph) promote(p *part, to int) int {
	from, at := p.slots[0].node, indexOf(p.slots, to)
	p.slots[0], p.slots[at] = p.slots[at], p.slots[0]
	list := g.led[from]
	list[slices.Index(list, p)] = list[len(list)-1]
	g.led[from], g.led[to] = list[:len(list)-1], append(g.led[to], p)
	g.load[from]--
	g.load[to]++
	g.changed(p, from, to)
	p.reason = cmp.Or(p.reason, ForLeaders)
	g.s.steps++
	return from
}
