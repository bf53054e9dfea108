package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// TestFailoverTimes checks the failure detector's bounds in virtual time, with its
// default setting. Session expiry is too late for them.
//
//tier:release measures one scenario with each fault
//race:off repeats one scenario with each fault
func TestFailoverTimes(t *testing.T) {
	isolate := func(m *machine, d time.Duration) {
		for _, other := range m.w.machines {
			m.w.net.block(m.host, other.host, d)
		}
	}
	for i, c := range []struct {
		name   string
		within time.Duration // 0: nothing may move
		inject func(m *machine)
	}{
		{"kill", 1500 * time.Millisecond, func(m *machine) { m.current().exit(time.Minute) }},
		{"long pause", 5 * time.Second, func(m *machine) { m.current().net.pause(time.Minute) }},
		{"one-way partition", 5 * time.Second, func(m *machine) { isolate(m, time.Minute) }},
		{"short pause", 0, func(m *machine) { m.current().net.pause(2800 * time.Millisecond) }},
		{"stall of all links", 0, func(m *machine) {
			for i, m := range m.w.machines {
				isolate(m, 3500*time.Millisecond+time.Duration(i)*100*time.Millisecond)
			}
		}},
	} {
		for j, role := range []string{"controller", "other"} {
			if c.within == 0 && j > 0 {
				continue
			}
			t.Run(c.name+"/"+role, func(t *testing.T) {
				onIdleCluster(t, uint64(2*i+j), func(check *client) error {
					w := check.w
					victim, before := w.machines[(int(w.tree.controller())-1+j)%len(w.machines)], w.leaderEpochs()
					c.inject(victim)
					if c.within > 0 {
						wait(w.ctx, c.within)
						return check.failedOver(victim)
					}
					if wait(w.ctx, 6*time.Second); !maps.Equal(before, w.leaderEpochs()) {
						return fmt.Errorf("the leader epochs went from %v to %v", before, w.leaderEpochs())
					}
					return nil
				})
			})
		}
	}
}

// A broker that dies as soon as it is registered must not turn failure detection off.
func TestFailoverAfterDeathAtRegistration(t *testing.T) {
	onIdleCluster(t, 1, func(check *client) error {
		w := check.w
		victim := w.machines[int(w.tree.controller())%len(w.machines)]
		id := int32(victim.host)
		before := w.tree.node(znode.BrokerPath(id)).Stat.Czxid
		victim.current().terminate()
		for ctx, cancel := context.WithTimeout(w.ctx, time.Minute); ; wait(ctx, 50*time.Microsecond) {
			if n := w.tree.node(znode.BrokerPath(id)); ctx.Err() != nil || n != nil && n.Stat.Czxid != before {
				cancel()
				break
			}
		}
		victim.current().exit(time.Minute)
		wait(w.ctx, crashBound)
		for _, m := range w.machines {
			report, _ := znode.DecodeHealth(w.tree.data(znode.HealthPath(int32(m.host))))
			if m != victim && (len(report.Unreachable) != 1 || report.Unreachable[0].Broker != id) {
				return fmt.Errorf("%s does not report broker %d: %+v", m.name, id, report)
			}
		}
		return nil
	})
}

// In a new cluster, detection must be on by the time that the first topics exist.
func TestFailureDetectionInNewCluster(t *testing.T) {
	onNewCluster(t, 1, func(check *client, _ *random) error {
		if reports := check.w.tree.children(znode.HealthReports); len(reports) < len(check.w.machines) {
			return fmt.Errorf("only brokers %v have published a report", reports)
		}
		return nil
	})
}

// onIdleCluster runs f on a healthy cluster that has its topics.
func onIdleCluster(t *testing.T, seed uint64, f func(*client) error) {
	onNewCluster(t, seed, func(c *client, rng *random) error {
		wait(c.w.ctx, rng.between(2*time.Second, 3*time.Second))
		return f(c)
	})
}

// onNewCluster runs f as soon as a cluster is healthy and has its topics.
func onNewCluster(t *testing.T, seed uint64, f func(*client, *random) error) {
	onNewClusterWith(t, seed, fsyncMode{}, f)
}

func onNewClusterWith(t *testing.T, seed uint64, fsync fsyncMode, f func(*client, *random) error) {
	h := &history{}
	var err error
	synctest.Test(t, func(*testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		rng := newRandom(seed)
		h.start = time.Now()
		w := &world{ctx: ctx, history: h, totals: &totals{}, ledger: newLedger(), net: newNetwork(rng.fork(), time.Millisecond),
			changes: make(chan struct{}), tree: &tree{nodes: map[string]*jute.GetDataResponse{}}}
		w.shares, w.remote = newShares(seed), newRemote(seed)
		w.fsync = fsync
		defer w.running.Wait()
		defer cancel()
		w.wakeClients()
		w.zk = startEnsemble(w)
		w.startBrokers(rng.fork())
		c := w.newClient(ctx, "check", rng.fork())
		defer c.close()
		if c.eventually(c.healthy) && c.eventually(c.createTopics) && c.eventually(c.healthy) {
			err = f(c, rng)
		}
	})
	if err != nil || len(h.violations) > 0 {
		t.Errorf("scenario error = %v, violations = %v; want neither\n%s", err, h.violations, h.text(false))
	}
}

func (w *world) leaderEpochs() map[string]int32 {
	epochs := map[string]int32{znode.ControllerEpochPath: w.tree.node(znode.ControllerEpochPath).Stat.Version}
	for _, p := range w.tree.partitions() {
		epochs[p.String()] = p.LeaderEpoch
	}
	return epochs
}

// failedOver checks that no partition waits for a broker,
// and that the other brokers know it.
func (c *client) failedOver(victim *machine) error {
	id := int32(victim.host)
	for _, p := range c.w.tree.partitions() {
		if len(p.Replicas) > 1 && (p.Leader < 0 || slices.Contains(p.ISR, id)) {
			return fmt.Errorf("%v has leader %d and ISR %v", p, p.Leader, p.ISR)
		}
	}
	for _, m := range c.w.machines {
		if m == victim {
			continue
		}
		r := c.metadata(int32(m.host))
		if r == nil || r.ControllerID == id {
			return fmt.Errorf("%s knows no working controller", m.name)
		}
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if len(p.Replicas) > 1 && p.Leader == id {
					return fmt.Errorf("%s takes the victim for the leader of %s-%d", m.name, *t.Topic, p.Partition)
				}
			}
		}
	}
	return nil
}
