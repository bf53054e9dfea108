//go:build interop

package quorum

import (
	"strings"
	"testing"

	"barnabas/test/support/real"
)

// The last node to stop has no quorum, so it stays registered and the leader of everything.
func TestTwoNodesServeAfterACleanStopOfAllThree(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, quick...)
	real.StartNodes(t, nodes...)
	l := startLoad(t, nodes, 3)
	for _, order := range [][]*node{{nodes[0], nodes[1], nodes[2]}, {nodes[2], nodes[0], nodes[1]}} {
		for _, n := range order {
			n.Stop()
		}
		order[0].Launch(t)
		order[1].Launch(t)
		l.progress("without the node that stopped last")
		order[2].Launch(t)
		for _, n := range nodes {
			n.AwaitInSync(t)
		}
	}
	l.verify()
}

//tier:release runs a cluster for a rarer case
func TestTopicsCommandShowsEligibleReplicas(t *testing.T) {
	t.Parallel()
	// Each page of DescribeTopicPartitions has one partition.
	nodes := real.NewQuorum(t, 2, append([]string{"max.request.partition.size.limit=1"}, quick...)...)
	real.ListEachOther(nodes[0])
	nodes[1].Roles, nodes[1].Voters = "broker", nodes[0].Voters
	real.StartNodes(t, nodes...)
	startLoad(t, nodes, 2).stop()
	describe := "topics --describe --topic load --bootstrap-server " + nodes[0].Addr
	awaitAll := func(text string) {
		real.Until(t, timeout, text, func() bool { return strings.Count(run(t, describe), text) == 3 })
	}
	awaitAll("\tElr: N/A\tLastKnownElr: N/A\n")
	nodes[1].Stop()
	awaitAll("\tIsr: 1\tElr: 2\tLastKnownElr: \n")
	contains(t, run(t, describe+" --output json"), `"elr"`)
}
