package balance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// eachSeed runs f on fixed seeds, or on BARNABAS_SEED alone. The soak run adds more.
func eachSeed(t *testing.T, f func(t *testing.T, r *rand.Rand)) {
	first, count := uint64(1), uint64(300)
	if os.Getenv("BARNABAS_SOAK") != "" {
		count = 5000
	}
	if seed, err := strconv.ParseUint(os.Getenv("BARNABAS_SEED"), 10, 64); err == nil {
		first, count = seed, 1
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { f(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func newCluster(brokers, racks int) *Cluster {
	c := &Cluster{}
	for id := range brokers {
		c.Brokers = append(c.Brokers, Broker{ID: int32(id), Alive: true})
		if racks > 0 {
			c.Brokers[id].Rack = fmt.Sprint("rack", id%racks)
		}
	}
	return c
}

func (c *Cluster) add(topic string, size int64, lists ...[]int32) {
	for i, replicas := range lists {
		c.Partitions = append(c.Partitions, Partition{Topic: topic, Partition: int32(i),
			Replicas: replicas, ISR: replicas, Leader: replicas[0], Size: size})
	}
}

// fill adds topics at random on the first brokers.
func (c *Cluster) fill(r *rand.Rand, brokers, topics int, partitions, factor func() int) {
	for topic := range topics {
		lists, n := make([][]int32, partitions()), factor()
		for i := range lists {
			for len(lists[i]) < n {
				if id := int32(r.IntN(brokers)); !slices.Contains(lists[i], id) {
					lists[i] = append(lists[i], id)
				}
			}
		}
		c.add(fmt.Sprintf("t%06d", topic), 1000, lists...)
	}
}

func randomCluster(r *rand.Rand, racks int) *Cluster {
	brokers := 4 + r.IntN(9)
	c := newCluster(brokers, racks)
	c.fill(r, max(3, brokers-r.IntN(3)), 3+r.IntN(20), func() int { return 1 + r.IntN(1+r.IntN(40)) }, func() int { return 1 + r.IntN(3) })
	return c
}

func (c *Cluster) apply(plan Plan) {
	for _, m := range plan.Moves {
		p := c.Partition(m.TopicPartition())
		p.Replicas, p.ISR, p.Leader = m.To, m.To, m.To[0]
		p.Logs = slices.DeleteFunc(p.Logs, func(l Log) bool { return !p.On(l.Broker) })
	}
	for _, m := range plan.LogMoves {
		c.Partition(m.TopicPartition()).Log(m.Broker, false).Dir = m.To
	}
}

// counts returns the replicas and leaders by topic and broker. Topic "" is the total.
func (c *Cluster) counts() (replicas, leaders map[string][]int) {
	replicas, leaders = map[string][]int{}, map[string][]int{}
	for _, p := range c.Partitions {
		for _, topic := range []string{"", p.Topic} {
			if replicas[topic] == nil {
				replicas[topic], leaders[topic] = make([]int, len(c.Brokers)), make([]int, len(c.Brokers))
			}
			leaders[topic][p.Replicas[0]]++
			for _, id := range p.Replicas {
				replicas[topic][id]++
			}
		}
	}
	return replicas, leaders
}

// fewestLeaders returns how many partitions a broker must lead while each topic's leaders are
// even: its share of each topic, or more where it has the only replicas.
func (c *Cluster) fewestLeaders(broker int) (sum int) {
	partitions, alone := map[string]int{}, map[string]int{}
	for _, p := range c.Partitions {
		partitions[p.Topic]++
		if slices.Equal(p.Replicas, []int32{int32(broker)}) {
			alone[p.Topic]++
		}
	}
	for topic, n := range partitions {
		sum += max(n/len(c.Brokers), alone[topic])
	}
	return sum
}

func spread(counts []int) int { return slices.Max(counts) - slices.Min(counts) }

func (c *Cluster) racksOf(ids []int32) int {
	racks := map[string]bool{}
	for _, id := range ids {
		racks[c.Broker(id).Rack] = true
	}
	return len(racks)
}

// lowerBound returns the fewest copies after which the counts per topic and in total
// differ by at most one. Each topic gives every broker its floor, and the remainders are
// assigned by a minimum-cost flow.
func lowerBound(c *Cluster) (copies int) {
	replicas, _ := c.counts()
	delete(replicas, "")
	n := len(c.Brokers)
	type edge struct{ from, to, capacity, cost int }
	var edges []edge
	link := func(from, to, capacity, cost int) {
		edges = append(edges, edge{from, to, capacity, cost}, edge{to, from, 0, -cost})
	}
	source, sink, next, extras := n, n+1, n+2, 0
	for _, counts := range replicas {
		sum := 0
		for _, count := range counts {
			sum += count
		}
		link(source, next, sum%n, 0)
		for b, count := range counts {
			copies += max(0, sum/n-count)
			link(next, b, 1, max(0, min(1, sum/n+1-count)))
		}
		next, extras = next+1, extras+sum%n
	}
	const penalty = 1000 // fills every broker's floor first
	for b := range n {
		link(b, sink, extras/n, 0)
		link(b, sink, 1, penalty)
	}
	for range extras {
		distance, via := slices.Repeat([]int{unbounded}, next), make([]int, next)
		distance[source] = 0
		for changed := true; changed; {
			changed = false
			for i, e := range edges {
				if e.capacity > 0 && distance[e.from] < unbounded && distance[e.from]+e.cost < distance[e.to] {
					distance[e.to], via[e.to], changed = distance[e.from]+e.cost, i, true
				}
			}
		}
		for at := sink; at != source; at = edges[via[at]].from {
			edges[via[at]].capacity--
			edges[via[at]^1].capacity++
		}
		copies += distance[sink]
	}
	return copies - penalty*(extras%n)
}

func checkSettled(t *testing.T, c *Cluster, g Goal) {
	t.Helper()
	if again := NewPlan(c, g); !again.Empty() {
		t.Errorf("a second plan is not empty: %+v", again)
	}
}

func TestRebalanceEvensOutWithFewMoves(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c, g := randomCluster(r, 0), Goal{Balance: true}
		bound, plan := lowerBound(c), NewPlan(c, g)
		if !reflect.DeepEqual(plan, NewPlan(c, g)) {
			t.Error("two plans for one cluster differ")
		}
		if plan.Copies < bound || plan.Copies > bound+max(bound/10, 2) || plan.Bytes != int64(plan.Copies)*1000 {
			t.Errorf("%d copies of %d bytes; the lower bound is %d", plan.Copies, plan.Bytes, bound)
		}
		c.apply(plan)
		replicas, leaders := c.counts()
		for topic := range replicas {
			uneven := spread(leaders[topic]) > 2
			if most := slices.Max(leaders[""]); uneven && topic == "" {
				uneven = most > c.fewestLeaders(slices.Index(leaders[""], most))+1
			}
			if spread(replicas[topic]) > 1 || uneven {
				t.Errorf("topic %q: replicas %v, leaders %v", topic, replicas[topic], leaders[topic])
			}
		}
		checkSettled(t, c, g)
	})
}

func TestRebalanceSpansRacks(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		racks := 2 + r.IntN(3)
		c, g := randomCluster(r, racks), Goal{Balance: true}
		plan := NewPlan(c, g)
		for _, m := range plan.Moves {
			if len(m.To) != len(m.From) || len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(m.To) {
				t.Errorf("invalid move %+v", m)
			}
		}
		c.apply(plan)
		for _, p := range c.Partitions {
			if c.racksOf(p.Replicas) != min(racks, len(p.Replicas)) {
				t.Errorf("%v is on %v, in %d racks", p.TopicPartition, p.Replicas, c.racksOf(p.Replicas))
			}
		}
		replicas, _ := c.counts()
		for topic, counts := range replicas {
			for a := range counts {
				for b := range counts {
					if (a%racks == b%racks || len(counts)%racks == 0 && topic != "") && counts[a]-counts[b] > 1 {
						t.Fatalf("topic %q in %d racks: %v", topic, racks, counts)
					}
				}
			}
		}
		checkSettled(t, c, g)
	})
}

