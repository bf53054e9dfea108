//go:build interop

package quorum

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// ensemble returns servers that zookeeper-server-start runs from server.N and myid, and
// the function that starts one. The last is an observer, so it never leads.
func ensemble(t *testing.T, lines ...string) (servers []*node, launch func(*node)) {
	servers = real.NewQuorum(t, 4)
	for _, n := range servers {
		lines = append(lines, fmt.Sprintf("server.%d=%s:1%s;%s", n.ID, n.Controller, map[int]string{4: ":observer"}[n.ID], n.Keeper))
	}
	return servers, func(n *node) {
		must(t, os.MkdirAll(n.Dir, 0o755))
		must(t, os.WriteFile(filepath.Join(n.Dir, "myid"), fmt.Appendln(nil, n.ID), 0o644))
		must(t, os.WriteFile(n.Dir+".cfg", []byte(strings.Join(append(lines, "dataDir="+n.Dir, "4lw.commands.whitelist=*"), "\n")), 0o644))
		n.Process = startServer(t, n.Dir+".cfg")
	}
}

// startServer runs the script through a link, so that its PID file is in the test's directory.
func startServer(t *testing.T, config string) *real.Process {
	script := filepath.Join(t.TempDir(), "bin", "zookeeper-server-start")
	must(t, os.Mkdir(filepath.Dir(script), 0o755))
	must(t, os.Symlink(real.Binary(t), script))
	return real.Start(t, "zookeeper", exec.Command(script, config))
}

func awaitMode(n *node, mode string) {
	n.UntilRunning(timeout, "Mode: "+mode, func() bool {
		return regexp.MustCompile("Mode: " + mode).MatchString(real.FourLetterWord(n.Keeper, "srvr"))
	})
}

// In CI only kazoo runs, since the others need a JVM each.
func TestZooKeeperClientsWorkThroughAFollowerWhileLeadersAreKilled(t *testing.T) {
	t.Parallel()
	pem := real.PEM(t)
	servers, launch := ensemble(t, "sslQuorum=true", "ssl.quorum.keyStore.location="+pem.Server, "ssl.quorum.trustStore.location="+pem.Authority)
	for _, n := range servers {
		launch(n)
	}
	awaitMode(servers[3], "observer")
	voters := servers[:3]
	for _, n := range voters {
		awaitMode(n, "(follower|leader)")
	}
	follower := without(voters, real.QuorumLeader(t, voters...))[0]
	contains(t, real.FourLetterWord(follower.Keeper, "mntr"), "zk_server_state")

	commands := []*exec.Cmd{real.Python(t, "testdata/kazoo_writer.py", follower.Keeper), real.Python(t, "testdata/kazoo_writer.py", servers[3].Keeper+"/observed")}
	run(t, "zookeeper-shell "+follower.Keeper+" create /observed")
	var kafka []*node
	if everyVariant {
		commands = append(commands, real.QuickJava("128m", "-cp", real.Curator(t), "testdata/Writer.java", follower.Keeper))
		k := real.Kafka(t, "3.9.1", 1, follower.Keeper+"/kafka")
		kafka = []*node{{Addr: k.Addr, Process: k.Process}}
	}
	var writers []*real.Process
	var inputs []io.Writer
	for _, cmd := range commands {
		in, err := cmd.StdinPipe()
		must(t, err)
		writers, inputs = append(writers, real.Start(t, filepath.Base(cmd.Path), cmd)), append(inputs, in)
	}
	write := func(name string) {
		for _, in := range inputs {
			fmt.Fprintln(in, name)
		}
		if kafka != nil {
			createTopic(t, kafka, name, 1, 1)
		}
		for _, w := range writers {
			w.UntilRunning(timeout, "writes "+name, func() bool { return strings.Contains(w.Output(), "wrote "+name+"\n") })
		}
	}
	write("first")
	for round := range map[bool]int{false: 2, true: 8}[soak] {
		leader := real.QuorumLeader(t, voters...) // if that is the follower by now, it becomes one again
		leader.Kill()
		if leader == follower {
			real.QuorumLeader(t, without(voters, leader)...)
		} else {
			write(fmt.Sprint("without-leader-", round))
		}
		launch(leader)
		awaitMode(leader, "(follower|leader)")
		write(fmt.Sprint("after-leader-", round))
	}
	if kafka != nil {
		startLoad(t, kafka, 1).verify()
		if strings.Contains(kafka[0].Output(), "Session expired") {
			t.Error("Kafka's session expired")
		}
	}
}

//tier:release runs Kafka's tool
func TestKafkasToolPrintsWhatOursDoes(t *testing.T) {
	t.Parallel()
	tools, nodes := real.StartTools(t, "3.9.1"), real.NewQuorum(t, 3)
	real.StartNodes(t, nodes...)
	// What changes from one call to the next, and the padding that depends on it.
	mask := func(text string) string {
		text = regexp.MustCompile(`(?m)^(HighWatermark|MaxFollower\w+):.*`).ReplaceAllString(text, "$1")
		return regexp.MustCompile(`\t-?\d+ *`).ReplaceAllString(text, "\tN")
	}
	const class = "org.apache.kafka.tools.MetadataQuorumCommand"
	for _, bootstrap := range []string{"--bootstrap-server " + nodes[0].Addr, "--bootstrap-controller " + nodes[1].Controller} {
		for _, action := range []string{" describe --status", " describe --replication"} {
			var theirs, ours string
			real.Until(t, 3*time.Minute, "the quorum to stay the same while Kafka's tool runs", func() bool {
				ours = mask(run(t, "metadata-quorum "+bootstrap+action))
				theirs, _ = tools.Run(t, class, strings.Fields(bootstrap+action)...)
				theirs = mask(theirs)
				return ours == mask(run(t, "metadata-quorum "+bootstrap+action))
			})
			if ours != theirs {
				t.Errorf("%s: Kafka's tool printed\n%s\nand ours\n%s", bootstrap+action, theirs, ours)
			}
		}
	}
	status := run(t, "metadata-quorum describe --status --bootstrap-server "+nodes[0].Addr)
	directory := regexp.MustCompile(`"id": 3, "directoryId": "([^"]+)"`).FindStringSubmatch(status)[1]
	if out, ok := tools.Run(t, class, "--bootstrap-controller", nodes[0].Controller, "remove-controller", "-i", "3", "-d", directory); !ok {
		t.Fatalf("remove-controller failed: %s", out)
	}
	nodes[2].Kill()
	nodes[2].Roles, nodes[2].Voters = "broker", strings.Join(slices.Delete(strings.Split(nodes[2].Voters, ","), 2, 3), ",")
	real.StartNodes(t, nodes[2])
	createTopic(t, nodes, "on-three-brokers", 1, 3)
}
