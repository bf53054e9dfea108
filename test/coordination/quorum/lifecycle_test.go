//go:build interop

package quorum

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"barnabas/test/support/real"
)

func clusterID(t *testing.T, n *node) string {
	t.Helper()
	return run(t, "cluster cluster-id --bootstrap-server "+n.Addr)
}

// awaitVoters waits until the leader reports these voters and observers, such as "1 2 3 | 4".
func awaitVoters(t *testing.T, n *node, want string) {
	t.Helper()
	real.Until(t, timeout, "the members "+want, func() bool {
		out, _ := try(t, "metadata-quorum describe --status --bootstrap-controller "+n.Controller)
		var got []string
		for _, m := range regexp.MustCompile(`"id": (\d+)|Observers:.*?\[\{`).FindAllStringSubmatch(strings.Replace(out, "[{", "[{ ", -1), -1) {
			got = append(got, map[bool]string{true: "|", false: m[1]}[m[1] == ""])
		}
		return strings.Join(got, " ") == want
	})
}

func TestTwoWipedNodesStartNoSecondClusterAndRecoveryRestoresTheFirst(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, quick...)
	real.StartNodes(t, nodes...)
	l, id := startLoad(t, nodes, 3), clusterID(t, nodes[0])
	survivor := real.QuorumLeader(t, nodes...) // it has every committed change
	wiped := without(nodes, survivor)
	l.stop()
	for _, n := range nodes {
		n.AwaitInSync(t)
	}
	for _, n := range nodes {
		n.Kill()
	}
	for _, n := range wiped {
		wipe(t, n)
		n.Launch(t)
	}
	for _, n := range wiped {
		n.AwaitPage(t, "/readyz", fmt.Sprintf("a new quorum needs every voter; waiting for node %d at %s", survivor.ID, survivor.Controller))
	}
	survivor.Launch(t)
	survivor.AwaitPage(t, "/readyz", "has lost its state")
	contains(t, fail(t, "metadata-quorum describe --status --bootstrap-controller "+survivor.Controller), "has no leader", "a majority")
	for _, n := range wiped {
		if list := files(n.Dir); list != "" || real.Responds(n.Addr) {
			t.Errorf("node %d serves, or has written:\n%s", n.ID, list)
		}
	}

	contains(t, fail(t, "metadata-quorum recover --yes --dir "+survivor.Dir), "locked by another process")
	if code := survivor.Stop(); code != 0 {
		t.Errorf("a node that waits exits with %d", code)
	}
	contains(t, run(t, "metadata-quorum inspect --dir "+survivor.Dir), "Voters:   1,2,3")
	contains(t, fail(t, "metadata-quorum recover --dir "+survivor.Dir), "--yes")
	contains(t, run(t, "metadata-quorum recover --yes --dir "+survivor.Dir), "is now the sole voter")
	survivor.Launch(t)
	for _, n := range wiped {
		n.AwaitPage(t, "/readyz", "ok\n")
	}
	awaitVoters(t, survivor, "1 2 3")
	l.verify()
	if got := clusterID(t, wiped[0]); got != id {
		t.Errorf("cluster id = %s, want %s", got, id)
	}
}

