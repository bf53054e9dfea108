package quorum

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"barnabas/test/real"
)

// underLoad applies a fault to the quorum's leader, or with the soak tag to each node in
// turn. The other two must accept records and create a topic, and nothing may be lost.
func underLoad(t *testing.T, nodes []*node, fault func(*node) (heal func())) {
	real.StartNodes(t, nodes...)
	l, victims := startLoad(t, nodes, 3), []*node{real.QuorumLeader(t, nodes...)}
	if soak {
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
	if _, err := exec.LookPath("ip"); (err != nil || os.Geteuid() != 0) && os.Getenv("CI") == "" {
		t.Skip("network namespaces need root and the ip command")
	}
	ip := func(format string, args ...any) {
		t.Helper()
		real.Run(t, timeout, exec.Command("ip", strings.Fields(fmt.Sprintf(format, args...))...))
	}
	bridge := fmt.Sprint("bq", os.Getpid())
	host := func(id int) string { return fmt.Sprint("203.0.113.", os.Getpid()%32*8+id) } // reserved for documentation
	ip("link add %s type bridge", bridge)
	t.Cleanup(func() { ip("link del %s", bridge) })
	ip("addr add %s/29 dev %s", host(6), bridge)
	ip("link set %s up", bridge)
	var nodes []*node
	for id := 1; id <= 3; id++ {
		ns := fmt.Sprint(bridge, "-", id)
		ip("netns add %s", ns)
		t.Cleanup(func() { ip("netns del %s", ns) })
		ip("link add %s type veth peer name eth0 netns %[1]s", ns)
		t.Cleanup(func() { ip("link del %s", ns) })
		ip("link set %s master %s up", ns, bridge)
		ip("-n %s addr add %s/29 dev eth0", ns, host(id))
		ip("-n %s link set eth0 up", ns)
		ip("-n %s link set lo up", ns)
		n := real.NewQuorumNode(t, id, host(id), quick...)
		n.In = func(cmd *exec.Cmd) *exec.Cmd {
			return exec.Command("ip", append([]string{"netns", "exec", ns}, cmd.Args...)...)
		}
		nodes = append(nodes, n)
	}
	real.ListEachOther(nodes...)
	underLoad(t, nodes, func(n *node) func() {
		bothWays := func(format string) {
			for _, other := range without(nodes, n) {
				ip(format, bridge, n.ID, host(other.ID))
				ip(format, bridge, other.ID, host(n.ID))
			}
		}
		bothWays("-n %s-%d neigh replace %s lladdr 02:00:00:00:00:ff dev eth0 nud permanent") // packets vanish
		return func() { bothWays("-n %s-%d neigh del %s dev eth0") }
	})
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
