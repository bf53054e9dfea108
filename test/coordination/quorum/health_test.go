//go:build interop

package quorum

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

// detectorOnly leaves every failover to the failure detector.
var detectorOnly = []string{"zookeeper.session.timeout.ms=600000", "replica.lag.time.max.ms=600000", "offsets.topic.num.partitions=1"}

// activeController waits until failure detection is on, and returns the controller.
func activeController(t *testing.T, brokers []*node) (controller *node) {
	t.Helper()
	for _, n := range brokers {
		n.AwaitPage(t, "/metrics", "\nbarnabas_failure_detection_active 1")
	}
	admin := kadm.NewClient(client(t, brokers))
	real.Until(t, timeout, "a controller", func() bool {
		m, _ := admin.BrokerMetadata(t.Context()) // an error names none
		i := slices.IndexFunc(brokers, func(n *node) bool { return int32(n.ID) == m.Controller })
		if i >= 0 {
			controller = brokers[i]
		}
		return i >= 0
	})
	return controller
}

// awaitStatus waits until the status command, asking one node, shows a text and no other.
func awaitStatus(t *testing.T, via *node, wanted, unwanted string) {
	t.Helper()
	var out string
	defer func() {
		if t.Failed() {
			t.Log(out)
		}
	}()
	real.Until(t, timeout, wanted, func() bool {
		out, _ = try(t, "status --bootstrap-server "+via.Addr) // it is degraded
		return strings.Contains(out, wanted) && !strings.Contains(out, unwanted)
	})
}

func (l *load) resumes(when string) {
	l.t.Helper()
	began := time.Now()
	l.progress(when)
	l.t.Logf("writes resumed %v %s", time.Since(began).Round(100*time.Millisecond), when)
}

// awaitExclusion waits until a node is in no ISR of the load.
func (l *load) awaitExclusion(n *node) {
	l.t.Helper()
	began, admin := time.Now(), kadm.NewClient(client(l.t, without(l.nodes, n)))
	real.Until(l.t, timeout, fmt.Sprintf("node %d to leave the ISRs", n.ID), func() bool {
		topics, err := admin.ListTopics(l.t.Context(), l.topic)
		partitions := topics[l.topic].Partitions.Sorted()
		return err == nil && len(partitions) > 0 &&
			!slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return slices.Contains(p.ISR, int32(n.ID)) })
	})
	l.t.Logf("node %d left the ISRs after %v", n.ID, time.Since(began).Round(100*time.Millisecond))
}

//tier:release runs a cluster for a rarer case
func TestPartialNetworkFaultsStopNoWrites(t *testing.T) {
	t.Parallel()
	lan := newNetwork(t, "bl", "198.51.100.", append([]string{"min.insync.replicas=2"}, detectorOnly...)...)
	real.StartNodes(t, lan.nodes...)
	l := startLoad(t, lan.nodes, 3)
	healed := func() {
		l.progress("after the repair")
		for _, n := range lan.nodes {
			n.AwaitInSync(t)
		}
	}
	// The link between the controller and the quorum's leader is the worst one.
	for round := range map[bool]int{false: 1, true: 6}[soak] {
		a, b := activeController(t, lan.nodes), real.QuorumLeader(t, lan.nodes...)
		if round%3 == 1 {
			a, b = without(lan.nodes, a)[0], without(lan.nodes, a)[1]
		} else if a == b || round%3 == 2 {
			b = without(lan.nodes, a)[round%2]
		}
		third := without(without(lan.nodes, a), b)[0]
		heal := lan.cut(a, b)
		l.resumes(fmt.Sprintf("after the cut between %d and %d", a.ID, b.ID))
		awaitStatus(t, third, fmt.Sprintf("broker %d cannot reach broker %d", a.ID, b.ID), "suspect")
		createTopic(t, []*node{third}, fmt.Sprint("during-", round), 3, 3)
		heal()
		healed()
	}
	victim := real.QuorumLeader(t, lan.nodes...)
	heal := lan.loseLargePackets(victim)
	l.awaitExclusion(victim)
	l.resumes("after that")
	heal()
	healed()
	l.verify()
}

//tier:release runs a cluster for a rarer case
func TestControllerOnlyVoterIsAWitness(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "frozen": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := real.NewQuorum(t, 3, append([]string{"min.insync.replicas=1"}, detectorOnly...)...)
			nodes[2].Roles = "controller"
			real.StartNodes(t, nodes...)
			l, victim := startLoad(t, nodes[:2], 2), activeController(t, nodes[:2])
			victim.Signal(signal)
			l.awaitExclusion(victim)
			l.resumes("after that")
			victim.Kill()
			l.verify()
		})
	}
}

//tier:release runs a cluster for a rarer case
func TestBrokerLeavesAFrozenVoterLongBeforeItsSessionEnds(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 4, detectorOnly...)
	voters, broker := nodes[:3], nodes[3]
	real.ListEachOther(voters...)
	for _, n := range voters {
		n.Roles = "controller"
	}
	broker.Roles, broker.Voters = "broker", voters[0].Voters
	real.StartNodes(t, nodes...)
	established := regexp.MustCompile(`session established.* server=(\S+)`)
	servers := func() [][]string { return established.FindAllStringSubmatch(broker.Output(), -1) }
	real.Until(t, timeout, "a session", func() bool { return len(servers()) > 0 })
	before := servers()
	used := voters[slices.IndexFunc(voters, func(n *node) bool { return n.Controller == before[len(before)-1][1] })]
	used.Signal(syscall.SIGSTOP)
	defer used.Kill()
	real.Until(t, timeout, "another voter", func() bool { return len(servers()) > len(before) })
	createTopic(t, []*node{broker}, "after", 1, 1)
}
