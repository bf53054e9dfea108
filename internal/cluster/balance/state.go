package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// state is a cluster as it will be once the moves chosen so far have finished.
// Brokers and directories are referred to by index.
type state struct {
	goal    Goal
	nodes   []node
	open    []int // the nodes that may gain replicas
	parts   []part
	topics  [][]part // slices of parts
	blocked []Blocked
	steps   int // replica moves so far, to detect a fixed point
	topic   topicIndex
	visit   int   // counts the topics that eachTopic has visited
	failed  []int // by pair of nodes: the visit and cost at which a shift last failed

	classes []sizeClass // see sizeClasses
	class   *sizeClass  // set while evenTotals shifts replicas
}

type node struct {
	Broker
	rack     int
	open     bool
	leaving  bool
	degraded bool // a log directory has failed
	rebuilds bool // the replicas of that directory leave
	replicas int
	leaders  int // of partitions outside the snapshot
	bytes    int64
	lasting  int64  // bytes, less what is transient
	disks    []disk // never empty
}

// slot is the location of a replica.
type slot struct{ node, disk int }

type part struct {
	*Partition
	origin []slot // as in the snapshot
	slots  []slot
	frozen string // why it must not change (invariant 3)
	reason Reason // of its first change
}

func indexOf(slots []slot, node int) int {
	for i, r := range slots {
		if r.node == node {
			return i
		}
	}
	return -1
}

func (p *part) has(node int) bool { return indexOf(p.slots, node) >= 0 }
func (p *part) had(node int) bool { return indexOf(p.origin, node) >= 0 }

func newState(c *Cluster, g Goal) *state {
	g.DiskLimit = cmp.Or(g.DiskLimit, DefaultDiskLimit)
	s := &state{goal: g, parts: make([]part, len(c.Partitions))}

	index, racks := map[int32]int{}, map[string]int{}
	for i, b := range c.Brokers {
		n := node{Broker: b, rack: i, leaving: slices.Contains(g.Remove, b.ID)}
		if first, ok := racks[b.Rack]; ok {
			n.rack = first
		} else if b.Rack != "" {
			racks[b.Rack] = i
		}
		s.addDisks(&n)
		n.rebuilds = n.degraded && g.Rebuilds(b.ID)
		if n.open = b.Alive && !b.Cordoned && !n.leaving && slices.ContainsFunc(n.disks, disk.accepts); n.open {
			s.open = append(s.open, i)
		}
		index[b.ID], s.nodes = i, append(s.nodes, n)
	}

	first := 0
	for i := range c.Partitions {
		p := &s.parts[i]
		p.Partition = &c.Partitions[i]
		s.load(p, index)
		if i+1 == len(c.Partitions) || c.Partitions[i+1].Topic != p.Topic {
			s.topics, first = append(s.topics, s.parts[first:i+1]), i+1
		}
	}

	s.topic = newTopicIndex(s.nodes)
	s.failed = make([]int, len(s.nodes)*len(s.nodes))
	return s
}

// load adds a partition's replicas to the counts of their brokers.
func (s *state) load(p *part, index map[int32]int) {
	count := len(p.Replicas)
	both := make([]slot, 2*count)
	p.origin, p.slots = both[:count:count], both[count:]
	for i, id := range p.Replicas {
		r := slot{node: index[id]}
		n := &s.nodes[r.node]
		current, future := p.Log(id, false), p.Log(id, true)
		r.disk = n.diskOf(cmp.Or(future, current))
		if future != nil {
			n.disks[n.diskOf(current)].final -= p.Size
			p.frozen = "a log is moving between directories"
		}

		d := &n.disks[r.disk]
		catchingUp := current != nil && !slices.Contains(p.ISR, id)
		if future != nil || catchingUp || slices.Contains(p.Adding, id) {
			rest := p.Size
			if l := cmp.Or(future, current); l != nil {
				rest = max(0, rest-l.Size)
			}
			d.final += rest
			d.peak += rest + d.footprint(p.Partition) - p.Size
		}

		s.count(p, r, 1)
		p.origin[i], p.slots[i] = r, r
	}

	if i := slices.IndexFunc(p.slots, func(r slot) bool { return !s.leaves(p, r.node) && s.offline(p, r.node) }); i >= 0 && !s.shedsOffline(p) {
		p.frozen = fmt.Sprintf("its replica on broker %d is offline", p.Replicas[i])
	}

	for _, id := range p.Removing {
		n := &s.nodes[index[id]]
		n.disks[n.diskOf(p.Log(id, false))].final -= p.Size
	}

	switch {
	case p.Leader < 0 || count == 0 || !s.nodes[index[p.Leader]].Alive:
		p.frozen = fmt.Sprintf("it is offline, and only brokers %v may have all of its records", p.ISR)
	case p.Reassigning():
		p.frozen = "it is being reassigned"
	}
}

