package mirror

import (
	"fmt"
	"testing"
)

func TestAReplacedConnectionIsVerifiedAgainWithoutAProblem(t *testing.T) {
	c := &partitionCopy{verified: true}
	c.mu.following = true
	c.backOff(fmt.Errorf("fetching: %w", ErrReconnected))
	if c.verified || c.mu.following || c.mu.problem != "" {
		t.Errorf("verified %t, following %t, problem %q", c.verified, c.mu.following, c.mu.problem)
	}
}