// The steps are those of docs/operate/scaling/quorum.md.
func TestBackupOfOneVoterRestoresTheClusterWithLaterChangesRepeated(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, quick...)
	real.StartNodes(t, nodes...)
	l, id := startLoad(t, nodes, 3), clusterID(t, nodes[0])
	source, backup := real.QuorumLeader(t, nodes...), filepath.Join(t.TempDir(), "backup") // it has every committed change
	source.Stop()
	must(t, os.CopyFS(backup, os.DirFS(keeperDir(source))))
	l.progress("during the backup")
	real.StartNodes(t, source)
	l.progress("after the backup")
	l.stop()
	for _, n := range without(nodes, source) {
		n.Kill()
	}
	real.Until(t, timeout, "status to name the loss of the majority", func() bool {
		out, _ := try(t, "status --bootstrap-server "+source.Addr)
		return strings.Contains(out, "an election needs a majority")
	})
	source.Kill()
	for _, n := range nodes {
		must(t, os.RemoveAll(keeperDir(n)))
	}

	must(t, os.CopyFS(keeperDir(source), os.DirFS(backup)))
	contains(t, run(t, "metadata-quorum recover --yes --dir "+keeperDir(source)), "is now the sole voter")
	alone := real.Start(t, "recovered voter", exec.Command(real.Binary(t), "zookeeper", "--dir", keeperDir(source), "--listen", source.Keeper,
		"--id", fmt.Sprint(source.ID), "--voters", fmt.Sprintf("%d@%s", source.ID, source.Controller)))
	run(t, "configs --zookeeper "+source.Keeper+" --alter --topic "+l.topic+" --add-config retention.ms=987654321")
	if code := alone.Stop(); code != 0 {
		t.Errorf("the recovered voter exited with %d", code)
	}
	real.StartNodes(t, nodes...)
	for _, n := range nodes {
		contains(t, n.Output(), "the quorum was recovered since this broker last ran")
	}
	awaitVoters(t, source, "1 2 3")
	l.verify()
	other := without(nodes, source)[0]
	contains(t, run(t, "configs --bootstrap-server "+other.Addr+" --describe --topic "+l.topic), "retention.ms=987654321")
	if got := clusterID(t, other); got != id {
		t.Errorf("cluster id = %s, want %s", got, id)
	}
	other.Stop()
	real.StartNodes(t, other)
	if out := other.Output(); strings.Contains(out, "the quorum was recovered") {
		t.Errorf("the logs are distrusted again:\n%s", out)
	}
}

func TestReleasedNodeGrowsToThree(t *testing.T) {
	t.Parallel()
	_, released := real.ReleaseAt(t, real.EarlierRelease(real.Release0_2))
	nodes := real.NewQuorum(t, 3)
	old := nodes[0]
	keeperDir := "keeper.dir=" + filepath.Join(t.TempDir(), "keeper")
	startReleased := func() *exec.Cmd {
		return exec.Command(released, "start", "--override", "broker.id=1", "--override", "listeners=PLAINTEXT://"+old.Addr,
			"--override", "log.dirs="+old.Dir, "--override", keeperDir, "--override", "keeper.listen=")
	}
	old.Process = real.Start(t, "released", startReleased())
	old.UntilRunning(timeout, "a response", func() bool { return real.Ready(old.Addr) })
	l, id := startLoad(t, nodes[:1], 1), clusterID(t, old)
	for _, n := range nodes[1:] {
		n.Launch(t)
		n.AwaitPage(t, "/readyz", "node 1 at "+old.Controller)
	}
	old.Stop()

	old.Launch(t) // process.roles changes the default of keeper.dir
	if old.Wait(timeout) != 1 {
		t.Error("the node did not fail without its store")
	}
	contains(t, old.Output(), "the ZooKeeper directories of all voters are empty")

	old.Properties = []string{keeperDir}
	real.StartNodes(t, old)
	l.progress("on the quorum")
	createTopic(t, nodes, "replicated", 1, 3)
	l.verify()
	if got := clusterID(t, nodes[2]); got != id {
		t.Errorf("cluster id = %s, want %s", got, id)
	}
	old.Stop()
	createTopic(t, nodes[1:], "without-the-first", 1, 2)
	for _, cmd := range []*exec.Cmd{startReleased(), exec.Command(real.Binary(t), startReleased().Args[1:]...)} {
		if real.Start(t, "standalone", cmd).Wait(timeout) != 1 {
			t.Errorf("%s started standalone on a quorum's directory", cmd.Path)
		}
	}
}

