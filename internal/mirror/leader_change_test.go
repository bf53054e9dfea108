package mirror

import (
	"fmt"
	"testing"

	"barnabas/internal/protocol/wire"
)

func TestFindingTheSourcesNewLeaderEndsOnlyThatProblem(t *testing.T) {
	for _, step := range []struct {
		code        wire.Code
		epoch       int32
		wantProblem bool
	}{
		{wire.FencedLeaderEpoch, 1, false},
		{wire.NotLeaderOrFollower, 1, false},
		{wire.NotLeaderOrFollower, 0, true},
		{wire.TopicAuthorizationFailed, 1, true},
	} {
		c := &partitionCopy{}
		c.mu.following = true
		c.mu.problem = "an earlier one, so that nothing is logged"
		c.setProblem(fmt.Errorf("the source responded with %w", step.code))
		c.readFrom(step.epoch)

		if got := c.mu.problem != ""; got != step.wantProblem {
			t.Errorf("%v, then epoch %d: has a problem = %t, want %t", step.code, step.epoch, got, step.wantProblem)
		}
		if c.mu.problem == "" && c.mu.following {
			t.Errorf("%v: following = true before a read from the new leader, want false", step.code)
		}
	}
}