func TestRemovalCopiesOnlyTheBrokersReplicas(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c := randomCluster(r, r.IntN(4))
		c.apply(NewPlan(c, Goal{Balance: true}))
		gone := int32(r.IntN(len(c.Brokers)))
		before, _ := c.counts()
		g := Goal{Remove: []int32{gone}}
		plan := NewPlan(c, g)
		if err := Check(c, g, &plan); err != nil || plan.Copies != before[""][gone] {
			t.Errorf("%d copies for %d replicas: %v", plan.Copies, before[""][gone], err)
		}
		var rest []int32
		for _, b := range c.Brokers {
			rest = append(rest, b.ID)
		}
		racks := c.racksOf(Without(rest, g.Remove))
		for _, m := range plan.Moves {
			if len(m.To) != len(m.From) || c.racksOf(m.To) != min(racks, len(m.To)) {
				t.Errorf("move %+v with %d racks", m, racks)
			}
		}
		c.apply(plan)
		if after, _ := c.counts(); after[""][gone] != 0 {
			t.Errorf("replicas by broker = %v, want none on the removed broker %d", after[""], gone)
		}
		checkSettled(t, c, g)
	})
}

func TestReplicationFactorChangesWithoutOtherMoves(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c, factor := randomCluster(r, r.IntN(4)), 1+r.IntN(4)
		g := Goal{Factors: map[string]int{"t000001": factor}}
		plan := NewPlan(c, g)
		for _, m := range plan.Moves {
			if m.Topic != "t000001" || len(Without(m.To, m.From)) != max(0, factor-len(m.From)) {
				t.Errorf("move %+v for factor %d", m, factor)
			}
		}
		c.apply(plan)
		for _, p := range c.Partitions {
			if p.Topic == "t000001" && len(p.Replicas) != factor {
				t.Errorf("replicas of %v = %v, want %d of them", p.TopicPartition, p.Replicas, factor)
			}
		}
	})
}

