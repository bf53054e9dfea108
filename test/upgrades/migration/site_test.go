//go:build interop

package migration

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	quorumPage  = "docs/operate/migration/to-a-quorum.md"
	backPage    = "docs/operate/migration/back-to-kafka.md"
	topicIDPage = "docs/recover/topic-id.md"

	patience   = 10 * time.Minute
	adminLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret";`
)

// site is the machines that the pages describe. Unlike a fixture.Cluster, it keeps each node's
// server.properties and relative paths while the program and the kind of ZooKeeper change.
type site struct {
	fixture.User // a super user
	t            testing.TB
	machines     []*machine
	zk           *real.ZooKeeperServer
	zkHome       string // has the dataDir and the dataLogDir
	connect      string // where ZooKeeper's clients find the cluster
	profile      string // the flags that stand for --profile prod
}

type machine struct {
	*real.Process
	id                                    int
	zkCopy                                string // the directory that the page calls $copy
	home                                  string
	client, plaintext, controller, keeper string // host:port
	properties                            settings
}

type settings map[string]string

// with returns a copy with changes of the form name=value. A name alone removes the property.
func (p settings) with(changes ...string) settings {
	p = maps.Clone(p)
	for _, change := range changes {
		name, value, set := strings.Cut(change, "=")
		p[name] = value
		if !set {
			delete(p, name)
		}
	}
	return p
}

// newSite returns stopped brokers with SASL and an authorizer, and without a ZooKeeper.
func newSite(t testing.TB, brokers int) *site {
	s := &site{t: t}
	address := func() string { return "127.0.0.1:" + real.FreePort(t) }
	var seeds []string
	for id := 1; id <= brokers; id++ {
		m := &machine{id: id, home: t.TempDir(), client: address(), plaintext: address(), controller: address(), keeper: address()}
		m.properties = settings{}.with(real.ShortSession...).with(
			fmt.Sprint("broker.id=", id),
			"log.dirs=data",
			"listeners="+m.listeners(),
			"listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
			"inter.broker.listener.name=CLIENT",
			"inter.broker.protocol.version=2.8",
			"sasl.enabled.mechanisms=PLAIN",
			"sasl.mechanism.inter.broker.protocol=PLAIN",
			"listener.name.client.plain.sasl.jaas.config="+adminLogin,
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
			"super.users=User:admin",
			"auto.create.topics.enable=false",
			fmt.Sprint("default.replication.factor=", brokers),
			fmt.Sprint("offsets.topic.replication.factor=", brokers),
			fmt.Sprint("transaction.state.log.replication.factor=", brokers),
			"transaction.state.log.min.isr=1",
			"offsets.topic.num.partitions=2",
			"transaction.state.log.num.partitions=1",
			"transaction.max.timeout.ms=3600000",
			"log.index.size.max.bytes=4096",
			real.PatientPeers,
		)
		s.machines = append(s.machines, m)
		seeds = append(seeds, m.client)
	}
	login := []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.jaas.config=" + adminLogin}
	s.User = fixture.UserOf(t, strings.Join(seeds, ",")).
		As(login, kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()), kgo.AlwaysRetryEOF())
	s.profile = "--bootstrap-server " + s.Bootstrap + " --command-config " + fixture.PropertiesFile(t, login...)
	return s
}

func (m *machine) listeners() string { return "CLIENT://" + m.client + ",PLAINTEXT://" + m.plaintext }

// useApache starts Apache ZooKeeper with a dataLogDir, for brokers with a chroot.
func (s *site) useApache() {
	s.zkHome = s.t.TempDir()
	s.use(real.StartZooKeeper(s.t, "dataDir="+s.zkHome+"/zk-data", "dataLogDir="+s.zkHome+"/zk-logs", "preAllocSize=64"), "/kafka")
}

func (s *site) use(zk *real.ZooKeeperServer, chroot string) {
	s.zk = zk
	s.connect = zk.Addr + chroot
	s.configure("zookeeper.connect=" + s.connect)
}

