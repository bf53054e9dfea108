package partition

import (
	"slices"

	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

const clearThrottlesStep = "remove the throttles of the brokers, and of the plan's topics"

// previewMoves is the dry run of --execute.
func previewMoves(c *cli.Call, moves, current []move) error {
	now := map[string][]int32{}
	for _, m := range current {
		now[m.String()] = m.Replicas
	}
	for _, m := range moves {
		from, exists := now[m.String()]
		if !exists {
			return cli.Errorf("Partition %s does not exist.", m)
		}
		if !slices.Equal(from, m.Replicas) {
			c.Would("move %s from brokers %v to %v", m, from, m.Replicas)
		}
	}
	for _, d := range dirMoves(moves) {
		c.Would("put %s into %s on broker %d", d.move, d.dir, d.broker)
	}
	for _, option := range []string{"throttle", "replica-alter-log-dirs-throttle"} {
		rate, _, err := c.Args.Integer(option, 64)
		if err != nil {
			return err
		}
		if rate >= 0 {
			c.Would("set the %s to %d B/s", option, rate)
		}
	}
	return c.EndDryRun(nil)
}

// previewCancellation is the dry run of --cancel.
func previewCancellation(c *cli.Call, admin *kadm.Client, moves []move, going []topics.Reassignment) error {
	states, err := dirStates(c, admin, dirMoves(moves))
	if err != nil {
		return err
	}
	for _, r := range going {
		c.Would("cancel the reassignment of %s-%d", r.Topic, r.Partition)
	}
	for _, s := range states {
		if s.state == dirMoving {
			c.Would("keep %s in %s on broker %d", s.move, s.now, s.broker)
		}
	}
	if !c.Args.Has("preserve-throttles") {
		c.Would(clearThrottlesStep)
	}
	return c.EndDryRun(nil)
}