func TestGrowingFromThreeToFourMovesAQuarter(t *testing.T) {
	c := newCluster(4, 0)
	for i := range 5 {
		c.add(fmt.Sprint("t", i), 1, slices.Repeat([][]int32{{0, 1, 2}, {1, 2, 0}, {2, 0, 1}, {0, 2, 1}}, 2)...)
	}
	plan := NewPlan(c, Goal{Balance: true})
	c.apply(plan)
	if _, leaders := c.counts(); plan.Copies != 30 || spread(leaders[""]) != 0 {
		t.Errorf("%d of 120 replicas move; leaders %v", plan.Copies, leaders[""])
	}
}

func TestPendingMovesCountAsFinished(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", 1, []int32{0}, []int32{1})
	p := &c.Partitions[1]
	p.Adding, p.Removing, p.ISR, p.Leader = []int32{1}, []int32{0}, []int32{0}, 0
	checkSettled(t, c, Goal{Balance: true})
}

func TestImpossibleMovesNameThePartitionAndTheReason(t *testing.T) {
	for want, change := range map[string]func(*Cluster){
		"needs 2 brokers, but only 1":    func(c *Cluster) { c.Brokers[2].Cordoned = true },
		"no other broker has disk space": func(c *Cluster) { c.Brokers[2].Dirs = []Dir{{Total: 10000, Usable: 900}} },
		"replica on broker 1 is offline": func(c *Cluster) { c.Brokers[1].Alive = false },
		"only brokers [0] may have all": func(c *Cluster) {
			c.Brokers[0].Alive, c.Partitions[0].Leader, c.Partitions[0].ISR = false, -1, []int32{0}
		},
	} {
		c, g := newCluster(3, 0), Goal{Remove: []int32{0}}
		c.add("t", 1000, []int32{0, 1})
		change(c)
		plan := NewPlan(c, g)
		if err := Check(c, g, &plan); err == nil || !strings.Contains(err.Error(), "t-0: ") || !strings.Contains(err.Error(), want) || !plan.Empty() {
			t.Errorf("Check = %v with the moves %+v, want %q for t-0 and no moves", err, plan.Moves, want)
		}
	}
}

const gib = 1 << 30

