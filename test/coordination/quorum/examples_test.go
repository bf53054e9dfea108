//go:build interop

package quorum

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"barnabas/test/support/real"

	"go.yaml.in/yaml/v3"
)

// checkExample runs check-config, which connects to nothing.
func checkExample(t *testing.T, env []string, args ...string) {
	t.Helper()
	cmd := exec.Command(real.Binary(t), append([]string{"check-config", "--override", "log.dirs=" + t.TempDir()}, args...)...)
	cmd.Env = append([]string{}, env...)
	out := real.Run(t, timeout, cmd)
	if !regexp.MustCompile(`voters: +\d@.+,\d@.+,\d@`).MatchString(out) || strings.Contains(out, "warning") || strings.Contains(out, "no effect") {
		t.Errorf("check-config with %v %v printed:\n%s\nwant three voters, no warning and no property without effect", env, args, out)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("..", "..", "..", path))
	must(t, err)
	return data
}

func TestExamplesAreValidConfigurations(t *testing.T) {
	t.Parallel()
	var compose struct {
		Services map[string]struct{ Environment map[string]string }
	}
	must(t, yaml.Unmarshal(read(t, "packaging/compose/three-brokers.yaml"), &compose))
	for id := 1; id <= 3; id++ {
		var env []string
		for name, value := range compose.Services[fmt.Sprint("kafka-", id)].Environment {
			env = append(env, name+"="+value)
		}
		checkExample(t, env, "--from-env")
	}

	var set struct {
		Kind string
		Spec struct {
			Template struct {
				Spec struct {
					Containers []struct {
						Env []struct{ Name, Value string }
					}
				}
			}
		}
	}
	for documents := yaml.NewDecoder(bytes.NewReader(read(t, "packaging/kubernetes/statefulset.yaml"))); set.Kind != "StatefulSet"; {
		must(t, documents.Decode(&set))
	}
	var env []string
	for _, v := range set.Spec.Template.Spec.Containers[0].Env {
		if v.Value != "" {
			env = append(env, v.Name+"="+strings.NewReplacer("$(KAFKA_NODE_ID)", "2", "$(NAMESPACE)", "default").Replace(v.Value))
		}
	}
	checkExample(t, append(env, "KAFKA_NODE_ID=2"), "--from-env")

	file := filepath.Join(t.TempDir(), "server.properties")
	must(t, os.WriteFile(file, regexp.MustCompile("(?s)```properties\n(.*?)```").FindSubmatch(read(t, "docs/start/cluster.md"))[1], 0o600))
	checkExample(t, nil, file)
}

// freeClusterPort returns a PORT for run-cluster.
func freeClusterPort() int {
	taken := func(port int) bool {
		for _, offset := range []int{10000, 10001, 10002, 10100, 10101, 10102, 10200, 10201, 10202} {
			if !real.TakePort(strconv.Itoa(port + offset)) {
				return true
			}
		}
		return false
	}
	port := 240
	for taken(port) {
		port += 3
	}
	return port
}

func TestRunClusterServesAndStops(t *testing.T) {
	t.Parallel()
	port := freeClusterPort()
	other, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 10202+port)) // node 3's ZooKeeper port
	must(t, err)
	defer other.Close()

	cmd := exec.Command("../../../packaging/run-cluster", real.Binary(t))
	cmd.Env = append(os.Environ(), fmt.Sprint("PORT=", port), "DATA="+t.TempDir(), "UI=--override ui.listen=127.0.0.1:0", "REGISTRY_PORT=0")
	p := real.Start(t, "run-cluster", cmd)
	t.Cleanup(func() { p.Stop() }) // SIGKILL would leave the nodes running
	p.UntilRunning(timeout, "three nodes", func() bool { return strings.Count(p.Output(), "web UI") == 3 })
	createTopic(t, []*node{{Addr: fmt.Sprint("localhost:", 10000+port)}}, "replicated", 1, 3)
	contains(t, run(t, fmt.Sprint("schemas --set-compatibility FULL --bootstrap-server localhost:", 10000+port)), "is FULL")
	endpoints := run(t, fmt.Sprint("cluster list-endpoints --bootstrap-server localhost:", 10000+port))
	contains(t, endpoints, "ID         HOST      PORT       RACK       STATE      ENDPOINT_TYPE  \n")
	contains(t, endpoints, fmt.Sprintf("1          localhost %d      null       unfenced   broker         \n", 10000+port))

	for _, offset := range []int{10002, 10102} {
		address := fmt.Sprint("127.0.0.1:", offset+port)
		contains(t, p.Output(), "ZooKeeper inside  "+address)
		contains(t, run(t, "zookeeper-shell "+address+" ls /brokers/ids"), "[1, 2, 3]")
	}
	contains(t, p.Output(), fmt.Sprintf("node 3 gets no ZooKeeper port: %d is taken", 10202+port))

	again := exec.Command(cmd.Path, cmd.Args[1:]...)
	again.Env = cmd.Env
	if printed, err := again.CombinedOutput(); err == nil || !bytes.Contains(printed, []byte("is already running")) {
		t.Errorf("a second run: error = %v, output = %q, want it to say that a node is already running", err, printed)
	}

	if code := p.Stop(); code != 0 || strings.Count(p.Output(), "shutdown complete") != 3 {
		t.Errorf("exit status %d:\n%s", code, p.Output())
	}
}

