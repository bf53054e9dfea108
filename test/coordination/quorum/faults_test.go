//go:build interop

package quorum

import (
	"fmt"
	"syscall"
	"testing"

	"barnabas/test/support/real"
)

// underLoad applies a fault to the quorum's leader, or in make test-release to each node in
// turn. The other two must accept records and create a topic, and nothing may be lost.
func underLoad(t *testing.T, nodes []*node, fault func(*node) (heal func())) {
	real.StartNodes(t, nodes...)
	l, victims := startLoad(t, nodes, 3), []*node{real.QuorumLeader(t, nodes...)}
	if everyVariant {
		victims = append(victims, without(nodes, victims[0])...)
	}
	var topics []string
	for _, victim := range victims {
		heal := fault(victim)
		l.progress(fmt.Sprint("without node ", victim.ID))
		topics = append(topics, fmt.Sprint("without-", victim.ID))
		createTopic(t, without(nodes, victim), topics[len(topics)-1], 1, 2)
		heal()
		l.progress(fmt.Sprint("after the return of node ", victim.ID))
		for _, n := range nodes {
			n.AwaitInSync(t)
		}
	}
	l.verify()
	for _, n := range nodes {
		contains(t, run(t, "zookeeper-shell "+n.Keeper+" ls /brokers/topics"), topics...)
	}
}

func TestKilledNodeLosesNothing(t *testing.T) {
	t.Parallel()
	underLoad(t, real.NewQuorum(t, 3, quick...), func(n *node) func() {
		n.Kill()
		return func() { n.Launch(t) }
	})
}

func TestFrozenNodeLosesNothing(t *testing.T) {
	t.Parallel()
	underLoad(t, real.NewQuorum(t, 3, quick...), func(n *node) func() {
		n.Signal(syscall.SIGSTOP)
		return func() { n.Signal(syscall.SIGCONT) }
	})
}

func TestWipedNodeRejoinsAndLosesNothing(t *testing.T) {
	t.Parallel()
	underLoad(t, real.NewQuorum(t, 3, quick...), func(n *node) func() {
		wipe(t, n)
		return func() { n.Launch(t) }
	})
}

// The test still reaches the node that the others cannot, as a client might.
func TestPartitionedNodeLosesNothing(t *testing.T) {
	t.Parallel()
	lan := newNetwork(t, "bq", "203.0.113.", quick...)
	underLoad(t, lan.nodes, func(n *node) func() { return lan.cut(n, without(lan.nodes, n)...) })
}

func TestAllNodesKilledAtOnceLoseNothing(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, quick...)
	real.StartNodes(t, nodes...)
	l := startLoad(t, nodes, 3)
	for range map[bool]int{false: 1, true: 5}[soak] {
		for _, n := range nodes {
			n.Signal(syscall.SIGKILL)
		}
		for _, n := range nodes {
			<-n.Done()
		}
		real.StartNodes(t, nodes...)
		l.progress("after the restart")
	}
	l.verify()
}
