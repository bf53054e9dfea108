//go:build interop && release

package balance

import (
	"syscall"
	"testing"

	"barnabas/internal/operation/inspect"
)

func TestCommandsGetPastAFrozenBootstrapServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	fillTopic(c, "t", 1, []int32{1, 2}, 1000, nil)
	c.Node(2).Signal(syscall.SIGSTOP)
	defer c.Node(2).Kill()
	c.BootstrapFrom(c.Node(1))
	untilStatus(c, "broker 2 down", func(s *inspect.ClusterStatus) bool { return broker(s, 2).State == "down" })
	c.BootstrapFrom(c.Node(2), c.Node(1))
	c.Exits(2, "status", "broker 2 is down")
}
