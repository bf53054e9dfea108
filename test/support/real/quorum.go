package real

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// QuorumNode is a barnabas process with a KRaft configuration. Its fields may be changed
// between runs.
type QuorumNode struct {
	*Process
	ID                             int
	Addr, Controller, Keeper, HTTP string // host:port of its listeners
	Dir                            string // log.dirs
	Roles, Voters                  string
	Properties                     []string // name=value; they replace the defaults
	Binary                         string   // "" is that of this tree
	In                             func(*exec.Cmd) *exec.Cmd
}

// NewQuorumNode returns a broker and voter on host that is not started and has no Voters.
func NewQuorumNode(t testing.TB, id int, host string, properties ...string) *QuorumNode {
	t.Helper()
	address := func() string { return net.JoinHostPort(host, FreePort(t)) }
	return &QuorumNode{ID: id, Addr: address(), Controller: address(), Keeper: address(), HTTP: address(), Dir: filepath.Join(t.TempDir(), "data"),
		Roles: "broker,controller", Properties: properties, In: func(cmd *exec.Cmd) *exec.Cmd { return cmd }}
}

// NewQuorum returns the nodes 1 to n on loopback, which list each other and are not started.
func NewQuorum(t testing.TB, n int, properties ...string) (nodes []*QuorumNode) {
	t.Helper()
	for id := 1; id <= n; id++ {
		nodes = append(nodes, NewQuorumNode(t, id, "127.0.0.1", properties...))
	}
	ListEachOther(nodes...)
	return nodes
}

// ListEachOther makes these nodes the voters of each of them.
func ListEachOther(nodes ...*QuorumNode) {
	var voters []string
	for _, n := range nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", n.ID, n.Controller))
	}
	for _, n := range nodes {
		n.Voters = strings.Join(voters, ",")
	}
}

// StartNodes launches the nodes together and waits until each is ready and in sync.
func StartNodes(t testing.TB, nodes ...*QuorumNode) {
	t.Helper()
	for _, n := range nodes {
		n.Launch(t)
	}
	for _, n := range nodes {
		n.AwaitInSync(t)
	}
}

var restrictsClients = regexp.MustCompile(`^authorizer\.class\.name=|SASL_|client\.auth=required`)

// File writes the node's server.properties and returns its path. A test of a cluster whose clients are
// restricted need not secure the controller listener.
func (n *QuorumNode) File(t testing.TB) string {
	t.Helper()
	var listeners []string
	if strings.Contains(n.Roles, "broker") {
		listeners = append(listeners, "PLAINTEXT://"+n.Addr)
	}
	lines := []string{"process.roles=" + n.Roles, fmt.Sprint("node.id=", n.ID), "controller.quorum.voters=" + n.Voters,
		"controller.listener.names=CONTROLLER", "log.dirs=" + n.Dir}
	if n.HTTP != "" {
		lines = append(lines, "http.listen="+n.HTTP)
	}
	if strings.Contains(n.Roles, "controller") {
		listeners = append(listeners, "CONTROLLER://"+n.Controller)
		if n.Keeper != "" {
			lines = append(lines, "keeper.listen="+n.Keeper)
		}
	}
	isAlone := n.Roles == "broker,controller" && strings.Count(n.Voters, "@") == 1
	if !isAlone && slices.ContainsFunc(n.Properties, restrictsClients.MatchString) {
		lines = append(lines, "controller.listener.allow.unauthenticated=true")
	}
	lines = append(append(lines, "listeners="+strings.Join(listeners, ",")), n.Properties...)
	file := n.Dir + ".properties"
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Launch starts the node and waits for nothing.
func (n *QuorumNode) Launch(t testing.TB) {
	t.Helper()
	n.Process = Start(t, fmt.Sprint("node ", n.ID), n.In(exec.Command(cmp.Or(n.Binary, Binary(t)), "start", n.File(t))))
}

// AwaitInSync waits for /readyz?in-sync.
func (n *QuorumNode) AwaitInSync(t testing.TB) {
	t.Helper()
	n.AwaitPage(t, "/readyz?in-sync", "ok\n")
}

// AwaitPage waits until a page of the node's HTTP port contains text.
func (n *QuorumNode) AwaitPage(t testing.TB, path, text string) {
	t.Helper()
	var page string
	defer func() {
		if !strings.Contains(page, text) {
			t.Logf("%s of node %d: %.1000s", path, n.ID, page)
		}
	}()
	n.UntilRunning(2*time.Minute, fmt.Sprintf("%q in %s", text, path), func() bool { page = n.Page(path); return strings.Contains(page, text) })
}

// Page returns the body of a page of the node's HTTP port, or "".
func (n *QuorumNode) Page(path string) string {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + n.HTTP + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body) // a partial page fails the caller's check
	return string(body)
}

// QuorumLeader waits until one of these nodes leads, and returns it.
func QuorumLeader(t testing.TB, nodes ...*QuorumNode) (leader *QuorumNode) {
	t.Helper()
	Until(t, 2*time.Minute, "a leader of the quorum", func() bool {
		for _, leader = range nodes {
			if strings.Contains(FourLetterWord(leader.Keeper, "srvr"), "Mode: leader") {
				return true
			}
		}
		return false
	})
	return leader
}