// offline reports whether p's replica on a node is on a dead broker or a failed directory.
func (s *state) offline(p *part, node int) bool {
	return !s.nodes[node].Alive || slices.Contains(p.Offline, s.nodes[node].ID)
}

// leaves reports whether the goal requires p's replica on a node to move.
func (s *state) leaves(p *part, node int) bool {
	n := &s.nodes[node]
	// Metadata can still list a replica as offline that has just got a new log.
	failed := n.rebuilds && slices.Contains(p.Offline, n.ID) && p.Log(n.ID, false) == nil
	return n.leaving || failed
}

// shedsOffline reports whether p reaches its new replication factor with replicas that are
// online and stay, so that the offline ones can be dropped.
func (s *state) shedsOffline(p *part) bool {
	factor, usable := s.goal.Factor(p.Partition), 0
	for _, r := range p.slots {
		if !s.nodes[r.node].leaving && !s.offline(p, r.node) {
			usable++
		}
	}
	return factor > 0 && usable >= factor
}

// canTake reports whether racks and disks allow an optional move of p's replica on from.
func (s *state) canTake(p *part, from, to int) bool {
	if p.frozen != "" || p.has(to) || s.nodes[to].degraded {
		return false
	}
	return s.keepsRacks(p, from, to) && s.nodes[to].diskFor(p.Partition, s.optional()) >= 0
}

// canMove is canTake for a move that only evens the cluster out.
func (s *state) canMove(p *part, from, to int) bool {
	return s.canTake(p, from, to) && s.nodes[to].disks[s.slotOn(p, to).disk].fitsRisen(p.Partition, s.optional())
}

// count adds a replica to (sign 1) or removes it from (sign -1) the sums of its broker and directory.
func (s *state) count(p *part, r slot, sign int) {
	n := &s.nodes[r.node]
	n.replicas += sign
	n.bytes += int64(sign) * p.Size
	n.lasting += int64(sign) * p.lasting()

	d := &n.disks[r.disk]
	d.logs += sign
	d.bytes += int64(sign) * p.Size
	d.transient += int64(sign) * p.Transient
	d.rise += int64(sign) * p.Rise
	if p.mostlyTransient() {
		d.transientLogs += sign
	}
}

// account is count for a change that the plan makes, which also takes or frees disk space.
func (s *state) account(p *part, r slot, sign int) {
	s.count(p, r, sign)

	d := &s.nodes[r.node].disks[r.disk]
	d.final += int64(sign) * p.Size
	if !slices.Contains(p.origin, r) {
		d.peak += int64(sign) * d.footprint(p.Partition)
	}
}

// slotOn returns where a new replica of p goes on a node that has space for it.
func (s *state) slotOn(p *part, node int) slot {
	n := &s.nodes[node]
	if i := indexOf(p.origin, node); i >= 0 && n.disks[p.origin[i].disk].fits(nil, s.optional()) {
		return p.origin[i]
	}
	for _, percent := range []int{s.optional(), s.goal.DiskLimit} {
		if d := n.diskFor(p.Partition, percent); d >= 0 {
			return slot{node, d}
		}
	}
	return slot{node, max(0, n.diskFor(p.Partition, s.ceiling(p)))}
}

