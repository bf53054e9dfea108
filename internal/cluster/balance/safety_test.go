package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// mostInARack returns the replicas that the loss of one rack can cost.
func (c *Cluster) mostInARack(ids []int32) (most int) {
	racks := map[string]int{}
	for _, id := range ids {
		racks[c.Broker(id).Rack]++
		most = max(most, racks[c.Broker(id).Rack])
	}
	return most
}

// leastInARack tries every way to add brokers until there are n.
func (c *Cluster) leastInARack(chosen, candidates []int32, n int) int {
	if len(chosen) == n {
		return c.mostInARack(chosen)
	}
	least := unbounded
	for i, id := range candidates {
		least = min(least, c.leastInARack(append(slices.Clip(chosen), id), candidates[i+1:], n))
	}
	return least
}

func (c *Cluster) ids() (ids []int32) {
	for _, b := range c.Brokers {
		ids = append(ids, b.ID)
	}
	return ids
}

// wideCluster has racks of unequal size, and up to five replicas.
func wideCluster(r *rand.Rand) *Cluster {
	c, racks := newCluster(6+r.IntN(3), 0), 2+r.IntN(2)
	for i := range c.Brokers {
		c.Brokers[i].Rack = fmt.Sprint("rack", r.IntN(racks))
	}
	c.fill(r, len(c.Brokers)-r.IntN(2), 2+r.IntN(4), func() int { return 1 + r.IntN(12) }, func() int { return 1 + r.IntN(5) })
	for i := range c.Partitions {
		c.Partitions[i].Size = int64(r.ExpFloat64() * gib)
	}
	return c
}

func TestRebalanceGivesEachPartitionTheBestToleranceOfALostRack(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c, g, improvable := wideCluster(r), Goal{Balance: true}, 0
		excess := func(p Partition) int {
			return c.mostInARack(p.Replicas) - c.leastInARack(nil, c.ids(), len(p.Replicas))
		}
		for _, p := range c.Partitions {
			improvable += min(1, excess(p))
		}
		if got := len(Exposures(c)); got != improvable {
			t.Errorf("%d partitions are reported, and %d can be placed better", got, improvable)
		}
		c.apply(NewPlan(c, g))
		for _, p := range c.Partitions {
			if excess(p) > 0 {
				t.Errorf("replicas of %v = %v, want no avoidable excess in one rack", p.TopicPartition, p.Replicas)
			}
		}
		checkSettled(t, c, g)
	})
}

// fail takes a broker's second directory offline, with some of its followers.
func (c *Cluster) fail(r *rand.Rand, broker int32) {
	c.Brokers[broker].Dirs = []Dir{{Path: "0"}, {Path: "1", Offline: true}}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.On(broker) && len(p.Replicas) > 1 && r.IntN(2) == 0 {
			p.Offline, p.ISR = []int32{broker}, Without(p.Replicas, []int32{broker})
			p.Leader = p.ISR[0]
		}
	}
}

func TestRequiredMovesLowerNoToleranceOfALostRackNeedlessly(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c := wideCluster(r)
		c.apply(NewPlan(c, Goal{Balance: true}))
		gone := []int32{int32(r.IntN(len(c.Brokers)))}
		g := []Goal{{Remove: gone}, {Rebuild: gone}, {Rebuild: gone, Balance: true}, {Factors: map[string]int{"t000001": 1 + r.IntN(5)}}}[r.IntN(4)]
		if g.Rebuild != nil {
			c.fail(r, gone[0])
		}
		plan := NewPlan(c, g)
		for _, m := range plan.Moves {
			candidates := Without(c.ids(), slices.Concat(g.Remove, g.Rebuild))
			limit := c.leastInARack(nil, candidates, len(m.To))
			if len(m.From) == len(m.To) {
				limit = max(limit, c.mostInARack(m.From))
			}
			if c.mostInARack(m.To) > limit || len(Without(Without(m.To, m.From), candidates)) > 0 {
				t.Errorf("goal %+v: move = %+v, want at most %d replicas in a rack, and new ones only on %v", g, m, limit, candidates)
			}
		}
		c.apply(plan)
		for _, p := range c.Partitions {
			if slices.ContainsFunc(slices.Concat(p.Offline, g.Remove), p.On) {
				t.Errorf("goal %+v: %v stays on %v; blocked: %v", g, p.TopicPartition, p.Replicas, plan.Blocked)
			}
		}
	})
}

