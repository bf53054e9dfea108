package balance

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/sys/prose"
)

// The automatic mode stands still beyond either limit: so many missing brokers suggest a
// network or ZooKeeper outage, and the others could not absorb their replicas.
const (
	mostMissing        = 10
	mostMissingPercent = 40
)

// longestSettling bounds the wait after a broker joins, during which more may follow.
const longestSettling = 30 * time.Second

// catchUpTime is how long after a broker's return the automatic mode gives it back its leaderships.
// One that takes longer to catch up gets them at the controller's regular check.
const catchUpTime = 10 * time.Minute

// Autopilot chooses the goal of the automatic mode. It measures absence from its own
// first observation, so a new controller never takes a broker for long dead. The zero
// value is ready to use.
type Autopilot struct {
	missing map[int32]time.Time // since when
	failed  map[int32]time.Time // since when a broker has had replicas in a failed directory
	alive   []int32
	changed time.Time // when alive last changed
}

// Decision is what the automatic mode does now.
type Decision struct {
	Goal    Goal
	Waiting string        // why it does less than balance the cluster, or ""
	Recheck time.Duration // when a timer changes the decision; 0 if none runs
	// CheckLeaders asks for the controller's check of leader imbalance, ahead of its interval.
	CheckLeaders bool
}

// Decide observes a snapshot. grace is how long a broker may be missing, or a log
// directory offline, before its replicas are rebuilt elsewhere.
func (a *Autopilot) Decide(now time.Time, c *Cluster, grace time.Duration) Decision {
	missing := c.Missing(nil)
	var alive []int32
	for _, b := range c.Brokers {
		if b.Alive {
			alive = append(alive, b.ID)
		}
	}
	if a.missing == nil || !slices.Equal(alive, a.alive) {
		a.alive, a.changed = alive, now
	}
	if a.missing == nil {
		a.missing, a.failed = map[int32]time.Time{}, map[int32]time.Time{}
	}

	if len(missing) > mostMissing || len(missing)*100 > len(c.Brokers)*mostMissingPercent {
		clear(a.failed)
		clear(a.missing) // brokers that return last get a whole grace period
		return Decision{Waiting: fmt.Sprintf("%d of %d brokers are missing", len(missing), len(c.Brokers))}
	}

	var d Decision
	overdue := func(since map[int32]time.Time, ids []int32, describe func(id int32) string) (due []int32) {
		maps.DeleteFunc(since, func(id int32, _ time.Time) bool { return !slices.Contains(ids, id) })
		for _, id := range ids {
			if _, ok := since[id]; !ok {
				since[id] = now
			}
			if left := since[id].Add(grace).Sub(now); left <= 0 {
				due = append(due, id)
			} else if d.Recheck == 0 || left < d.Recheck {
				d.Recheck = left
				d.Waiting = describe(id)
			}
		}
		return due
	}
	d.Goal.Remove = overdue(a.missing, missing, func(id int32) string { return describeMissing(c, id, grace) })
	d.Goal.Rebuild = overdue(a.failed, withFailedReplicas(c), func(id int32) string { return describeFailed(c, id, grace) })

	settling := min(grace, longestSettling)
	if left := a.changed.Add(settling).Sub(now); d.Waiting == "" && left > 0 {
		d.Recheck = left
		d.Waiting = fmt.Sprintf("the set of live brokers changed recently; it resumes %v after the last change", settling)
	}
	d.Goal.Balance = d.Waiting == ""
	d.CheckLeaders = d.Goal.Balance && now.Sub(a.changed) < catchUpTime
	return d
}

func describeMissing(c *Cluster, id int32, grace time.Duration) string {
	return fmt.Sprintf("broker %d is missing; %s", id, prospects(c, id, grace))
}

func describeFailed(c *Cluster, id int32, grace time.Duration) string {
	b := c.Broker(id)
	if b.CanRebuild && slices.ContainsFunc(b.Dirs, func(d Dir) bool { return !d.Offline && !d.Cordoned }) {
		return fmt.Sprintf("broker %d has a failed log directory; its replicas are rebuilt after %s", id, prose.Duration(grace))
	}
	return fmt.Sprintf("broker %d has a failed log directory; %s", id, prospects(c, id, grace))
}

// prospects says which of a broker's replicas can be rebuilt elsewhere. That takes a leader to copy
// from, and a broker that lacks the partition.
func prospects(c *Cluster, id int32, grace time.Duration) string {
	var all, movable int
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if !p.On(id) {
			continue
		}
		all++
		canTake := func(b Broker) bool { return b.Alive && !b.Cordoned && !p.On(b.ID) }
		if p.Leader >= 0 && slices.ContainsFunc(c.Brokers, canTake) {
			movable++
		}
	}
	switch movable {
	case all:
		return fmt.Sprintf("its replicas are rebuilt after %s", prose.Duration(grace))
	case 0:
		return "no other broker can take its replicas"
	}
	return fmt.Sprintf("%d of its %d replicas are rebuilt after %s, and no other broker can take the rest", movable, all, prose.Duration(grace))
}

// withFailedReplicas returns the live brokers that have replicas in a failed directory.
func withFailedReplicas(c *Cluster) (ids []int32) {
	for _, b := range c.Brokers {
		degraded := b.Alive && slices.ContainsFunc(b.Dirs, func(d Dir) bool { return d.Offline })
		if degraded && slices.ContainsFunc(c.Partitions, func(p Partition) bool { return slices.Contains(p.Offline, b.ID) }) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
