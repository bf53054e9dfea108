//go:build interop

package zkcompat

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	password      = "sécret, too"
	serverSection = `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="` + password + `"; };`
	clientSection = `Client { org.apache.kafka.common.security.plain.PlainLoginModule required username="kafka" password="` + password + `"; };`
	wrongSection  = `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="not-the-password"; };`
	saslProvider  = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
	authorizer    = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"
	patience      = 2 * time.Minute
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func file(t *testing.T, lines ...string) string {
	name := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return name
}

// jaas returns the JVM option that names a file with these sections.
func jaas(t *testing.T, sections ...string) string {
	return "-Djava.security.auth.login.config=" + file(t, sections...)
}

func connect(t *testing.T, addr, jvm string) *zookeeper.Client {
	t.Helper()
	o := zookeeper.Options{Connect: addr}
	must(t, zkauth.Client{JVM: config.ParseJVMOptions(jvm)}.Apply(&o))
	zk, err := zookeeper.New(o)
	must(t, err)
	t.Cleanup(zk.Close)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, zk.Start(ctx))
	return zk
}

// barnabas runs a command line without quoting.
func barnabas(t *testing.T, format string, args ...any) string {
	t.Helper()
	return real.Run(t, patience, exec.Command(real.Binary(t), strings.Fields(fmt.Sprintf(format, args...))...))
}

func startCommand(t *testing.T, properties ...string) *exec.Cmd {
	base := []string{"broker.id=9", "listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir(), "keeper.dir=" + t.TempDir()}
	return exec.Command(real.Binary(t), "start", file(t, append(base, properties...)...))
}

func wantStartupError(t *testing.T, jvm, want string, properties ...string) {
	t.Helper()
	cmd := startCommand(t, properties...)
	cmd.Env = append(os.Environ(), "KAFKA_OPTS="+jvm)
	if _, stderr, err := real.Try(t, patience, cmd); err == nil || !strings.Contains(stderr, want) || strings.Contains(stderr, "not-the-password") {
		t.Errorf("startup error = %v, want a failure with %q in:\n%s", err, want, stderr)
	}
}

func aclOf(t *testing.T, zk *zookeeper.Client, node string) string {
	t.Helper()
	acl, _, err := zk.GetACL(t.Context(), node)
	must(t, err)
	var entries []string
	for _, a := range acl {
		entries = append(entries, fmt.Sprintf("%s:%s:%d", a.ID.Scheme, a.ID.ID, a.Perms))
	}
	slices.Sort(entries)
	return strings.Join(entries, " ")
}

// wantOwner checks for the secure ACL of a world-readable znode.
func wantOwner(t *testing.T, zk *zookeeper.Client, node, owner string) {
	t.Helper()
	if got := aclOf(t, zk, node); strings.TrimSpace(strings.Replace(got, owner+":31", "", 1)) != "world:anyone:1" || !strings.Contains(got, owner) {
		t.Errorf("%s has ACL %s, want owner %s", node, got, owner)
	}
}

// aclTree returns the ACL of every znode.
func aclTree(t *testing.T, zk *zookeeper.Client) map[string]string {
	t.Helper()
	acls := map[string]string{}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		acls[queue[0]] = aclOf(t, zk, queue[0])
		children, _, err := zk.Children(t.Context(), queue[0])
		must(t, err)
		for _, child := range children {
			queue = append(queue, path.Join(queue[0], child))
		}
	}
	return acls
}

// administer has a broker create znodes of many kinds.
func administer(t *testing.T, broker string) {
	t.Helper()
	barnabas(t, "topics --bootstrap-server %s --create --topic t", broker)
	for _, change := range []string{
		"retention.ms=77 --topic t", "log.retention.ms=78 --broker-defaults", "SCRAM-SHA-256=[password=p] --user alice",
		"producer_byte_rate=9999999 --user bob --client c", "consumer_byte_rate=9999999 --client c",
	} {
		barnabas(t, "configs --bootstrap-server %s --alter --add-config %s", broker, change)
	}
}

// zkCli runs ZooKeeper's own shell.
func zkCli(t *testing.T, addr, jvm, commands string) string {
	cmd := real.Java(t, "3.9.1", "org.apache.zookeeper.ZooKeeperMain", jvm, "--", "-server", addr, "-waitforconnection", "-timeout", "40000")
	cmd.Stdin = strings.NewReader(commands + "\nquit\n")
	stdout, stderr, _ := real.Try(t, patience, cmd) // the caller judges the output
	return stdout + stderr
}