func TestNoPlanOverfillsAFileSystem(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c, perHost, named := wideCluster(r), int32(1+r.IntN(2)), r.IntN(3) > 0
		if !named { // as Kafka reports them
			perHost = 1
		}
		used := map[int32]int64{}
		var total int64
		for _, p := range c.Partitions {
			for _, id := range p.Replicas {
				used[id/perHost] += p.Size
				total = max(total, used[id/perHost]*100/70)
			}
		}
		for i := range c.Brokers {
			host := int32(i) / perHost
			if used[host] < total/5 {
				used[host] = total / 5
			}
			for j := range 1 + r.IntN(3) {
				d := Dir{Path: fmt.Sprint(j), Total: total, Usable: total - used[host]}
				if named {
					d.FileSystem = fmt.Sprint(host)
				}
				c.Brokers[i].Dirs = append(c.Brokers[i].Dirs, d)
			}
		}
		g, limit := Goal{Balance: r.IntN(2) == 0, Remove: []int32{0}}, int64(lastResort)
		if r.IntN(2) == 0 {
			g.Requested, limit = &Goal{}, DefaultDiskLimit
		}
		plan := NewPlan(c, g)
		for _, m := range plan.Moves {
			for _, id := range Without(m.To, m.From) {
				if used[id/perHost] += c.Partition(m.TopicPartition()).Size; used[id/perHost]*100 > total*limit {
					t.Fatalf("%+v fills the disk of broker %d to %d%%", m, id, used[id/perHost]*100/total)
				}
			}
		}
		if len(plan.LogMoves) > 0 {
			t.Errorf("moves within a file system: %+v", plan.LogMoves)
		}
	})
}

func TestPlaceEvensOutRacks(t *testing.T) {
	brokers := []Load{{ID: 0, Rack: "a"}, {ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}, {ID: 4, Rack: "b"}}
	if replicas := Place(brokers, [][]int32{{0, 3, 1, 2}})[0]; !slices.Contains(replicas, 3) || !slices.Contains(replicas, 4) {
		t.Errorf("placed replicas = %v, want both brokers of rack b, 3 and 4", replicas)
	}
}

func TestAutopilotRebuildsAFailedDirectoryAfterTheGracePeriod(t *testing.T) {
	var a Autopilot
	c, start := newCluster(3, 0), time.Unix(0, 0)
	c.add("t", 1, []int32{0, 1}, []int32{0, 1, 2})
	c.Brokers[1].Dirs = []Dir{{Path: "0"}, {Path: "1", Offline: true}}
	c.Partitions[0].Offline, c.Partitions[1].Offline = []int32{1}, []int32{1}
	if d := a.Decide(start, c, time.Minute); !d.Goal.IsZero() || d.Recheck != time.Minute {
		t.Errorf("first decision = %+v, want no goal and a recheck in a minute", d)
	}
	plan := NewPlan(c, a.Decide(start.Add(time.Minute), c, time.Minute).Goal)
	if len(plan.Moves) != 1 || slices.Contains(plan.Moves[0].To, 1) || !strings.Contains(fmt.Sprint(plan.Blocked), "restart broker 1") {
		t.Errorf(`plan = %+v, want one move off broker 1, and the rest blocked with "restart broker 1"`, plan)
	}
}

func TestARebuildKeepsEachPartitionsToleranceOfALostRack(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c := wideCluster(r)
		c.add("wide", 1, c.ids(), c.ids())
		id := int32(r.IntN(len(c.Brokers)))
		c.fail(r, id)
		c.Brokers[id].CanRebuild = true
		plan := NewPlan(c, Goal{Rebuild: []int32{id}, Balance: r.IntN(2) == 0})
		for _, m := range plan.Moves {
			if c.mostInARack(m.To) > c.mostInARack(m.From) {
				t.Errorf("move %+v puts %d replicas in one rack, want at most %d", m, c.mostInARack(m.To), c.mostInARack(m.From))
			}
			c.Partition(m.TopicPartition()).Replicas = m.To
		}
		for _, p := range c.Partitions {
			inPlace := slices.Contains(plan.LogMoves, LogMove{p.Topic, p.Partition, id, "1", "0", p.Size, ForFailure})
			if stays := slices.ContainsFunc(p.Offline, p.On); stays != inPlace {
				t.Errorf("%+v: rebuilt on its broker: %t", p, inPlace)
			}
		}
	})
}

func TestRebuildsOnTheSameBrokerStopAtTheDiskLimit(t *testing.T) {
	c := newCluster(3, 0)
	c.add("t", 30*gib, c.ids(), c.ids(), c.ids())
	c.Brokers[1].Dirs = []Dir{{Path: "0", Total: 100 * gib, Usable: 100 * gib}, {Path: "1", Offline: true}}
	c.Brokers[1].CanRebuild = true
	for i := range c.Partitions {
		c.Partitions[i].Offline, c.Partitions[i].ISR = []int32{1}, []int32{0, 2}
	}
	c.Partitions[0].Logs = []Log{{Broker: 1, Dir: "0"}} // its rebuild has just begun
	plan := NewPlan(c, Goal{Rebuild: []int32{1}, Requested: &Goal{}})
	if len(plan.LogMoves) != 1 || len(plan.Blocked) != 1 || !strings.Contains(plan.Blocked[0].Reason, "lack the space") {
		t.Errorf("plan = %+v, want one log move, and one blocked for lack of space", plan)
	}
}

func TestARemovalKeepsARackWhoseOtherBrokerHasAFailedDirectory(t *testing.T) {
	c := newCluster(6, 3)
	c.add("t", 1, []int32{0, 1, 2})
	c.Brokers[5].Dirs = []Dir{{Path: "0"}, {Path: "1", Offline: true}}
	if plan := NewPlan(c, Goal{Remove: []int32{2}}); len(plan.Moves) != 1 || c.racksOf(plan.Moves[0].To) != 3 {
		t.Errorf("plan = %+v, want one move that keeps 3 racks", plan)
	}
}
