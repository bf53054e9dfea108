package simulation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

const balanceGrace = 3 * time.Second

// longOutage lasts until the automatic mode rebuilds the broker's replicas. Seeds that
// may draw it run with that mode on.
var longOutage = fault{"long-outage", func(m *machine, rng *random, d time.Duration) {
	kill(m, rng, max(d, sessionTimeout+2*balanceGrace))
}}

func TestAutomaticBalancingConverges(t *testing.T) {
	s := readSettings(t)
	s.faults = slices.Concat(s.faults, []fault{longOutage, longOutage, longOutage})
	var total totals
	for i, began := 0, time.Now(); i < max(1, s.seeds/balanceShare) && int(total.failures.Load()) < s.failures; i++ {
		if s.limit > 0 && time.Since(began) > s.limit/balanceShare {
			break
		}
		runSeed(t, s, s.first+i, &total)
	}
	t.Logf("%d seeds with automatic balancing, %d failed", total.seeds.Load(), total.failures.Load())
}

// balanceShare is how many ordinary seeds run for each with automatic balancing.
const balanceShare = 10

// startBalancing turns the automatic mode on if the faults include longOutage. It returns
// a function that waits for convergence.
func (c *client) startBalancing(allowed []fault) (await func()) {
	if !slices.ContainsFunc(allowed, func(f fault) bool { return f.name == longOutage.name }) {
		return func() {}
	}
	for _, p := range [][2]string{{"balance.auto.grace.ms", fmt.Sprint(balanceGrace.Milliseconds())}, {"balance.auto.enable", "true"}} {
		c.eventually(func() error {
			if code := c.setConfig("", p[0], p[1]); code != wire.None {
				return fmt.Errorf("setting %s: %w", p[0], code)
			}
			return nil
		})
	}
	return func() {
		if c.eventually(c.healthy) && c.eventually(c.balanced) {
			// One more interval of the automatic mode, in which any remaining move starts.
			wait(c.w.ctx, 35*time.Second)
			c.eventually(c.balanced)
		}
	}
}

// balanced checks that the replicas are even, and that no move or throttle remains.
func (c *client) balanced() error {
	w := c.w
	counts := make([]int, len(w.machines))
	throttled := []znode.ConfigEntity{znode.BrokerDefaultConfig()}
	for _, p := range w.tree.partitions() {
		if len(p.Replicas) != replicationFactor {
			return fmt.Errorf("%v has the replicas %v", p, p.Replicas)
		}
		for _, id := range p.Replicas {
			counts[id-1]++
		}
		throttled = append(throttled, znode.TopicConfig(p.Topic))
	}
	if slices.Max(counts)-slices.Min(counts) > 1 {
		return fmt.Errorf("the brokers have %v replicas", counts)
	}
	if w.tree.node(znode.BalanceIntent) != nil {
		return fmt.Errorf("%s still exists", znode.BalanceIntent)
	}
	for _, e := range throttled {
		if data := string(w.tree.data(e.Path())); strings.Contains(data, "throttled") {
			return fmt.Errorf("a throttle remains in %s: %s", e.Path(), data)
		}
	}
	return nil
}