// measure gives the brokers disks that hold exactly their logs, new logs in the first.
func (c *Cluster) measure(capacity func(broker int) []int64) {
	for b := range c.Brokers {
		c.Brokers[b].Dirs = nil
		for i, total := range capacity(b) {
			c.Brokers[b].Dirs = append(c.Brokers[b].Dirs, Dir{Path: strconv.Itoa(i), Total: total, Usable: total})
		}
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		for _, id := range p.Replicas {
			if p.Log(id, false) == nil {
				p.Logs = append(p.Logs, Log{Broker: id, Dir: "0", Size: p.Size})
			}
			dir, _ := strconv.Atoi(p.Log(id, false).Dir)
			c.Brokers[id].Dirs[dir].Usable -= p.Size
		}
	}
}

func TestAFullDiskIsRelievedAndNotEmptied(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", 10*gib, slices.Repeat([][]int32{{0}, {1}}, 9)...)
	capacity := func(b int) []int64 { return []int64{100 * gib << (3 * b)} }
	c.measure(capacity)
	c.apply(NewPlan(c, Goal{Balance: true}))
	c.measure(capacity)
	if used := c.Brokers[0].Dirs[0].UsedPercent(); used > 80 || used < 70 {
		t.Errorf("the disk is %d%% full", used)
	}
	checkSettled(t, c, Goal{Balance: true})
}

func TestBytesAreEvenedOutBySwaps(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", gib, slices.Repeat([][]int32{{0}, {1}}, 4)...)
	for i := 0; i < 8; i += 2 {
		c.Partitions[i].Size = 10 * gib
	}
	plan := NewPlan(c, Goal{Balance: true})
	if c.apply(plan); plan.Copies != 4 || plan.Bytes != 22*gib {
		t.Errorf("plan = %+v, want 4 copies of 22 GiB in all", plan)
	}
	checkSettled(t, c, Goal{Balance: true})
}

func TestDirectoriesAreEvenedOutAndEmptied(t *testing.T) {
	c, g := newCluster(1, 0), Goal{Balance: true, EmptyCordoned: true}
	c.add("t", gib, slices.Repeat([][]int32{{0}}, 8)...)
	capacity := func(int) []int64 { return []int64{100 * gib, 300 * gib} }
	c.measure(capacity)
	plan := NewPlan(c, g)
	c.apply(plan)
	c.measure(capacity)
	checkSettled(t, c, g)
	c.Brokers[0].Dirs[0].Cordoned = true
	checkSettled(t, c, Goal{Balance: true})
	if rest := NewPlan(c, g); len(plan.LogMoves) != 6 || len(rest.LogMoves) != 2 {
		t.Errorf("log moves: %+v, then %+v", plan.LogMoves, rest.LogMoves)
	}
}

// Space that a plan frees is used only by the next, so convergence takes a few rounds.
func TestPlansWithTightDisksConverge(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c := randomCluster(r, r.IntN(4))
		var sum int64
		for i := range c.Partitions {
			p := &c.Partitions[i]
			p.Size = int64(r.ExpFloat64() * gib)
			sum += p.Size * int64(len(p.Replicas))
		}
		capacity := func(b int) []int64 { return []int64{sum / int64(len(c.Brokers)) * int64(3+b%3) / 2} }
		for range 10 {
			c.measure(capacity)
			plan := NewPlan(c, Goal{Balance: true})
			if plan.Empty() {
				return
			}
			for _, m := range plan.Moves {
				for _, id := range Without(m.To, m.From) {
					d := &c.Brokers[id].Dirs[0]
					if d.Usable -= c.Partition(m.TopicPartition()).Size; d.UsedPercent() > lastResort {
						t.Fatalf("%+v fills broker %d to %d%%", m, id, d.UsedPercent())
					}
				}
			}
			c.apply(plan)
		}
		t.Error("no empty plan in 10 rounds")
	})
}