// The program "true" stands in for the broker, since the files show what it would open.
func TestRunClusterOpensNoZooKeeperPortBesideAnAuthorizer(t *testing.T) {
	t.Parallel()
	const class = "kafka.security.authorizer.AclAuthorizer"
	port := freeClusterPort()
	for _, c := range []struct {
		args, variable string
		wantPort       bool
	}{
		{"--override num.partitions=2", "KAFKA_AUTHORIZER_CLASS_NAME", true},
		{"--from-env", "KAFKA_OTHER", true},
		{"--override authorizer.class.name=" + class, "KAFKA_OTHER", false},
		{"--override=authorizer.class.name=" + class, "KAFKA_OTHER", false},
		{"--from-env", "KAFKA_AUTHORIZER_CLASS_NAME", false},
		{"--from-env", "KAFKA_CFG_AUTHORIZER_CLASS_NAME", false},
		{"--from-env", "KAFKA_authorizer_class_name", false},
	} {
		data := t.TempDir()
		cmd := exec.Command("../../../packaging/run-cluster", append([]string{"true"}, strings.Fields(c.args)...)...)
		cmd.Env = append(os.Environ(), fmt.Sprint("PORT=", port), "DATA="+data, c.variable+"="+class)
		printed := real.Run(t, timeout, cmd)

		// A node that is restarted without the arguments would have no authorizer.
		contains(t, printed, "node-1.properties "+c.args+"\n")
		for id := 1; id <= 3; id++ {
			file, err := os.ReadFile(filepath.Join(data, fmt.Sprintf("node-%d.properties", id)))
			must(t, err)
			if got := bytes.Contains(file, []byte("keeper.listen")); got != c.wantPort {
				t.Errorf("%s with %s: node %d has a ZooKeeper port = %t, want %t", c.args, c.variable, id, got, c.wantPort)
			}
		}
	}
}

// The program "true" stands in for the broker, so nothing listens on these fixed ports.
func TestRunClusterNeverOpensZooKeepersUsualPort(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	cmd := exec.Command("../../../packaging/run-cluster", "true")
	cmd.Env = append(os.Environ(), fmt.Sprint("PORT=", 2181-10002), "DATA="+data)

	contains(t, real.Run(t, timeout, cmd), "node 1 gets no ZooKeeper port: 2181 is left to")

	file, err := os.ReadFile(filepath.Join(data, "node-1.properties"))
	must(t, err)
	if bytes.Contains(file, []byte("keeper.listen")) {
		t.Errorf("node 1 has a ZooKeeper port:\n%s", file)
	}
}

//tier:release runs a cluster for a rarer case
func TestRunClusterSaysWhenItFindsOldData(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	runCluster := func() string {
		cmd := exec.Command("../../../packaging/run-cluster", "true")
		cmd.Env = append(os.Environ(), fmt.Sprint("PORT=", freeClusterPort()), "DATA="+data)
		return real.Run(t, timeout, cmd)
	}

	if printed := runCluster(); strings.Contains(printed, "continuing") {
		t.Errorf("a first run speaks of old data:\n%s", printed)
	}

	must(t, os.Mkdir(filepath.Join(data, "node-1"), 0o700))
	contains(t, runCluster(), "continuing with the topics in "+data)
}

//tier:release runs a cluster for a rarer case
func TestStatusAndDecommissionKnowTheVoters(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3)
	for _, n := range nodes {
		n.Properties = append(n.Properties, "balance.disk.limit.percent=100") // however full this machine's disk is
	}
	real.StartNodes(t, nodes...)
	server := " --bootstrap-server " + nodes[0].Addr
	contains(t, run(t, "status"+server), "voters [1 2 3]")
	contains(t, fail(t, "decommission --broker 3 --execute"+server), "it is a voter")
	run(t, "metadata-quorum"+server+" remove-controller -i 3")
	contains(t, run(t, "decommission --broker 3 --execute"+server), "It is safe to turn off")
	contains(t, fail(t, "decommission --broker 3 --execute"), "bootstrap-server")
}

//tier:release runs a cluster for a rarer case
func TestWebUIShowsTheVoters(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3)
	ui := &node{HTTP: "127.0.0.1:" + real.FreePort(t)}
	nodes[0].Properties = []string{"ui.listen=" + ui.HTTP}
	real.StartNodes(t, nodes...)
	ui.Process = nodes[0].Process
	ui.AwaitPage(t, "/api/overview", `"role":"Leader"`)
	nodes[1].Kill()
	nodes[2].Kill()
	ui.AwaitPage(t, "/api/overview", "node 1 has no leader")
}
