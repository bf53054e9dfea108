package group

import "slices"

// Equal totals can hide that one member has all of a busy topic and another all of an idle one. So the
// members that gain or lose partitions anyway trade them, one for one. A trade keeps every total, adds no
// move, and lowers the sum of the squares of what each member has of each topic, so the trading ends.

// The search for trades is quadratic at worst, and other groups wait for it. After this many
// steps the assignment stays as it is, which is valid after every trade.
const (
	minSpreadSteps          = 100_000
	spreadStepsPerPartition = 200
)

// holding counts a member's partitions of one topic.
type holding struct {
	topic      *sharedTopic
	had, count int // in the previous target, and in this one
}

// movesToGive returns how the number of moves changes if the member has one fewer.
func (h holding) movesToGive() int {
	if h.count > h.had {
		return 0
	}
	return 1
}

// movesToTake returns how the number of moves changes if the member has one more.
func (h holding) movesToTake() int {
	if h.count < h.had {
		return -1
	}
	return 0
}

// trader is a member whose target changes.
type trader struct {
	*share
	holdings []holding // in the order of the topics' ranks
	next     int       // the holding at which the last search succeeded, and the next one starts
}

func (m *trader) search(t *sharedTopic) (int, bool) {
	return slices.BinarySearchFunc(m.holdings, t.rank, func(h holding, rank int) int { return h.topic.rank - rank })
}

func (m *trader) holdingOf(t *sharedTopic) holding {
	if i, ok := m.search(t); ok {
		return m.holdings[i]
	}
	return holding{topic: t}
}

// edit returns the holding of a topic, which is valid until the next call.
func (m *trader) edit(t *sharedTopic) *holding {
	i, ok := m.search(t)
	if !ok {
		m.holdings = slices.Insert(m.holdings, i, holding{topic: t})
	}
	return &m.holdings[i]
}

// spreader is the state of spreadTopics.
type spreader struct {
	traders []*trader
	byRank  []*trader // nil for a member whose target stays
	steps   int       // that are left

	candidates []candidate // of the topic that is being spread

	// These have an element for each topic.
	ceilings []int  // the highest total with which a member may have the topic, or level would move it again
	crowded  []bool // a trader may have two of its partitions
	traded   []bool
}

// spreadTopics changes the owners of a balanced assignment, until no trade between two members
// spreads the topics better.
func spreadTopics(topics []*sharedTopic, members, partitions int) {
	if len(topics) < 2 {
		return
	}
	s := newSpreader(topics, members)
	s.steps = minSpreadSteps + spreadStepsPerPartition*partitions

	// A trade for one topic can make room for another that was already tried.
	for again := true; again; {
		again = false
		for _, t := range topics {
			if s.crowded[t.rank] && s.steps > 0 && s.spread(t) {
				again = true
			}
		}
	}

	for _, t := range topics {
		if s.traded[t.rank] {
			s.chooseOwners(t)
		}
	}
}

func newSpreader(topics []*sharedTopic, members int) *spreader {
	s := &spreader{
		byRank:   make([]*trader, members),
		ceilings: make([]int, len(topics)),
		crowded:  make([]bool, len(topics)),
		traded:   make([]bool, len(topics)),
	}
	for _, t := range topics {
		s.ceilings[t.rank] = t.least().count + 1
		for p, owner := range t.owners {
			if previous := t.previous[p]; previous != owner {
				s.addTrader(previous, len(topics))
				s.addTrader(owner, len(topics))
			}
		}
	}

	for _, t := range topics {
		for p, owner := range t.owners {
			if m := s.byRank[owner.rank]; m != nil {
				s.count(m, t, 1)
			}
			if previous := t.previous[p]; previous != nil && s.byRank[previous.rank] != nil {
				s.byRank[previous.rank].edit(t).had++
			}
		}
	}
	return s
}

