//go:build interop

package provision

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	outsidePage = "docs/operate/outside.md"
	// outsideDomain replaces the page's. Only the hosts file of an outside client has its names.
	outsideDomain = "outside.localhost"
	// oneLeaderOnEachNode makes a client of all partitions use every route.
	oneLeaderOnEachNode = " --replica-assignment 1:2:3,2:3:1,3:1:2"
)

// outside is the page's example, with a cluster and a proxy on loopback.
type outside struct {
	*fixture.Secured
	t     *testing.T
	proxy string            // its address
	adapt *strings.Replacer // of the page's names and ports
	home  string            // the machine of the outside client
}

// newOutside writes the files of a cluster without outside addresses, and starts only the proxy.
func newOutside(t *testing.T) outside {
	o := outside{Secured: fixture.NewSecured(t, 3, nil, quick), t: t, home: t.TempDir()}
	port := real.FreePort(t)
	o.proxy = "127.0.0.1:" + port
	o.adapt = strings.NewReplacer(
		"example.com", outsideDomain, "bind :443", "bind "+o.proxy, ":443", ":"+port,
		"kafka1,kafka2,kafka3", o.Addresses(3),
		"kafka1:9095", o.Address(1, fixture.ExternalPort),
		"kafka2:9095", o.Address(2, fixture.ExternalPort),
		"kafka3:9095", o.Address(3, fixture.ExternalPort),
	)

	block := regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindStringSubmatch(manual.Section(t, outsidePage, "One port with HAProxy"))
	proxy := real.Start(t, "haproxy", real.HAProxy(t, o.adapt.Replace(strings.TrimRight(block[1], " "))))
	proxy.UntilRunning(timeout, "a proxy that listens", func() bool {
		conn, err := net.Dial("tcp", o.proxy)
		return err == nil && conn.Close() == nil
	})
	return o
}

// runPage runs one of the page's commands beside the directory of init.
func (o outside) runPage(command string) string {
	line := command + " " + o.adapt.Replace(manual.Arguments(o.t, outsidePage, "barnabas "+command)[0])
	return real.Run(o.t, timeout, barnabas(o.t, filepath.Dir(o.Out), strings.Fields(line)...))
}

// createPartner moves the user's settings to the client's machine, and returns those for librdkafka.
func (o outside) createPartner() map[string]string {
	o.runPage("users create")
	fixture.Check(o.t, os.Rename(filepath.Join(filepath.Dir(o.Out), "partner"), filepath.Join(o.home, "partner")))

	settings := map[string]string{}
	for line := range strings.Lines(string(read(o.t, o.home, "partner", "librdkafka.properties"))) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		settings[name] = value
	}
	return settings
}

// dial reaches only the proxy, and trusts the present ca.pem.
func (o outside) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if !strings.HasSuffix(host, outsideDomain) || "127.0.0.1:"+port != o.proxy {
		return nil, fmt.Errorf("%s is unreachable from outside", address)
	}

	text, err := os.ReadFile(filepath.Join(o.Out, "ca.pem"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: host}}
	return dialer.DialContext(ctx, network, o.proxy)
}

// runClient runs a program on the client's machine, where the outside names resolve.
func (o outside) runClient(args ...string) string {
	hosts := fmt.Sprintf("127.0.0.1 localhost k1.%[1]s k2.%[1]s k3.%[1]s\n", outsideDomain)
	fixture.Check(o.t, os.WriteFile(filepath.Join(o.home, "hosts"), []byte(hosts), 0o644))

	cmd := exec.Command("unshare", "--mount", "sh", "-ec", `mount --bind hosts /etc/hosts; exec "$@"`, "sh")
	cmd.Args = append(cmd.Args, args...)
	cmd.Dir = o.home
	return real.Run(o.t, 2*timeout, cmd)
}

func (o outside) restartInTurn(afterEach func()) {
	for _, n := range o.Nodes {
		n.Stop()
		o.Start(n)
		afterEach()
	}
}

