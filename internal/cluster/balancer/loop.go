package balancer

import (
	"cmp"
	"context"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
)

// settings are what a step needs of the configuration and of the other brokers.
type settings struct {
	auto      bool
	mixed     bool // not every broker has identified itself as Barnabas
	grace     time.Duration
	diskLimit int
	throttle  int64
}

// loop joins the automatic mode and the operator's intent, and runs the mover for both. It has no
// clock, and does I/O only through the mover.
type loop struct {
	mover     *mover.Mover
	autopilot balance.Autopilot
	history   balance.History
}

// outcome is the result of a step of the loop.
type outcome struct {
	decision  balance.Decision
	goal      balance.Goal // of the decision and the intent
	progress  mover.Progress
	remaining mover.Intent
}

func (l *loop) step(ctx context.Context, now time.Time, c *balance.Cluster, in mover.Intent, s settings) (o outcome, err error) {
	if s.auto {
		o.decision = l.autopilot.Decide(now, c, s.grace)
		if s.mixed {
			o.decision = balance.Decision{Waiting: "not every broker has identified itself as Barnabas", Recheck: identifyTime}
		}

		// A rebalance runs the plan that its command has printed, and the command has no history.
		l.history.Observe(now, c)
		if !in.Goal.Balance {
			l.history.Apply(c)
		}
	}

	o.goal = balance.Goal{DiskLimit: s.diskLimit, Requested: &in.Goal}.Merge(o.decision.Goal).Merge(in.Goal)
	joined := in
	joined.Goal = o.goal
	joined.Throttle = cmp.Or(in.Throttle, s.throttle)
	if o.progress, err = l.mover.Step(ctx, now, c, joined); err != nil {
		return o, err
	}

	o.remaining = l.mover.Remaining(c, in, o.progress)
	return o, nil
}