func TestPlaceEvensOutSmallTopics(t *testing.T) {
	brokers := []Load{{ID: 0}, {ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}
	for range 20 {
		replicas := Place(brokers, [][]int32{{0, 1}})[0]
		brokers[replicas[0]].Leaders++
		for _, id := range replicas {
			brokers[id].Replicas++
		}
	}
	for _, b := range brokers {
		if b.Replicas != 8 || b.Leaders < 3 || b.Leaders > 5 {
			t.Fatalf("loads = %+v, want 8 replicas and 3 to 5 leaders on each broker", brokers)
		}
	}
}

func TestAutopilotWaitsForTheGracePeriodAndOutages(t *testing.T) {
	var a Autopilot
	c, start := newCluster(5, 0), time.Unix(0, 0)
	expect := func(minute int, want Goal) {
		t.Helper()
		if d := a.Decide(start.Add(time.Duration(minute)*time.Minute), c, 10*time.Minute); !reflect.DeepEqual(d.Goal, want) {
			t.Errorf("decision at minute %d = %+v, want the goal %+v", minute, d, want)
		}
	}
	expect(0, Goal{})
	expect(1, Goal{Balance: true})
	c.Brokers[4].Alive = false
	expect(2, Goal{})
	expect(11, Goal{})
	expect(12, Goal{Balance: true, Remove: []int32{4}})
	c.Brokers[2].Alive, c.Brokers[3].Alive = false, false
	expect(13, Goal{})
	expect(60, Goal{})
	c.Brokers[2].Alive = true
	expect(61, Goal{})
	expect(71, Goal{Balance: true, Remove: []int32{3, 4}})
}

// BenchmarkPlan plans for 100,000 partitions of three replicas, placed at random on 90
// of 100 brokers.
func BenchmarkPlan(b *testing.B) {
	for _, topics := range []int{1, 1000, 100_000} {
		for _, racks := range []int{0, 3} {
			b.Run(fmt.Sprintf("topics=%d/racks=%d", topics, racks), func(b *testing.B) {
				r, c := rand.New(rand.NewPCG(1, 0)), newCluster(100, racks)
				c.fill(r, 90, topics, func() int { return 100_000 / topics }, func() int { return 3 })
				for i := range c.Partitions {
					c.Partitions[i].Size = int64(r.ExpFloat64() * gib)
				}
				c.measure(func(int) []int64 { return []int64{20_000 * gib} })
				for b.Loop() {
					b.ReportMetric(float64(NewPlan(c, Goal{Balance: true}).Copies), "copies")
				}
			})
		}
	}
}

// Otherwise three brokers could not shrink to two after one has died: its removal needs a
// lower replication factor first.
func TestALowerReplicationFactorDropsOfflineReplicas(t *testing.T) {
	for _, dead := range []bool{true, false} { // false: its log directory has failed
		c := newCluster(3, 0)
		c.add("t", 1000, []int32{0, 1, 2}, []int32{1, 2, 0}, []int32{0, 2, 1})
		c.Brokers[2].Alive = !dead
		for i := range c.Partitions {
			c.Partitions[i].Offline = []int32{2}
		}
		goal := Goal{Factors: map[string]int{"t": 2}, Balance: !dead}
		plan := NewPlan(c, goal)
		if err := Check(c, goal, &plan); err != nil || len(plan.Moves) != 3 || slices.ContainsFunc(plan.Moves, func(m Move) bool { return slices.Contains(m.To, 2) }) {
			t.Errorf("dead %t: Check = %v for the plan %+v, want 3 valid moves that drop broker 2", dead, err, plan)
		}
		goal.Remove = []int32{1} // the offline replica would have to stay
		plan = NewPlan(c, goal)
		if err := Check(c, goal, &plan); err == nil || !strings.Contains(err.Error(), "broker 2 is offline") || !plan.Empty() {
			t.Errorf(`dead %t, with a removal: Check = %v for the plan %+v, want "broker 2 is offline" and no moves`, dead, err, plan)
		}
		goal.Remove, c.Partitions[0].Leader = nil, -1
		plan = NewPlan(c, goal)
		if err := Check(c, goal, &plan); err == nil || !strings.Contains(err.Error(), "t-0: it is offline") || len(plan.Moves) != 2 {
			t.Errorf(`dead %t, without a leader: Check = %v for the plan %+v, want "t-0: it is offline" and 2 moves`, dead, err, plan)
		}
	}
}
