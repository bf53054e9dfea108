package controller

import (
	"context"
	"time"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/sys/stats"
	"barnabas/internal/zk/znode"
)

// Stats describes the controller for metrics.
type Stats struct {
	core.Stats
	// Elections are the times from a change of the live brokers until the
	// resulting leader elections were written to ZooKeeper.
	Elections stats.Snapshot
}

// statsRequest is the event that asks the loop for Stats.
type statsRequest chan<- Stats

// Stats returns the current values, or false if the controller is not running
// or ctx ends first. It does not wait for ZooKeeper.
func (c *Controller) Stats(ctx context.Context) (Stats, bool) {
	reply := make(chan Stats, 1)
	if c.push(statsRequest(reply)) {
		select {
		case s := <-reply:
			return s, true
		case <-c.ctx.Done():
		case <-ctx.Done():
		}
	}
	return Stats{}, false
}

// electionTimer measures Stats.Elections. The loop's goroutine owns it.
type electionTimer struct {
	pending []time.Time // when the changes in progress arrived
	times   stats.Histogram
}

// timeElections is called after the machine has handled an event.
func (c *Controller) timeElections(ev core.Event) {
	t := &c.electionTime
	if changed, ok := ev.(core.Changed); ok && changed.Path == znode.BrokerIDs {
		t.pending = append(t.pending, c.opts.Now())
	}
	if !c.machine.Idle() {
		return
	}
	for _, began := range t.pending {
		t.times.Observe(c.opts.Now().Sub(began))
	}
	t.pending = nil
}
