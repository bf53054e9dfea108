package declare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"barnabas/internal/declare/spec"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	// failoverPatience outlasts the election of a controller or a leader.
	failoverPatience = 30 * time.Second
	// conflictPatience is the time for a broker to learn of what another client has just changed.
	conflictPatience = 5 * time.Second
	longestPause     = time.Second
)

// Options are the arguments of [Apply].
type Options struct {
	Policy
	// DryRun ends after the brokers have validated the steps.
	DryRun bool
	// Wait is how long a cluster may be unreachable or have too few brokers.
	Wait time.Duration
	// Planned, if it is set, is called with each plan before its steps run, also with one that is rejected.
	Planned func(*Plan)
	// Done is called after each step that has succeeded.
	Done func(Step)
	// Retrying is called with each error after which Apply tries again.
	Retrying func(error)
}

// Apply brings a cluster to a Spec. It returns its last plan, if it came to one, also with an error.
// After a failure that may pass it starts again with the cluster's state, and never repeats a step blindly.
func Apply(ctx context.Context, c Cluster, s *spec.Spec, o Options) (*Plan, error) {
	since := time.Now()
	done := func(step Step) {
		since = time.Now()
		o.Done(step)
	}
	var onDropped []string
	settingTeams := func(plan *Plan) { onDropped = append(onDropped, plan.onDropped...) }

	var least time.Duration // grows once the cluster has shown that it is changing
	for pause := 20 * time.Millisecond; ; pause = pacing.Double(pause, longestPause) {
		plan, err := c.attempt(ctx, s, o, done, settingTeams)
		plan = plan.withNotes(onDropped)
		if err == nil {
			return plan, nil
		}
		if isConflict(err) && least == 0 {
			least = conflictPatience
			since = time.Now()
		}
		if time.Since(since) >= max(least, patience(err, o.Wait)) {
			return plan, err
		}
		o.Retrying(err)
		if !pacing.Sleep(ctx, pause) {
			return plan, errors.Join(ctx.Err(), err)
		}
	}
}

func (c Cluster) attempt(ctx context.Context, s *spec.Spec, o Options, done func(Step), settingTeams func(*Plan)) (*Plan, error) {
	plan, current, err := c.prepare(ctx, s, o.Policy)

	// Brokers validate by the limits that they have, so the other steps are checked again under the new ones.
	if err == nil && plan.setsTeams() && !o.DryRun && !o.CreateOnly {
		settingTeams(plan)
		if err := c.run(ctx, plan.Steps[:1], current, nil, done); err != nil {
			return plan, err
		}
		if err := c.awaitTeams(ctx, plan.Steps[0]); err != nil {
			return plan, err
		}
		plan, current, err = c.prepare(ctx, s, o.Policy)
	}
	if plan != nil && o.Planned != nil {
		o.Planned(plan)
	}
	if err != nil {
		return plan, err
	}

	revoke, err := c.planRevocations(ctx, plan.Steps)
	if o.DryRun {
		plan.noteUncheckedLimits()
	}
	if err != nil || o.DryRun || len(plan.Steps) == 0 {
		return plan, err
	}
	if err := c.run(ctx, plan.Steps, current, revoke, done); err != nil {
		return plan, err
	}
	return plan, c.awaitVisible(ctx, s, o.Policy, plan)
}

// prepare returns a plan, and fails unless its steps pass the checks that can be made in advance.
func (c Cluster) prepare(ctx context.Context, s *spec.Spec, policy Policy) (*Plan, *state, error) {
	current, err := c.read(ctx, s, policy)
	if err != nil {
		return nil, nil, err
	}
	plan, faults := newPlan(s, current, policy)
	if len(faults) > 0 {
		return plan, nil, faults
	}

	faults, err = c.validate(ctx, plan, current)
	if err != nil {
		return plan, nil, err
	}
	// A starting broker has every right and no limit, and must not lose its topics to a schema.
	if policy.CreateOnly {
		return plan, current, faults.Err()
	}

	if err := c.checkTeamSupport(ctx, plan); err != nil {
		return plan, nil, err
	}
	obstacles, err := c.checkObstacles(ctx, plan.Steps)
	if err != nil {
		return plan, nil, err
	}
	faults = slices.Concat(faults, obstacles, c.checkClusterRights(ctx, plan.Steps),
		c.checkUsable(ctx, s, plan.Steps, current), c.checkReverted(ctx, s, plan.Steps, current))
	return plan, current, faults.Err()
}

// awaitVisible waits until a new plan is empty. A broker learns of a change after the controller has
// acknowledged it, and whatever runs next should find it.
func (c Cluster) awaitVisible(ctx context.Context, s *spec.Spec, policy Policy, plan *Plan) error {
	c.TryLogin = nil
	policy.ResetPasswords = false
	deadline := time.Now().Add(failoverPatience)
	for pause := 10 * time.Millisecond; ; pause = pacing.Double(pause, longestPause) {
		current, err := c.read(ctx, s, policy)
		if isDenied(err) {
			plan.Notes = append(plan.Notes, "this client can no longer read the result: "+err.Error())
			return nil
		}
		if err == nil {
			remaining, _ := newPlan(s, current, policy)
			if len(remaining.Steps) == 0 && policy.CreateOnly {
				return nil
			}
			if len(remaining.Steps) == 0 { // a new version may have come after the one with which the files end
				return c.checkReverted(ctx, s, nil, current).Err()
			}
			err = fmt.Errorf("it still needs the step \"%s\"; is something else changing it?", remaining.Steps[0])
		}
		if time.Now().After(deadline) || !pacing.Sleep(ctx, pause) {
			// Not wrapped: the steps have run, and Apply must not start again.
			return fmt.Errorf("the steps have run, but the cluster does not show their result: %v", err)
		}
	}
}

// patience returns how long an error may last. For several faults it is the shortest of theirs.
func patience(err error, wait time.Duration) time.Duration {
	if faults, ok := errors.AsType[spec.Errors](err); ok {
		shortest := patience(faults[0], wait)
		for _, fault := range faults[1:] {
			shortest = min(shortest, patience(fault, wait))
		}
		return shortest
	}
	_, unreachable := errors.AsType[net.Error](err)
	response, fromRegistry := errors.AsType[*sr.ResponseError](err)
	switch {
	case NeedsMoreBrokers(err), unreachable, errors.Is(err, io.EOF):
		return wait
	case kerr.IsRetriable(err), fromRegistry && response.StatusCode >= http.StatusInternalServerError:
		return max(wait, failoverPatience)
	}
	return 0
}

func hasCause(err error, causes ...error) bool {
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// NeedsMoreBrokers reports whether an error of Apply is that a topic has more replicas than there are brokers.
func NeedsMoreBrokers(err error) bool {
	return hasCause(err, ErrTooFewBrokers, kerr.InvalidReplicationFactor)
}

// isConflict reports whether another client made the same change after the state was read.
func isConflict(err error) bool {
	return hasCause(err, kerr.TopicAlreadyExists, kerr.InvalidPartitions, kerr.ResourceNotFound)
}

func isDenied(err error) bool {
	response, fromRegistry := errors.AsType[*sr.ResponseError](err)
	if fromRegistry {
		return response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden
	}
	return hasCause(err, kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed,
		kerr.SaslAuthenticationFailed)
}
