//go:build interop

package kraft

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

var keep = flag.String("keep", "", "copy the directories of each stopped Kafka cluster here")

func TestMain(m *testing.M) { real.Main(m) }

const (
	patience = 10 * time.Minute
	combined = "broker,controller"
)

type scenario struct {
	version       string
	roles         []string // of the nodes 1, 2, ...
	dynamic, kill bool
}

func (s scenario) hasShareGroups() bool { return s.version >= "4" }

var properties = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
	"listener.name.users.sasl.enabled.mechanisms=SCRAM-SHA-256", "delegation.token.secret.key=secret",
	"listener.name.users.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1",
	"share.coordinator.state.topic.num.partitions=1", "min.insync.replicas=2", "group.initial.rebalance.delay.ms=0",
	"log.cleaner.backoff.ms=500", "log.cleaner.dedupe.buffer.size=2000000", "log.index.size.max.bytes=4096",
	"metadata.log.max.record.bytes.between.snapshots=4096", "metadata.max.idle.interval.ms=5000",
	// For a busy machine.
	"initial.broker.registration.timeout.ms=600000", "controller.quorum.fetch.timeout.ms=10000",
	"controller.quorum.request.timeout.ms=10000", "broker.session.timeout.ms=30000", real.PatientPeers,
	"group.share.record.lock.duration.ms=60000", "transaction.max.timeout.ms=3600000",
}

// newCluster formats the nodes, which run Kafka or Barnabas from the same files. Its user is a super user.
// It also returns the brokers' listeners with SCRAM.
func newCluster(t *testing.T, s scenario) (c *fixture.Cluster, secured []string) {
	c = fixture.New(t, len(s.roles), fixture.OfKafka(s.version, "384m"), fixture.With(properties...))
	var brokers []*fixture.Node
	var voters, addresses, initial []string
	for i, roles := range s.roles {
		n := c.Nodes[i]
		n.Roles = roles
		var listeners []string
		if roles != "controller" {
			login := "127.0.0.1:" + real.FreePort(t)
			brokers = append(brokers, n)
			secured = append(secured, login)
			listeners = []string{"PLAINTEXT://" + n.Addr, "USERS://" + login}
		}
		if roles != "broker" {
			voter := fmt.Sprintf("%d@%s", n.ID, n.Controller)
			voters, addresses = append(voters, voter), append(addresses, n.Controller)
			initial = append(initial, voter+":"+wire.NewUUID().String())
			listeners = append(listeners, "CONTROLLER://"+n.Controller)
		}
		n.Properties = append(n.Properties, "listeners="+strings.Join(listeners, ","))
		if roles == combined { // the last one would wait minutes for a quorum
			n.Properties = append(n.Properties, "controlled.shutdown.enable=false")
		}
		if !s.hasShareGroups() {
			n.Properties = append(n.Properties, "group.coordinator.rebalance.protocols=classic,consumer")
		}
		if n.ID == 2 {
			n.Properties = append(n.Properties, "metadata.log.dir="+n.Dir+"-metadata", "log.dirs="+n.Dir+","+n.Dir+"-more")
		}
	}
	for _, n := range c.Nodes {
		var args []string
		if !s.dynamic {
			n.Voters = strings.Join(voters, ",")
		} else {
			n.Voters = ""
			n.Properties = append(n.Properties, "controller.quorum.bootstrap.servers="+strings.Join(addresses, ","))
		}
		if s.dynamic && n.Roles != "broker" {
			args = append(args, "--initial-controllers", strings.Join(initial, ","))
		}
		n.Format(t, args...)
	}
	c.BootstrapFrom(brokers...)
	return c, secured
}

func (s scenario) startKafka(c *fixture.Cluster) {
	for _, n := range c.Nodes {
		n.Kafka = s.version
	}
	c.Start(c.Nodes...)
	c.T().Log("Kafka runs")
}

// stop stops the last node first.
func stop(c *fixture.Cluster) {
	for _, n := range slices.Backward(c.Nodes) {
		n.Signal(syscall.SIGTERM)
		n.Wait(patience)
	}
}

func (s scenario) stopKafka(c *fixture.Cluster) {
	if s.kill {
		c.Kill(c.Nodes...)
	} else {
		stop(c)
	}
	if *keep == "" {
		return
	}
	for _, n := range c.Nodes {
		to := filepath.Join(*keep, filepath.Base(c.T().Name()), fmt.Sprint(n.ID))
		fixture.Check(c.T(), os.RemoveAll(to))
		fixture.Check(c.T(), os.CopyFS(to, os.DirFS(filepath.Dir(n.Dir))))
	}
}

// run runs a command of barnabas on a node, and checks its outcome and its output.
func run(t testing.TB, n *fixture.Node, command string, succeeds bool, text string) {
	t.Helper()
	out, errs, err := real.Try(t, patience, exec.Command(real.Binary(t), append(strings.Fields(command), n.File(t))...))
	if (err == nil) != succeeds || !strings.Contains(out+errs, text) {
		t.Fatalf("%s on node %d: %v, expected %q in\n%s%s", command, n.ID, err, text, out, errs)
	}
}

// documentedImport returns the commands of the manual, without the file that run adds.
func documentedImport(t testing.TB) (dryRun, execute, start string) {
	commands := manual.Arguments(t, "docs/operate/migration/README.md", "barnabas")
	withoutFile := strings.NewReplacer(" server.properties", "").Replace
	return withoutFile(commands[0]), withoutFile(commands[1]), withoutFile(commands[2])
}

func importAndStart(c *fixture.Cluster) {
	_, execute, start := documentedImport(c.T())
	for _, n := range c.Nodes {
		run(c.T(), n, start, false, "barnabas import-kraft")
		run(c.T(), n, execute, true, "now imported")
		n.Kafka = ""
	}
	c.Start(c.Nodes...)
	c.T().Log("Barnabas runs")
}