func (s *spreader) addTrader(member *share, topics int) {
	if member == nil || s.byRank[member.rank] != nil {
		return
	}
	m := &trader{share: member, holdings: make([]holding, 0, min(member.count, topics))}
	s.byRank[member.rank] = m
	s.traders = append(s.traders, m)
}

// count adds n to what a member has of a topic.
func (s *spreader) count(m *trader, t *sharedTopic, n int) {
	h := m.edit(t)
	h.count += n
	if h.count > 1 {
		s.crowded[t.rank] = true
	}
}

func (s *spreader) mayHave(m *trader, t *sharedTopic) bool {
	return m.count <= s.ceilings[t.rank] && m.cohort.topics[t.id]
}

// candidate is a trader that may have the topic which is being spread.
type candidate struct {
	member *trader
	has    int // of that topic
}

// spread makes the trades in which a member gives a partition of t to one that has at least two fewer.
// Every trade that helps has such a side. It reports whether there was any.
func (s *spreader) spread(t *sharedTopic) (improved bool) {
	s.candidates = s.candidates[:0]
	for _, m := range s.traders {
		if s.mayHave(m, t) {
			s.candidates = append(s.candidates, candidate{m, m.holdingOf(t).count})
		}
	}

	for s.steps > 0 && s.tradeRound(t) {
		improved = true
	}
	return improved
}

// tradeRound pairs the candidates that have the most of t with those that have the fewest, each at most once.
func (s *spreader) tradeRound(t *sharedTopic) (improved bool) {
	unpaired := s.candidates
	slices.SortFunc(unpaired, func(a, b candidate) int { return a.has - b.has })
	s.steps -= len(unpaired)

	for len(unpaired) > 1 && s.steps > 0 {
		from := &unpaired[len(unpaired)-1]
		unpaired = unpaired[:len(unpaired)-1]
		for i := 0; i < len(unpaired) && from.has-unpaired[i].has >= 2; i++ {
			to := unpaired[i]
			if !s.trade(from.member, to.member, t) {
				continue
			}

			// The taker leaves at the front, so that the others stay sorted.
			from.has--
			to.has++
			copy(unpaired[1:], unpaired[:i])
			unpaired[0] = to
			unpaired = unpaired[1:]
			improved = true
			break
		}
	}
	return improved
}

// trade has a give a partition of t to b, if b has one of another topic that is worth returning.
func (s *spreader) trade(a, b *trader, t *sharedTopic) bool {
	given, taken := a.holdingOf(t), b.holdingOf(t)
	moves := given.movesToGive() + taken.movesToTake()
	gain := given.count - taken.count - 1 // half of what the sum of squares falls by

	for i := range b.holdings {
		s.steps--
		at := (b.next + i) % len(b.holdings)
		offered := b.holdings[at]
		other := offered.topic
		if other == t || offered.count == 0 {
			continue
		}

		received := a.holdingOf(other)
		addsMoves := moves+offered.movesToGive()+received.movesToTake() > 0
		helps := gain+offered.count-received.count-1 > 0
		if addsMoves || !helps || !s.mayHave(a, other) {
			continue
		}

		s.count(a, t, -1)
		s.count(b, t, 1)
		s.count(b, other, -1)
		s.count(a, other, 1)
		s.traded[t.rank], s.traded[other.rank] = true, true
		b.next = at
		return true
	}
	return false
}

// chooseOwners divides the traders' partitions of a topic by their new counts, which it uses up.
func (s *spreader) chooseOwners(t *sharedTopic) {
	var free []int
	for p, owner := range t.owners {
		if s.byRank[owner.rank] == nil {
			continue
		}

		// The previous owner of a trader's partition is a trader too.
		previous := t.previous[p]
		if previous == nil || s.byRank[previous.rank].holdingOf(t).count == 0 {
			free = append(free, p)
			continue
		}
		t.owners[p] = previous
		s.byRank[previous.rank].edit(t).count--
	}

	for _, m := range s.traders {
		for range m.holdingOf(t).count {
			t.owners[free[0]] = m.share
			free = free[1:]
		}
	}
}
