package simulation

import (
	"slices"
	"time"

	"barnabas/internal/config"
)

// lastStop bounds the shutdown of a last leader, which retries its controlled shutdown.
const lastStop = 4 * time.Second

// stopInTurn shuts all brokers down in a random order, one by one or overlapping, and starts all
// but one. If the cluster was whole and no other fault follows, they must serve without that one.
func stopInTurn(absent *machine, rng *random, d time.Duration) {
	w := absent.w
	impaired, _ := w.impaired()
	whole := slices.DeleteFunc(w.tree.partitions(), func(p partition) bool { return len(p.ISR) < len(p.Replicas) })
	order := slices.Clone(w.machines)
	rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	gap := pick(rng, rng.spread(w.net.latency, 100*w.net.latency), rng.between(0, lastStop))
	restart := time.Now().Add(time.Duration(len(order))*gap + lastStop)
	bound := silenceBound + roundTrips*w.net.latency
	absence := bound + max(d, probeTime+roundTrips*w.net.latency+time.Second)
	clean := true // a power loss that was armed earlier can interrupt a shutdown
	for _, m := range order {
		until := restart
		if m == absent {
			until = restart.Add(absence)
		}
		w.mu.Lock()
		w.history.add("fault", "shut down %s in its turn, down for %v", m.name, brief(time.Until(until)))
		m.impair(unbounded, time.Until(until))
		m.downUntil, w.healed = later(m.downUntil, until), later(w.healed, until)
		m.process.terminate()
		w.mu.Unlock()
		turn := w.history.faults()
		wait(w.ctx, gap)
		clean = clean && w.history.faults() == turn
	}
	hasEligibleLeaders := absent.config.IBP() >= config.V2_7IV2
	if len(impaired) > 0 || !hasEligibleLeaders || rng.chance(0.4) || !clean {
		return // other faults strike while they are down, or as they return
	}
	quiet := w.history.faults()
	c := w.newClient(w.ctx, "probe", rng)
	defer c.close()
	wait(w.ctx, time.Until(restart)+bound)
	if err := c.probe(whole, []int32{int32(absent.host)}, probeTime); err != nil && w.history.faults() == quiet {
		w.history.violate(availability, "without %s, after a clean stop of all brokers: %v", absent.name, err)
	}
}