// serve runs barnabas zookeeper on a directory.
func (s *site) serve(dir, address string) *real.ZooKeeperServer {
	p := real.Start(s.t, "zookeeper", exec.Command(real.Binary(s.t), "zookeeper", "--listen", address, "--dir", dir))
	p.UntilRunning(patience, "ruok", func() bool { return real.FourLetterWord(address, "ruok") == "imok" })
	return &real.ZooKeeperServer{Process: p, Addr: address}
}

// configure changes server.properties on every machine.
func (s *site) configure(changes ...string) {
	for _, m := range s.machines {
		m.properties = m.properties.with(changes...)
		s.write(m, "server.properties", m.properties)
	}
}

func (s *site) write(m *machine, file string, p settings) {
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(p)) {
		text = fmt.Appendf(text, "%s=%s\n", name, p[name])
	}
	fixture.Check(s.t, os.WriteFile(filepath.Join(m.home, file), text, 0o600))
}

// lines returns a page's commands that begin with some words.
func (s *site) lines(page, words string) []string {
	var lines []string
	for _, rest := range manual.Arguments(s.t, page, words) {
		lines = append(lines, words+" "+rest)
	}
	return lines
}

// try runs a line in a machine's shell, with this site's addresses in place of the manual's.
func (s *site) try(m *machine, line string) (string, error) {
	line = strings.NewReplacer("zookeeper1:2181/kafka", s.connect, "zookeeper1:2181", s.connect, "--profile prod", s.profile).Replace(line)
	cmd := exec.Command("sh", "-c", `barnabas() { exec "$0" "$@"; }; `+line, real.Binary(s.t))
	cmd.Dir = m.home
	cmd.Env = append(os.Environ(), "copy="+m.zkCopy)
	stdout, stderr, err := real.Try(s.t, patience, cmd)
	if err != nil {
		err = fmt.Errorf("%s on machine %d: %w\n%s%s", line, m.id, err, stdout, stderr)
	}
	return stdout + stderr, err
}

func (s *site) run(m *machine, line string) string {
	s.t.Helper()
	output, err := s.try(m, line)
	fixture.Check(s.t, err)
	return output
}

// follow runs all of a page's commands that begin with some words.
func (s *site) follow(m *machine, page, words string) (output string) {
	s.t.Helper()
	for _, line := range s.lines(page, words) {
		output += s.run(m, line)
	}
	return output
}

func (s *site) fails(m *machine, line string, parts ...string) string {
	s.t.Helper()
	output, err := s.try(m, line)
	if err == nil {
		s.t.Fatalf("%s succeeded, want a failure:\n%s", line, output)
	}
	fixture.Contains(s.t, output, parts...)
	return output
}

// await repeats a line until it succeeds and prints a text.
func (s *site) await(m *machine, line, text string) (output string) {
	s.t.Helper()
	s.Eventually(func() (err error) {
		output, err = s.try(m, line)
		if err == nil && !strings.Contains(output, text) {
			return fmt.Errorf("%s did not print %q:\n%s", line, text, output)
		}
		return err
	})
	return output
}

func (s *site) launch(m *machine, cmd *exec.Cmd) {
	cmd.Dir = m.home
	m.Process = real.Start(s.t, fmt.Sprint("node ", m.id), cmd)
}

func (s *site) start(machines ...*machine) {
	for _, m := range machines {
		s.launch(m, exec.Command(real.Binary(s.t), "start", "server.properties"))
	}
	for _, m := range machines {
		m.UntilRunning(patience, "its greeting", func() bool { return strings.Contains(m.Output(), "is ready") })
	}
}

func (s *site) stop(machines ...*machine) {
	for _, m := range machines {
		m.Signal(syscall.SIGTERM)
	}
	for _, m := range machines {
		m.Wait(patience)
	}
}

func (s *site) awaitHealthy() string {
	s.t.Helper()
	return s.await(s.machines[0], s.lines(quorumPage, "barnabas status")[0], "healthy")
}
