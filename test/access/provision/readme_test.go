//go:build interop && release

package provision

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// machine is a network namespace with a home directory.
type machine struct {
	t               *testing.T
	namespace, home string
}

func ip(t *testing.T, format string, args ...any) {
	t.Helper()
	real.Run(t, timeout, exec.Command("ip", strings.Fields(fmt.Sprintf(format, args...))...))
}

func newMachine(t *testing.T, number int) machine {
	m := machine{t: t, namespace: fmt.Sprintf("init%d-%d", os.Getpid(), number), home: t.TempDir()}
	ip(t, "netns add %s", m.namespace)
	t.Cleanup(func() { ip(t, "netns del %s", m.namespace) })
	ip(t, "-n %s link set lo up", m.namespace)
	return m
}

// newNetwork returns the user's machine, and those of the nodes at 192.0.2.1 to 192.0.2.3. The bridge is
// in the first, so no packet reaches the machine of the test.
func newNetwork(t *testing.T) (laptop machine, servers []machine) {
	if _, err := exec.LookPath("ip"); (err != nil || os.Geteuid() != 0) && os.Getenv("CI") == "" {
		t.Skip("network namespaces need root and the ip command")
	}
	laptop = newMachine(t, 0)
	ip(t, "-n %s link add lan type bridge", laptop.namespace)
	ip(t, "-n %s addr add 192.0.2.100/24 dev lan", laptop.namespace)
	ip(t, "-n %s link set lan up", laptop.namespace)
	for number := 1; number <= 3; number++ {
		m := newMachine(t, number)
		ip(t, "-n %s link add port%d type veth peer name eth0 netns %s", laptop.namespace, number, m.namespace)
		ip(t, "-n %s link set port%d master lan up", laptop.namespace, number)
		ip(t, "-n %s addr add 192.0.2.%d/24 dev eth0", m.namespace, number)
		ip(t, "-n %s link set eth0 up", m.namespace)
		servers = append(servers, m)
	}
	return laptop, servers
}

func (m machine) command(args ...string) *exec.Cmd {
	cmd := exec.Command("ip", append([]string{"netns", "exec", m.namespace}, args...)...)
	cmd.Dir = m.home
	cmd.Env = []string{"HOME=" + m.home, "PATH=" + filepath.Dir(real.Binary(m.t)) + ":" + os.Getenv("PATH")}
	return cmd
}

func (m machine) shell(line string) *exec.Cmd { return m.command("bash", "-ec", line) }

func TestTheReadmeLeadsToClientsWithASchema(t *testing.T) {
	laptop, servers := newNetwork(t)
	addresses := strings.NewReplacer("kafka1", "192.0.2.1", "kafka2", "192.0.2.2", "kafka3", "192.0.2.3")
	readme := addresses.Replace(string(read(t, "../../../README.md")))
	line := func(pattern string) string {
		found := regexp.MustCompile(`(?m)^` + pattern + `[^#\n]*`).FindString(readme)
		if found == "" {
			t.Fatalf("no line of the README begins with %q", pattern)
		}
		return found
	}
	real.Run(t, timeout, laptop.shell(line("barnabas init ")))
	var nodes []*real.Process
	for i, server := range servers {
		name := fmt.Sprint("node-", i+1)
		real.Run(t, timeout, exec.Command("cp", "-rp", filepath.Join(laptop.home, "cluster", name), server.home))
		start := strings.NewReplacer("node-1", name, "barnabas start", "exec barnabas start").Replace(line("cd node-1 "))
		nodes = append(nodes, real.Start(t, name, server.shell(start)))
	}
	for _, n := range nodes {
		n.UntilRunning(timeout, "a node that is ready", func() bool { return strings.Contains(n.Output(), "is ready") })
	}
	real.Run(t, timeout, laptop.shell(line("barnabas topics create ")))
	real.Run(t, timeout, laptop.shell(line("barnabas users create ")))

	script, err := filepath.Abs("testdata/app.py")
	fixture.Check(t, err)
	fixture.Contains(t, real.Run(t, timeout, laptop.command(real.Python(t, script, "app").Args...)), "python read 1")
	classPath, class := real.Compiled(t, real.Avro(t)+":"+filepath.Join(real.Jars(t, "4.4.0"), "*"), "testdata/App.java")
	java := real.QuickJava("128m", "-cp", classPath, class, "app/java.properties")
	fixture.Contains(t, real.Run(t, 2*timeout, laptop.command(java.Args...)), "java read 2")

	reaches := func(from machine, host string, port int) bool {
		return from.shell(fmt.Sprintf(": </dev/tcp/%s/%d", host, port)).Run() == nil
	}
	if !reaches(servers[0], "127.0.0.1", 9404) || !reaches(laptop, "192.0.2.1", 8080) {
		t.Error("the metrics or the web UI are not served")
	}
	if reaches(laptop, "192.0.2.1", 9404) {
		t.Error("another machine reaches the metrics")
	}
}
