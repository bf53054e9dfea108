package real

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// StartZooKeeper34 is StartZooKeeper for Apache ZooKeeper 3.4.14.
func StartZooKeeper34(t testing.TB, lines ...string) *ZooKeeperServer {
	t.Helper()
	jars := filepath.Join(Cache(), "zookeeper-3.4")
	need(t, "Apache ZooKeeper 3.4", filepath.Join(jars, ".complete"))
	return startZooKeeperFrom(t, jars, lines)
}

// StartZooKeeper35 is StartZooKeeper for Apache ZooKeeper 3.5, which comes with Kafka 2.8.
func StartZooKeeper35(t testing.TB, lines ...string) *ZooKeeperServer {
	t.Helper()
	return startZooKeeperFrom(t, Jars(t, "2.8.2"), append(lines, "admin.enableServer=false", "4lw.commands.whitelist=ruok"))
}

func startZooKeeperFrom(t testing.TB, jars string, lines []string) *ZooKeeperServer {
	t.Helper()
	dir, port := t.TempDir(), FreePort(t)
	z := &ZooKeeperServer{Addr: "127.0.0.1:" + port, conf: filepath.Join(dir, "zoo.cfg")}
	conf := fmt.Sprintf("dataDir=%s\nclientPort=%s\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\ntickTime=2000\n%s\n", dir, port, strings.Join(lines, "\n"))
	if err := os.WriteFile(z.conf, []byte(conf), 0o644); err != nil {
		t.Fatal(err)
	}
	z.command = func(t testing.TB) *exec.Cmd {
		return exec.Command(need(t, "Java", "java"), "-Xmx192m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", Log4j(t),
			"-cp", filepath.Join(jars, "*"), "org.apache.zookeeper.server.ZooKeeperServerMain", z.conf)
	}
	z.Restart(t)
	return z
}
