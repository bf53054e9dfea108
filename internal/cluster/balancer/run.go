package balancer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

const (
	// autoInterval is the time between the automatic mode's checks of an unchanged cluster.
	autoInterval = 30 * time.Second
	// retryInterval follows a failed step, and one that only waits.
	retryInterval = time.Second
	// deliveryTimeout keeps an unreachable broker from blocking a new controller's first step.
	deliveryTimeout = 10 * time.Second
	stepTimeout     = time.Minute
	never           = time.Duration(1<<63 - 1)
)

// term is the balancer's state while this broker is the controller. Run owns it.
type term struct {
	*Service
	epoch    int32
	loop     loop
	informed bool   // this broker's metadata has all partitions
	running  bool   // a plan has been logged, and its end has not
	problem  string // the last that was logged
}

// Run balances whenever this broker is the active controller, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	defer s.backend.disconnect()
	defer s.o.Config.Subscribe(func(old, now *config.Broker) {
		if old.Bool(autoKey) != now.Bool(autoKey) || old.Int64(graceKey) != now.Int64(graceKey) || old.Int(diskLimitKey) != now.Int(diskLimitKey) {
			s.wake.Wake()
		}
	})()
	var t *term
	for ctx.Err() == nil {
		live, pause := s.o.Metadata.Cluster(), never
		epoch := s.o.Controller.Epoch()
		if t != nil && t.epoch != epoch {
			t = nil
			s.backend.disconnect()
			s.report.Store(&report{})
			s.cancellations.Store(0)
		}
		if epoch > 0 && epoch == live.ControllerEpoch {
			if t == nil {
				t = &term{Service: s, epoch: epoch, loop: loop{mover: mover.New(s.backend)}}
			}
			pause = t.step(ctx)
		}

		// Only a step that is due to time alone may be put off.
		for s.wait(ctx, live, pause) {
			if t == nil || !t.loop.mover.Busy(ctx, time.Now()) {
				break
			}
		}
	}
}

// wait returns after pause, or earlier if the controller, the live brokers, the intent or
// the configuration changes. It reports whether the pause has elapsed.
func (s *Service) wait(ctx context.Context, live *metadata.Cluster, pause time.Duration) (elapsed bool) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		changed, now := s.o.Metadata.Changed(), s.o.Metadata.Cluster()
		if now.ControllerEpoch != live.ControllerEpoch || !slices.EqualFunc(now.Brokers, live.Brokers, func(a, b *metadata.Broker) bool { return a.ID == b.ID }) {
			return false
		}
		select {
		case <-changed:
			continue
		case <-timer.C:
			return true
		case <-s.wake:
		case <-ctx.Done():
		}
		return false
	}
}

// step advances once and returns the pause before the next step.
func (t *term) step(parent context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(parent, stepTimeout)
	defer cancel()
	pause, err := t.advance(ctx)
	if err == nil {
		return pause
	}
	if parent.Err() == nil && t.o.Controller.Epoch() == t.epoch && !conflict(err) {
		r := *t.report.Load()
		r.progress.Waiting = []string{err.Error()}
		t.publish(r)
	}
	return retryInterval
}

func (t *term) advance(ctx context.Context) (time.Duration, error) {
	began, c := time.Now(), t.o.Config.Load()
	in, err := t.load(ctx)
	if err != nil {
		return 0, err
	}
	auto := c.Bool(autoKey)
	if !auto {
		t.loop.autopilot = balance.Autopilot{}
	}
	if !auto && !in.exists {
		t.publish(report{})
		return never, nil
	}

	if err := t.awaitMetadata(ctx); err != nil {
		return 0, err
	}
	cluster, err := mover.Snapshot(ctx, t.backend)
	if err != nil {
		return 0, err
	}

	if !in.exists {
		t.loop.mover.Discard() // invariant 1
	}
	o, err := t.loop.step(ctx, time.Now(), cluster, in.Intent, settings{
		auto: auto, mixed: !t.o.AllBarnabas(),
		grace: c.Duration(graceKey), diskLimit: c.Int(diskLimitKey), throttle: c.Int64(throttleKey),
	})
	if err != nil {
		return 0, err
	}
	t.logRun(o.progress, o.goal, !in.IsZero())
	t.publish(report{progress: o.progress, paused: o.decision.Waiting})

	if o.progress.Idle && !in.exists {
		if o.decision.CheckLeaders && !c.IsSet(leaderCheckKey) {
			t.o.Controller.CheckLeaderImbalance()
		}
		// A failed directory wakes nobody, and is to be noticed within the grace period.
		return min(autoInterval, max(retryInterval, c.Duration(graceKey)), cmp.Or(o.decision.Recheck, never)), nil
	}

	pause := mover.Pause(time.Since(began))
	if o.progress.Moving == 0 && len(o.progress.Waiting) > 0 {
		pause = max(retryInterval, pause)
	}
	return pause, t.storeRemaining(ctx, in, o)
}

// storeRemaining updates the intent's znode after a step (invariants 1 and 5).
func (t *term) storeRemaining(ctx context.Context, in stored, o outcome) error {
	if o.progress.Idle && o.remaining.IsZero() {
		return t.backend.store.Delete(ctx, znode.BalanceIntent, in.version)
	}
	if in.exists && slices.Equal(encode(in.Intent), encode(o.remaining)) {
		return nil
	}
	in.Intent = o.remaining
	return t.save(ctx, in)
}

// awaitMetadata waits for the first requests of a new controller. A broker that has just
// started knows no partition until then, and would take every goal for reached.
func (t *term) awaitMetadata(ctx context.Context) error {
	if t.informed {
		return nil
	}
	if _, err := t.backend.Reassignments(ctx); err != nil { // queued behind the failover
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	t.o.Controller.Delivered(ctx)
	t.informed = true
	return nil
}

func (t *term) logRun(p mover.Progress, goal balance.Goal, requested bool) {
	switch {
	case !t.running && !p.Idle:
		t.o.Logger.Info("balancing started", "automatic", !requested, "moves", p.Moves, "bytes", p.Bytes, "reasons", p.Planned, "remove", goal.Remove)
	case t.running && p.Idle:
		t.o.Logger.Info("balancing finished", "moves", p.Finished, "bytes", p.Copied)
	}
	t.running = !p.Idle
}

// publish stores a report, and logs its first problem unless that is unchanged.
func (t *term) publish(r report) {
	r.finished = t.loop.mover.Finished()
	if previous := t.report.Swap(&r); r.paused != "" && r.paused != previous.paused {
		t.o.Logger.Info("automatic balancing is paused", "reason", r.paused)
	}
	problem := ""
	if len(r.progress.Waiting) > 0 {
		problem = r.progress.Waiting[0]
	}
	if problem != "" && problem != t.problem {
		t.o.Logger.Warn("balancing is waiting", "reason", problem)
	}
	t.problem = problem
}
