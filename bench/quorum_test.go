//go:build bench

package bench

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/test/support/real"
)

// quorumTime returns BARNABAS_QUORUM_TIME, which shortens a long measurement.
func quorumTime(t *testing.T, standard string) time.Duration {
	d, err := time.ParseDuration(cmp.Or(os.Getenv("BARNABAS_QUORUM_TIME"), standard))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestQuorumStartup measures from the start of the last of three nodes until all are ready.
func TestQuorumStartup(t *testing.T) {
	real.Binary(t)
	var fresh, again series
	for range 5 {
		nodes := real.NewQuorum(t, 3)
		for _, times := range []*series{&fresh, &again} {
			for _, n := range nodes[:2] {
				n.Launch(t)
			}
			pause(3 * time.Second) // their retries have slowed down
			began := time.Now()
			nodes[2].Launch(t)
			for _, n := range nodes {
				n.AwaitInSync(t)
			}
			*times = append(*times, time.Since(began).Seconds())
			for _, n := range nodes {
				n.Stop()
			}
		}
	}
	fmt.Printf("three nodes serve, after the last one starts: new cluster %s s, restart %s s   goal 1 s\n", fresh, again)
}

func TestQuorumIdle(t *testing.T) {
	for _, roles := range []string{"controller", "broker,controller"} {
		nodes := real.NewQuorum(t, 3)
		for _, n := range nodes {
			n.Roles = roles
		}
		real.StartNodes(t, nodes...)
		pause(2 * time.Second)
		var before []time.Duration
		for _, n := range nodes {
			before = append(before, cpuTime(t, n.PID()))
		}
		during := quorumTime(t, "30s")
		pause(during)
		var cpu, memory series
		for i, n := range nodes {
			cpu, memory = append(cpu, 100*(cpuTime(t, n.PID())-before[i]).Seconds()/during.Seconds()), append(memory, residentMB(n.PID()))
		}
		for _, n := range nodes {
			n.Kill()
		}
		fmt.Printf("idle %-18s %s MB, %s %% of a core   goal 35 MB, 1 %%\n", roles, memory, cpu)
	}
}

// TestQuorumWrites compares three voters with three Apache servers. Both fsync each write.
func TestQuorumWrites(t *testing.T) {
	rates, p99 := map[string]map[string]series{}, map[string]map[string]series{}
	var cases []string
	measure := func(name string, leader, follower *zookeeperSide) {
		for i, s := range []*zookeeperSide{leader, follower} {
			for _, clients := range []int{1, 32} {
				what := fmt.Sprintf("%d clients on a %s", clients, []string{"leader", "follower"}[i])
				if rates[what] == nil {
					rates[what], p99[what], cases = map[string]series{}, map[string]series{}, append(cases, what)
				}
				for round := range 4 { // the first warms up
					rate, times := s.load(t, clients, max(1000/clients, 200), func(client, n int) (jute.Op, jute.Record) {
						return jute.OpCreate, &jute.CreateRequest{Path: fmt.Sprintf("/n%d-%d-%d-%d-%d", i, clients, round, client, n), Data: make([]byte, 100), ACL: jute.WorldACL()}
					})
					if round > 0 {
						rates[what][name], p99[what][name] = append(rates[what][name], rate), append(p99[what][name], percentile(times, 0.99))
					}
				}
			}
		}
	}
	t.Run("barnabas", func(t *testing.T) {
		nodes := real.NewQuorum(t, 3)
		for _, n := range nodes {
			n.Roles = "controller"
		}
		real.StartNodes(t, nodes...)
		leader := real.QuorumLeader(t, nodes...)
		follower := nodes[leader.ID%3]
		measure("barnabas", &zookeeperSide{addr: leader.Keeper, p: leader.Process}, &zookeeperSide{addr: follower.Keeper, p: follower.Process})
	})
	t.Run("apache", func(t *testing.T) {
		e := real.StartEnsemble(t, "forceSync=yes", "preAllocSize=65536")
		for _, z := range e.Servers { // again, with the JVM of Apache's start script
			z.Kill()
			z.Process = real.Start(t, "zookeeper", real.Java(t, "3.9.1", "org.apache.zookeeper.server.quorum.QuorumPeerMain",
				"-Xmx1000m", "-XX:TieredStopAtLevel=4", "-XX:-UseSerialGC", "-XX:+UseG1GC", "--", z.Config()))
		}
		for _, z := range e.Servers {
			z.UntilRunning(3*time.Minute, "joins the quorum", func() bool { return strings.Contains(real.FourLetterWord(z.Addr, "srvr"), "Mode: ") })
		}
		i := e.Leader(t)
		leader, follower := e.Servers[i], e.Servers[(i+1)%3]
		measure("apache", &zookeeperSide{addr: leader.Addr, p: leader.Process}, &zookeeperSide{addr: follower.Addr, p: follower.Process})
	})
	for _, what := range cases {
		reportKeeper("creates, "+what, "/s", rates[what], "> 1")
		reportKeeper("p99, "+what, "ms", p99[what], "< 1")
	}
}

// TestQuorumSaturated runs three nodes beside processes that use all cores and the disk.
func TestQuorumSaturated(t *testing.T) {
	nodes := real.NewQuorum(t, 3)
	real.StartNodes(t, nodes...)
	during := quorumTime(t, "10m")
	for range 4 * runtime.NumCPU() {
		real.Start(t, "cpu", exec.Command("sh", "-c", "while :; do :; done"))
	}
	ballast, rounds := filepath.Join(t.TempDir(), "ballast"), 0
	createTopic(t, nodes[0].Addr, "load", 3)
	for end := time.Now().Add(during); time.Now().Before(end); rounds++ {
		produce(t, nodes[0].Addr, "load", 1000, 1024)
		real.Run(t, 10*time.Minute, exec.Command("dd", "if=/dev/zero", "of="+ballast, "bs=1M", "count=512", "conv=fsync"))
	}
	expired := 0
	for _, n := range nodes {
		expired += strings.Count(n.Output(), "ZooKeeper session expired")
		for line := range strings.Lines(n.Page("/metrics")) {
			if strings.HasPrefix(line, "barnabas_quorum_leader_changes_total") {
				fmt.Printf("node %d: %s", n.ID, line)
			}
		}
	}
	fmt.Printf("%v of saturated CPU and disk (%d MiB written beside): %d sessions expired   goal 0\n", during, rounds*512, expired)
	if expired > 0 {
		t.Errorf("expired sessions = %d, want 0", expired)
	}
}