//problem:causes advertised-address-shared needs a cluster with an outside listener
//tier:release runs a cluster for a rarer case
func TestOutsideClientsKeepWritingThroughARollingRestartAndAChangeOfCA(t *testing.T) {
	t.Parallel()
	o := newOutside(t)
	o.runPage("init")
	o.Copy("*", o.Nodes...)
	o.Start(o.Nodes...)
	o.Run("topics create --topic orders" + oneLeaderOnEachNode)

	settings := o.createPartner()
	seeds := strings.Split(settings["bootstrap.servers"], ",")
	fixture.Equal(t, seeds, strings.Fields(o.adapt.Replace("k1.example.com:443 k2.example.com:443 k3.example.com:443"))...)
	fixture.Lacks(t, string(read(t, o.home, "partner", "java.properties")), "schema.registry")

	options := append(o.ClientOptions("partner", settings["sasl.password"]), kgo.Dialer(o.dial))
	writes := load.Start(t, "orders", 3, seeds, options...)
	writes.ReadOptions = options
	writes.More(100)

	t.Log("both CAs change")
	for _, step := range []string{"trust", "reissue", "drop"} {
		deploy(t, o.Secured, "--rotate-ca", step)
		writes.More(100)
	}

	t.Log("the restarts force new connections, which see the new certificates")
	o.restartInTurn(func() { writes.More(100) })
	writes.Finish()
	fixture.Lacks(t, o.Await("status", "The cluster is healthy"), "advertise", "certificate")

	t.Log("the registry and the web UI stay on CLIENT")
	page := logInToUI(t, o.Secured)
	fixture.Contains(t, page("/api/topics"), "orders")
	page("/api/subjects")

	t.Log("a node that takes another's outside address still starts, with a warning")
	n := o.Node(3)
	n.Properties = append(n.Properties,
		fmt.Sprintf("advertised.listeners=CLIENT://%s,INTERNAL://%s,EXTERNAL://%s", n.Addr, o.Address(3, fixture.InternalPort), seeds[0]))
	n.Stop()
	o.Succeeds("users create late --external", "the settings lack the outside address of broker 3")
	o.Start(n)
	o.Await("status", "The cluster is healthy", "brokers [1 3] all advertise "+seeds[0])
	fixture.Contains(t, o.Output("status --output json"), "advertised-address-shared")
}

//tier:release starts a JVM, and restarts each node
func TestKcatAndJavaGetIntoARunningClusterThroughOnePort(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 && os.Getenv("CI") == "" {
		t.Skip("a hosts file of its own needs root")
	}
	o := newOutside(t)
	o.Start(o.Nodes...)
	o.Run("topics create --topic orders" + oneLeaderOnEachNode)
	o.Fails("users create early --external", "found no outside address")

	fixture.Contains(t, o.runPage("init"), "Restart them with it, one at a time")
	o.Copy("*.pem", o.Nodes...)
	o.Copy("server.properties", o.Nodes...)
	fails(t, o.InitCommand("--check"), "has no listener for outside clients yet")
	o.restartInTurn(func() {})
	awaitLoaded(t, o.Secured)
	o.createPartner()

	classPath, class := real.Compiled(t, filepath.Join(real.Jars(t, "4.4.0"), "*"), "testdata/Outside.java")
	java := real.QuickJava("128m", "-cp", classPath, class, "partner/java.properties")
	fixture.Contains(t, o.runClient(java.Args...), "java read 3")

	kcat := real.Kcat(t).Path
	commands := manual.Arguments(t, outsidePage, "kcat")
	listed := o.runClient("sh", "-c", kcat+" "+commands[0])
	fixture.Contains(t, listed, strings.Split(o.adapt.Replace("1 at k1.example.com:443,2 at k2.example.com:443,3 at k3.example.com:443"), ",")...)

	o.runClient("sh", "-c", "echo "+manual.Arguments(t, outsidePage, "echo")[0])
	consumed := o.runClient("sh", "-c", kcat+" "+commands[1])
	fixture.Contains(t, consumed, "hello", "java-0", "java-1", "java-2")
}
