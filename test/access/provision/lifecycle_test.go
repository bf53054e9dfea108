//go:build interop

package provision

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// tlsPorts returns the addresses at which a node on a machine shows a certificate that follows its files at once.
func tlsPorts(c *fixture.Secured, machine int) []string {
	var addresses []string
	for _, port := range []int{fixture.ClientPort, fixture.RegistryPort, fixture.InternalPort, fixture.ControllerPort} {
		addresses = append(addresses, c.Address(machine, port))
	}
	return addresses
}

// awaitLoaded waits until init finds that every node runs with its files.
func awaitLoaded(t *testing.T, c *fixture.Secured) {
	t.Helper()
	real.Until(t, timeout, "nodes that have loaded their files", func() bool { return c.InitCommand("--check").Run() == nil })
}

// deploy runs init, copies the certificates to the nodes, and waits until they are loaded.
func deploy(t *testing.T, c *fixture.Secured, flags ...string) {
	t.Helper()
	c.Init(flags...)
	c.Copy("*.pem", c.Nodes...)
	awaitLoaded(t, c)
}

func TestNodesCertificatesAndPasswordsChangeUnderLoad(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, quick)
	c.Run("topics create --topic orders --partitions 3")
	c.Run("acls --add --allow-principal User:app --producer --consumer --topic orders --group app")
	setPassword(t, c.User, "app", "secret")
	app := c.Login("app", "secret")
	awaitLogin(t, app, c.Nodes...)
	for _, n := range c.Nodes {
		app.At(n.Addr).Await("topics list", "orders")
	}
	writes := load.Start(t, "orders", 3, []string{c.Node(1).Addr, c.Node(2).Addr}, c.ClientOptions("app", "secret")...)
	writes.ReadOptions = c.ClientOptions("app", "secret")
	writes.More(100)

	t.Log("the admin's password changes")
	setPassword(t, c.User, "admin", "second")
	awaitNoLogin(t, c.User, c.Nodes...)
	admin := c.Login("admin", "second").At(c.Node(1).Addr)

	t.Log("a node is added")
	fixture.Contains(t, c.Init("--nodes", c.Addresses(4)), "node-4")
	c.Nodes = append(c.Nodes, c.NewMachine(4, 4))
	c.Start(c.Node(4))
	writes.More(100)

	t.Log("the certificates are renewed")
	before := map[string]string{}
	for _, address := range tlsPorts(c, 1) {
		before[address] = presented(t, address)
	}
	deploy(t, c, "--renew")
	for address, old := range before {
		if presented(t, address) == old {
			t.Errorf("%s shows its old certificate", address)
		}
	}

	t.Log("both CAs change")
	oldNode := t.TempDir()
	for _, name := range []string{"node.pem", "node.properties"} {
		fixture.Check(t, os.WriteFile(filepath.Join(oldNode, name), read(t, c.Node(1).Home(), name), 0o600))
	}
	oldCA := read(t, c.Out, "ca.pem")
	for _, step := range []string{"trust", "reissue", "drop"} {
		deploy(t, c, "--rotate-ca", step)
		writes.More(100)
	}
	fixture.Lacks(t, string(read(t, c.Out, "ca.pem")), strings.Fields(string(oldCA))[2])
	fixture.Check(t, os.WriteFile(filepath.Join(oldNode, "node-ca.pem"), read(t, c.Node(1).Home(), "node-ca.pem"), 0o600))
	asNode := []string{"--bootstrap-server", c.Address(1, fixture.InternalPort), "--command-config", "node.properties"}
	fails(t, barnabas(t, oldNode, append([]string{"topics", "list"}, asNode...)...), "certificate")

	t.Log("a voter is replaced by an empty one at another address")
	c.Node(3).Stop()
	fixture.Contains(t, c.Init("--replace", c.Node(3).Addr+"="+c.Address(5, fixture.ClientPort)), "new list of voters")
	c.Nodes[2] = c.NewMachine(3, 5)
	c.Start(c.Node(3))
	admin.Await("status", "The cluster is healthy: 4 brokers")
	c.Copy("server.properties", c.Nodes...)
	c.Node(2).Stop()
	c.Start(c.Node(2))
	writes.More(100)

	t.Log("neither the new nodes nor the restart have brought the first password back")
	awaitLogin(t, admin, c.Nodes...)
	awaitNoLogin(t, c.User, c.Nodes...)

	t.Log("a node's certificate resets the password")
	reset := []string{"users", "set-password", "admin", "--password-file", fixture.PropertiesFile(t, "third")}
	real.Run(t, timeout, barnabas(t, c.Node(1).Home(), slices.Concat(reset, asNode)...))
	admin = c.Login("admin", "third").At(c.Node(1).Addr)
	awaitLogin(t, admin, c.Nodes...)

	writes.Finish()
	fixture.Lacks(t, admin.Await("status", "The cluster is healthy: 4 brokers"), "certificate", "set-aside-files")
}

// awaitHealthy waits until there is not even a warning.
func awaitHealthy(t *testing.T, admin fixture.User) {
	t.Helper()
	var output string
	defer func() {
		if t.Failed() {
			t.Log(output)
		}
	}()
	admin.Await("status", "The cluster is healthy")
	real.Until(t, timeout, "no warning", func() bool {
		var status int
		output, status = admin.Try("status --strict")
		return status == 0
	})
}

