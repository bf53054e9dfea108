//go:build bench

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// system is a broker with its kind of coordination.
type system struct {
	name      string
	zookeeper bool   // Apache ZooKeeper, outside the brokers; otherwise all three are voters
	kafka     string // its release, or "" for Barnabas
}

var systems = []system{
	{"barnabas-zookeeper", true, ""},
	{"barnabas-quorum", false, ""},
	{"kafka-3.9.1", true, "3.9.1"},
	{"kafka-4.4", false, "4.4.0"},
}

func systemNamed(name string) system {
	return systems[slices.IndexFunc(systems, func(s system) bool { return s.name == name })]
}

// deployment is three brokers with default settings, on loopback or each in a
// network namespace.
type deployment struct {
	*fixture.Cluster
	bridge string // empty on loopback
	name   string // of the system
}

func deploy(t *testing.T, s system, namespaces bool, options ...fixture.Option) *deployment {
	// The namespaces come before the nodes, and their commands need only the test.
	d := &deployment{Cluster: fixture.New(t, 0), name: s.name}
	host := func(int32) string { return "127.0.0.1" }
	if namespaces {
		host = d.addNamespaces()
	}
	place := func(t testing.TB, n *fixture.Node) {
		id := int32(n.ID)
		n.Addr = host(id) + ":" + real.FreePort(t)
		n.Controller = host(id) + ":" + real.FreePort(t)
		n.In = func(cmd *exec.Cmd) *exec.Cmd {
			if namespaces {
				cmd = exec.Command("ip", append([]string{"netns", "exec", d.link(id)}, cmd.Args...)...)
			}
			cmd.Dir = n.Home()
			return cmd
		}
	}
	options = append([]fixture.Option{s.withDefaults, place}, options...)
	if s.zookeeper {
		server := real.StartZooKeeperAt(t, host(bridgeHost), real.FreePort(t), func(c *exec.Cmd) *exec.Cmd { return c })
		d.Cluster = fixture.NewOn(t, fixture.ZooKeeperAt(server.Addr), 3, append([]fixture.Option{fixture.FromFile()}, options...)...)
	} else {
		d.Cluster = fixture.New(t, 3, options...)
		real.ListEachOther(d.Node(1).QuorumNode, d.Node(2).QuorumNode, d.Node(3).QuorumNode)
	}
	if s.kafka != "" && !s.zookeeper {
		for _, n := range d.Nodes {
			n.Format(t)
		}
	}
	d.Launch(d.Nodes...)
	for _, n := range d.Nodes {
		n.UntilRunning(5*time.Minute, "all brokers are registered", func() bool {
			if !real.Ready(n.Addr) {
				return false
			}
			all, err := brokerMetadata(d.Cluster)
			return err == nil && len(all.Brokers) == 3
		})
	}
	return d
}

// withDefaults makes a node run the system without the settings that tests have.
func (s system) withDefaults(_ testing.TB, n *fixture.Node) {
	n.Kafka = s.kafka
	n.JVM = []string{"-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"}
	n.Properties = nil
	n.HTTP = ""
	n.Keeper = ""
}

// bridgeHost is the host number of the benchmark itself, and of Apache ZooKeeper.
const bridgeHost = 254

// link names a broker's namespace and the outer end of its link.
func (d *deployment) link(id int32) string { return fmt.Sprint(d.bridge, "-", id) }

func (d *deployment) ip(args ...string) { real.Run(d.T(), time.Minute, exec.Command("ip", args...)) }

// addNamespaces creates a bridge and three namespaces, with addresses from the
// range for benchmarks (RFC 2544).
func (d *deployment) addNamespaces() (host func(id int32) string) {
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		d.T().Skip("network namespaces need root and iproute2")
	}
	d.bridge = fmt.Sprint("bf", os.Getpid())
	host = func(id int32) string { return fmt.Sprintf("198.19.%d.%d", os.Getpid()%256, id) }
	// Without an address of its own, a bridge has that of a port, and changes it when that port is cut off.
	d.ip("link", "add", d.bridge, "address", "02:00:00:00:00:fe", "type", "bridge")
	d.T().Cleanup(func() { d.ip("link", "del", d.bridge) })
	d.ip("addr", "add", host(bridgeHost)+"/24", "dev", d.bridge)
	d.ip("link", "set", d.bridge, "up")
	for id := int32(1); id <= 3; id++ {
		name := d.link(id)
		d.ip("netns", "add", name)
		d.T().Cleanup(func() { d.ip("netns", "del", name) })
		d.ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
		d.T().Cleanup(func() { d.ip("link", "del", name) })
		d.ip("link", "set", name, "master", d.bridge, "up")
		d.ip("-n", name, "addr", "add", host(id)+"/24", "dev", "eth0")
		d.ip("-n", name, "link", "set", "lo", "up")
		d.ip("-n", name, "link", "set", "eth0", "up")
	}
	return host
}

// inject makes a broker fail, and returns the function that brings it back.
func (d *deployment) inject(fault string, victim int32) (heal func()) {
	m := d.Node(int(victim))
	switch fault {
	case "kill":
		m.Signal(syscall.SIGKILL)
		return func() {
			<-m.Done()
			d.Launch(m)
		}
	case "stop":
		m.Signal(syscall.SIGSTOP)
		return func() { m.Signal(syscall.SIGCONT) }
	}
	d.ip("link", "set", d.link(victim), "nomaster") // the link stays up, so packets vanish silently
	return func() { d.ip("link", "set", d.link(victim), "master", d.bridge) }
}

// cpuSeconds returns what all brokers have used.
func (d *deployment) cpuSeconds() (sum float64) {
	for _, m := range d.Nodes {
		sum += cpuTime(d.T(), m.PID()).Seconds()
	}
	return sum
}
