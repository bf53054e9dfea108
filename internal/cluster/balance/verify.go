package balance

import (
	"fmt"
	"slices"
)

// Verify holds a cluster against a goal whose moves have ended. It returns an error that names
// what is not reached. Otherwise it returns the optional moves that remain impossible.
func Verify(c *Cluster, g Goal) ([]Blocked, error) {
	for i := range c.Partitions {
		p := &c.Partitions[i]
		factor := g.Factor(p)
		wrongFactor := factor > 0 && factor != len(p.Replicas)
		if wrongFactor || slices.ContainsFunc(g.Remove, p.On) {
			return nil, fmt.Errorf("%s is on brokers %v; the moves were canceled, or it is new. If you still want them, run this command again",
				p.TopicPartition, slices.Concat(p.Replicas, p.Removing))
		}
	}
	if !g.Balance {
		return nil, nil
	}

	if missing := c.Missing(g.Remove); len(missing) > 0 {
		return nil, fmt.Errorf("brokers %v are down, so their log directories cannot be checked. Run this command again once they are up", missing)
	}
	plan := NewPlan(c, g)
	if g.EmptyCordoned {
		if err := verifyDirs(c, &plan); err != nil {
			return nil, err
		}
	}

	// Sizes keep changing, so only counts and racks show that the moves ended early.
	if slices.ContainsFunc(plan.Moves, func(m Move) bool { return m.Reason == ForReplicas || m.Reason == ForRacks }) {
		return nil, fmt.Errorf("the cluster is uneven by %d moves; the moves were canceled, or it has changed. Run this command again", len(plan.Moves))
	}
	return plan.Blocked, nil
}

// verifyDirs checks that no replica is in a cordoned or failed directory. It goes by what the
// brokers report, and takes only the reason from the plan (invariant 8).
func verifyDirs(c *Cluster, plan *Plan) error {
	for _, b := range c.Brokers {
		for _, d := range b.Dirs {
			if !d.Cordoned && !d.Offline {
				continue
			}
			left := replicasIn(c, b.ID, d)
			if len(left) == 0 {
				continue
			}

			why := "run this command again"
			for _, blocked := range plan.Blocked {
				required := blocked.Goal == ForCordon || blocked.Goal == ForFailure
				if required && blocked.Topic == left[0].Topic && blocked.Partition == left[0].Partition {
					why = blocked.Reason
				}
			}
			logs := fmt.Sprintf("%d logs, such as %s", len(left), left[0].TopicPartition)
			if len(left) == 1 {
				logs = fmt.Sprintf("the log of %s", left[0].TopicPartition)
			}

			if d.Offline {
				return fmt.Errorf("the failed directory %s of broker %d still has %s: %s", d.Path, b.ID, logs, why)
			}
			return fmt.Errorf("the cordoned directory %s of broker %d still has %s: %s. Do not remove the directory", d.Path, b.ID, logs, why)
		}
	}
	return nil
}

// replicasIn returns the partitions with a log in a directory. A failed directory lists no logs,
// so it is taken to have those that its broker lacks.
func replicasIn(c *Cluster, broker int32, d Dir) (found []*Partition) {
	for i := range c.Partitions {
		p := &c.Partitions[i]
		listed := slices.ContainsFunc(p.Logs, func(l Log) bool { return l.Broker == broker && l.Dir == d.Path })
		lost := d.Offline && p.On(broker) && p.Log(broker, false) == nil
		if listed || lost {
			found = append(found, p)
		}
	}
	return found
}