func TestAStepOfACAChangeCannotBeSkipped(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, quick)
	t.Log("a change can be abandoned before every node has its files")
	c.Init("--rotate-ca", "trust")
	c.Copy("*.pem", c.Node(1))
	deploy(t, c, "--rotate-ca", "abandon")

	c.Init("--rotate-ca", "trust", "--ca", "nodes")
	c.Copy("*.pem", c.Node(1), c.Node(2))
	state := string(read(t, c.Out, "cluster.json"))
	fails(t, c.InitCommand("--rotate-ca", "reissue"), "nothing was changed", "node 3 at", "has not loaded", "node-ca.pem")
	if string(read(t, c.Out, "cluster.json")) != state {
		t.Error("the rejected step has changed cluster.json")
	}

	t.Log("a node gets the new CA and its certificate at once")
	n := c.Node(3)
	ports := []string{c.Address(3, fixture.InternalPort), n.Controller}
	old := presented(t, n.Controller)
	trustBoth := read(t, c.Out, "node-3", "node-ca.pem")
	oldPair := read(t, n.Home(), "node.pem")
	c.Init("--rotate-ca", "reissue", "--skip-check")
	c.Copy("node.pem", n)
	c.Init("--rotate-ca", "drop", "--skip-check")
	c.Copy("node-ca.pem", n)
	c.Await("status", "certificate-not-loaded")
	for _, listener := range []string{"INTERNAL", "CONTROLLER"} {
		real.Until(t, timeout, "a report on "+listener, func() bool {
			return strings.Contains(c.Output("status --output json"), "listener "+listener+" of broker 3 keeps its previous TLS stores")
		})
	}
	for _, address := range ports {
		if presented(t, address) != old {
			t.Errorf("%s has loaded a certificate that was rejected", address)
		}
	}
	c.Produce("orders", "a=1")
	checkConfig := func() *exec.Cmd {
		return barnabas(t, c.Node(1).Home(), "check-config", "--cluster", "server.properties")
	}
	fails(t, checkConfig(), "has not loaded its TLS files", "should not be replaced now")

	t.Log("the printed step gets past the blocker")
	c.Run("configs alter --broker-defaults --add-config warnings.silenced=topic-single-copy")
	var blocked []byte
	real.Until(t, timeout, "a step that keeps what is silenced", func() bool {
		blocked, _ = checkConfig().CombinedOutput()
		return strings.Contains(string(blocked), "[topic-single-copy,certificate-not-loaded]")
	})
	step := regexp.MustCompile(`barnabas (configs alter .*)`).FindStringSubmatch(strings.ReplaceAll(string(blocked), "'", ""))
	if step == nil {
		t.Fatalf("check-config prints no command that silences the warning:\n%s", blocked)
	}
	real.Run(t, timeout, barnabas(t, c.Node(1).Home(), strings.Fields(step[1])...))
	real.Until(t, timeout, "check-config to pass with the warning silenced", func() bool { return checkConfig().Run() == nil })
	c.Run("configs alter --broker-defaults --delete-config warnings.silenced")
	real.Until(t, timeout, "the blocker to return", func() bool { return checkConfig().Run() != nil })

	t.Log("the remedy clears the warning")
	fixture.Check(t, os.WriteFile(filepath.Join(n.Home(), "node-ca.pem"), trustBoth, 0o600))
	fixture.Check(t, os.WriteFile(filepath.Join(n.Home(), "node.pem"), oldPair, 0o600))
	awaitHealthy(t, c.User)
	real.Until(t, timeout, "a node that can be replaced", func() bool { return checkConfig().Run() == nil })
}

//tier:release runs a cluster for a rarer case
func TestOneNodeTakesAnOwnCertificateAndGrowsToThree(t *testing.T) {
	t.Parallel()
	own := real.PEM(t)
	c := fixture.Init(t, 1, quick)
	c.Produce("orders", "a=1")
	page := logInToUI(t, c)
	page("/api/subjects")
	fails(t, c.InitCommand("--client-cert", own.Server), "--rotate-ca trust --client-ca FILE")
	deploy(t, c, "--rotate-ca", "trust", "--client-ca", own.Authority)
	deploy(t, c, "--rotate-ca", "reissue", "--client-cert", own.Server)
	deploy(t, c, "--rotate-ca", "drop")
	if string(read(t, c.Out, "ca.pem")) != string(read(t, own.Authority)) {
		t.Error("clients trust more than the operator's CA")
	}
	fixture.Equal(t, c.Read("orders", 0), "0:a=1")
	fixture.Contains(t, page("/api/topics"), "orders")
	page("/api/subjects") // on a new connection to the registry

	// The operator's certificate has only the first address, so the cluster returns to a CA of init.
	fails(t, c.InitCommand("--nodes", c.Addresses(3)), "node 2 needs a certificate of your CA for 127.0.0.2")
	deploy(t, c, "--rotate-ca", "trust", "--ca", "clients")
	deploy(t, c, "--rotate-ca", "reissue")
	deploy(t, c, "--rotate-ca", "drop")

	fixture.Contains(t, c.Init("--nodes", c.Addresses(3)), "barnabas protect --execute")
	c.Nodes = append(c.Nodes, c.NewMachine(2, 2), c.NewMachine(3, 3))
	c.Copy("server.properties", c.Node(1))
	c.Node(1).Stop()
	c.Start(c.Nodes...)
	c.Await("status", "3 brokers")
	c.Produce("orders", "b=2")
	c.Run("protect --execute")
	awaitHealthy(t, c.User)
	fixture.Equal(t, c.Read("orders", 0), "0:a=1", "1:b=2")
}