//tier:release runs a cluster for a rarer case
func TestSeparateRolesAndChangesOfVoters(t *testing.T) {
	t.Parallel()
	voters := real.NewQuorum(t, 3)
	for _, n := range voters {
		n.Roles = "controller"
	}
	broker, fourth := real.NewQuorumNode(t, 10, "127.0.0.1"), real.NewQuorumNode(t, 4, "127.0.0.1")
	broker.Roles = "broker"
	broker.Properties = []string{"controller.quorum.bootstrap.servers=" + voters[0].Controller + "," + voters[1].Controller + "," + voters[2].Controller}
	fourth.Roles, fourth.Voters = "controller", voters[0].Voters
	broker.Launch(t)
	broker.AwaitPage(t, "/readyz", "waiting for one of the voters")
	real.StartNodes(t, voters...)
	broker.AwaitInSync(t)
	run(t, "health "+voters[0].File(t))
	contains(t, run(t, "check-config --cluster "+broker.File(t)), "brokers [10]", " leader", "can be replaced now")

	for _, n := range voters { // whichever the broker is connected to
		n.Kill()
		createTopic(t, []*node{broker}, fmt.Sprint("without-", n.ID), 1, 1)
		real.StartNodes(t, n)
	}
	if out := broker.Output(); strings.Contains(out, "session expired") {
		t.Errorf("the broker lost its session:\n%s", out)
	}

	tool := "metadata-quorum --bootstrap-server " + broker.Addr
	contains(t, fail(t, tool+" add-controller -i 4"), "start it first")
	fourth.Launch(t)
	awaitVoters(t, voters[0], "1 2 3 | 4")
	fourth.AwaitPage(t, "/readyz?in-sync", "not a voter yet")
	contains(t, run(t, tool+" add-controller -i 4 --dry-run"), "DRY RUN of adding controller 4", "CONTROLLER://"+fourth.Controller)
	contains(t, run(t, tool+" add-controller -i 4"), "Added controller 4")
	fourth.AwaitInSync(t)
	contains(t, fail(t, tool+" remove-controller -i 1 -d AAAAAAAAAAAAAAAAAAAAAQ"), "no node 1 with the directory id")
	contains(t, run(t, tool+" remove-controller -i 1"), "Removed  KRaft controller 1")
	voters[0].Kill()
	voters[1].Kill() // 3 and 4 are a majority now
	createTopic(t, []*node{broker}, "on-the-new-voters", 1, 1)
	real.Until(t, timeout, "check-config to protect the majority", func() bool {
		out, _ := try(t, "check-config --cluster "+voters[2].File(t))
		return strings.Contains(out, "no majority without node 3")
	})

	leader := real.QuorumLeader(t, voters[2], fourth)
	alerts, err := os.ReadFile("../../../packaging/monitoring/alerts.yml")
	must(t, err)
	for _, name := range regexp.MustCompile(`barnabas_quorum_\w+`).FindAllString(string(alerts), -1) {
		leader.AwaitPage(t, "/metrics", "\n"+name)
	}
}

//tier:release runs a cluster for a rarer case
func TestBrokersJoinASoleVoter(t *testing.T) {
	t.Parallel()
	first, second := real.NewQuorum(t, 1)[0], real.NewQuorumNode(t, 2, "127.0.0.1")
	second.Roles, second.Voters = "broker", first.Voters
	real.StartNodes(t, first, second)
	createTopic(t, []*node{second}, "on-both", 1, 2)
	if _, err := os.Stat(filepath.Join(first.Dir, "barnabas.keeper", "version-2", ".")); err != nil {
		t.Errorf("a sole voter must keep ZooKeeper's files: %v", err)
	}
	contains(t, run(t, "metadata-quorum describe --replication --bootstrap-server "+second.Addr), "Leader")
}

// With 40 s sessions, waiting for an expiry would show in the output.
func TestFullShutdownAndRestartOnAnotherBoot(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, "zookeeper.session.timeout.ms=40000", "controlled.shutdown.retry.backoff.ms=200")
	real.StartNodes(t, nodes...)
	l := startLoad(t, nodes, 3)
	for _, together := range []bool{false, true} {
		for _, n := range nodes {
			if n.Signal(syscall.SIGTERM); !together {
				n.Wait(timeout)
			}
		}
		for _, n := range nodes {
			if code := n.Wait(timeout); code != 0 {
				t.Errorf("node %d exited with %d", n.ID, code)
			}
			session := filepath.Join(n.Dir, ".barnabas_session")
			if text, err := os.ReadFile(session); strings.Contains(string(text), "origin=") {
				must(t, os.WriteFile(session, []byte(strings.Replace(string(text), "origin=", "origin=another-boot", 1)), 0o600))
			} else if n.ID == 3 && !together {
				t.Errorf("the last node cannot have closed its session, but its file has %q (%v)", text, err)
			}
		}
		real.StartNodes(t, nodes...)
		l.progress("after the restart")
		for _, n := range nodes {
			if strings.Contains(n.Output(), "waiting for another registration") {
				t.Errorf("node %d waited for its own session:\n%s", n.ID, n.Output())
			}
		}
	}
	l.verify()
}