// move replaces p's replica on from.
func (s *state) move(p *part, from int, to slot, why Reason) {
	i := indexOf(p.slots, from)
	s.account(p, p.slots[i], -1)
	p.slots[i] = to
	s.account(p, to, 1)
	p.reason = cmp.Or(p.reason, why)
	s.steps++
}

func (s *state) block(p *part, goal Reason, reason string) {
	s.blocked = append(s.blocked, Blocked{p.Topic, p.Partition.Partition, goal, reason})
}

// topicIndex lists one topic's replicas by node. It is reused from topic to topic.
type topicIndex struct {
	partitions int
	rackOf     []int
	inRack     []int // replicas by rack
	count      []int
	kept       [][]*part // replicas that the node has in the snapshot
	added      [][]*part // replicas that the plan adds, which move again at no cost
	left       [][]*part // replicas that the plan takes away; may have stale entries
	used       []int     // the nodes with entries
}

func newTopicIndex(nodes []node) topicIndex {
	n := len(nodes)
	t := topicIndex{inRack: make([]int, n), count: make([]int, n), kept: make([][]*part, n), added: make([][]*part, n), left: make([][]*part, n)}
	for _, node := range nodes {
		t.rackOf = append(t.rackOf, node.rack)
	}
	return t
}

// racksForbid reports whether any shift between two nodes would cost a partition a rack.
func (t *topicIndex) racksForbid(from, to int) bool {
	a, b := t.rackOf[from], t.rackOf[to]
	return a != b && t.inRack[b] >= t.partitions && t.inRack[a] <= t.partitions
}

func (t *topicIndex) list(p *part, node int) *[]*part {
	if p.had(node) {
		return &t.kept[node]
	}
	return &t.added[node]
}

func (t *topicIndex) add(p *part, node int) {
	t.inRack[t.rackOf[node]]++
	if t.count[node]++; t.count[node] == 1 {
		t.used = append(t.used, node)
	}
	if p.frozen == "" {
		list := t.list(p, node)
		*list = append(*list, p)
	}
}

func (t *topicIndex) remove(p *part, node int) {
	t.inRack[t.rackOf[node]]--
	t.count[node]--
	list := t.list(p, node)
	last := len(*list) - 1
	(*list)[slices.Index(*list, p)] = (*list)[last]
	*list = (*list)[:last]
	if p.had(node) {
		t.left[node] = append(t.left[node], p)
	}
}

// eachTopic calls f for each topic, with s.topic describing it.
func (s *state) eachTopic(f func(parts []part)) { s.eachOf(s.topics, f) }

// eachOf is eachTopic for some of the topics.
func (s *state) eachOf(topics [][]part, f func(parts []part)) {
	t := &s.topic
	for _, parts := range topics {
		s.visit++
		t.partitions = len(parts)
		for _, n := range t.used {
			t.inRack[t.rackOf[n]] = 0
			t.count[n], t.kept[n], t.added[n], t.left[n] = 0, t.kept[n][:0], t.added[n][:0], t.left[n][:0]
		}
		t.used = t.used[:0]
		for i := range parts {
			p := &parts[i]
			for _, r := range p.slots {
				t.add(p, r.node)
			}
			for _, r := range p.origin {
				if p.reason != "" && !p.has(r.node) {
					t.left[r.node], t.used = append(t.left[r.node], p), append(t.used, r.node)
				}
			}
		}
		f(parts)
	}
}

// moveIndexed is move for the topic of s.topic.
func (s *state) moveIndexed(p *part, from, to int, why Reason) {
	s.topic.remove(p, from)
	s.move(p, from, s.slotOn(p, to), why)
	s.topic.add(p, to)
}

// byLoad orders nodes by the replicas of the current topic, then by all replicas.
func (s *state) byLoad(a, b int) int {
	return cmp.Or(s.topic.count[a]-s.topic.count[b], s.nodes[a].replicas-s.nodes[b].replicas, a-b)
}
