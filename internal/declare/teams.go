package declare

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/declare/spec"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// setsTeams reports whether a plan changes teams, which is then its first step.
func (p *Plan) setsTeams() bool { return len(p.Steps) > 0 && p.Steps[0].Action == SetTeams }

// checkTeamSupport rejects limits that a broker would store and ignore, as Kafka and earlier releases do.
func (c Cluster) checkTeamSupport(ctx context.Context, plan *Plan) error {
	if !plan.setsTeams() || len(plan.Steps[0].set) == 0 {
		return nil
	}

	older, err := c.BrokersWithoutTeams(ctx)
	if err == nil && len(older) > 0 {
		err = &spec.Error{At: plan.Steps[0].at, Err: fmt.Errorf("teams need Barnabas 0.13.0 or later on every broker, and these run something else: %v", older)}
	}
	return err
}

// deferLimits clears the verdicts that brokers gave by limits which the plan replaces, and leaves a note
// of each. errs are the results of validating steps.
func (p *Plan) deferLimits(steps []Step, errs []error) {
	for i, err := range errs {
		if errors.Is(err, kerr.PolicyViolation) && p.teams.affects(steps[i]) {
			p.Notes = append(p.Notes, fmt.Sprintf("%s: by the limits before this run: %v", steps[i].at, err))
			errs[i] = nil
		}
	}
}

// noteUncheckedLimits keeps a dry run from passing for a full check.
func (p *Plan) noteUncheckedLimits() {
	if slices.ContainsFunc(p.Steps, p.teams.affects) {
		p.Notes = append(p.Notes, "the topics of a changed team are checked against its new limits only once those are set")
	}
}

// awaitTeams waits until every broker applies a step of SetTeams, since any may get the next request.
func (c Cluster) awaitTeams(ctx context.Context, step Step) error {
	deadline := time.Now().Add(failoverPatience)
	for pause := 10 * time.Millisecond; ; pause = pacing.Double(pause, longestPause) {
		err := c.checkTeamsApply(ctx, step)
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) || !pacing.Sleep(ctx, pause) {
			// Not wrapped: a new attempt would find the teams stored, and would not wait.
			return fmt.Errorf("the teams are stored, but not every broker has confirmed them: %v", err)
		}
	}
}

func (c Cluster) checkTeamsApply(ctx context.Context, step Step) error {
	metadata, err := c.metadata(ctx, []string{})
	if err != nil {
		return err
	}
	var ids []string
	for _, broker := range metadata.Brokers {
		ids = append(ids, strconv.Itoa(int(broker.NodeID)))
	}

	described, err := c.describe(ctx, kmsg.ConfigResourceTypeBroker, ids)
	for id, entries := range described {
		applied := valuesFrom(entries, kmsg.ConfigSourceDynamicDefaultBrokerConfig)
		for key, setting := range step.set {
			if !spec.SameValue(key, applied[key], setting.Value) {
				return fmt.Errorf("broker %s has %s=%s", id, key, applied[key])
			}
		}
		for _, key := range step.unset {
			if value, isSet := applied[key]; isSet {
				return fmt.Errorf("broker %s has %s=%s", id, key, value)
			}
		}
	}
	return err
}
