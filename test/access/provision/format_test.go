//go:build interop

package provision

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const scramLogin = `org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";`

// onlySCRAM makes clients and brokers log in with SCRAM on the listener that the fixture calls PLAINTEXT.
var onlySCRAM = fixture.With(
	"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
	"inter.broker.listener.name=PLAINTEXT",
	"sasl.enabled.mechanisms=SCRAM-SHA-512",
	"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
	"listener.name.plaintext.scram-sha-512.sasl.jaas.config="+fmt.Sprintf(scramLogin, "node", "of-node"),
	real.PatientPeers,
)

func scramUser(c *fixture.Cluster, name, password string) fixture.User {
	properties := []string{
		"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", "sasl.jaas.config=" + fmt.Sprintf(scramLogin, name, password),
	}
	return c.As(properties, kgo.SASL(scram.Auth{User: name, Pass: password}.AsSha512Mechanism()))
}

// kafkaStorage returns a function that runs kafka-storage.sh.
func kafkaStorage(t *testing.T) func(args ...string) string {
	script := filepath.Join(t.TempDir(), "kafka-storage.sh")
	fixture.Check(t, os.Symlink(real.Binary(t), script))
	return func(args ...string) string { return real.Run(t, timeout, exec.Command(script, args...)) }
}

func formatArguments(t *testing.T, n *fixture.Node, clusterID string) []string {
	args := []string{"format", "-c", n.File(t), "-t", clusterID, "--ignore-formatted"}
	for _, user := range []string{"node", "admin", "guest"} {
		args = append(args, "--add-scram", fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=of-%[1]s]", user))
	}
	return args
}

func TestFormattedUsersAreCreatedOncePerCluster(t *testing.T) {
	t.Parallel()
	storage := kafkaStorage(t)
	id := strings.TrimSpace(storage("random-uuid"))
	c := fixture.New(t, 3, onlySCRAM)
	for _, n := range c.Nodes {
		fixture.Contains(t, storage(formatArguments(t, n, id)...), "Formatting metadata directory "+n.Dir)
	}
	c.Start(c.Nodes...)
	admin := scramUser(c, "admin", "of-admin")
	fixture.Contains(t, admin.Run("cluster cluster-id"), id)
	admin.Run("topics create --topic orders --replication-factor 3 --config min.insync.replicas=3")
	admin.Produce("orders", "a=1")
	real.Until(t, timeout, "the audit line of a first user", func() bool {
		output := c.Node(1).Output() + c.Node(2).Output() + c.Node(3).Output()
		return strings.Contains(output, "client_id=barnabas-start action=AlterUserScramCredentials resource_type=user resource=guest")
	})

	admin.Run("configs alter --user guest --delete-config SCRAM-SHA-512")
	setPassword(t, admin, "admin", "changed")
	fixture.Contains(t, storage(formatArguments(t, c.Node(1), id)...), "already formatted")
	c.Node(2).Stop()
	fixture.Check(t, os.RemoveAll(c.Node(2).Dir))
	storage(formatArguments(t, c.Node(2), id)...)
	c.Start(c.Node(2))

	changed := scramUser(c, "admin", "changed")
	awaitLogin(t, changed, c.Nodes...)
	awaitNoLogin(t, admin, c.Nodes...)
	awaitNoLogin(t, scramUser(c, "guest", "of-guest"), c.Nodes...)
	fixture.Equal(t, changed.Read("orders", 0), "0:a=1")
}

// In Kafka only the controllers' users count, so scripts often give them to no broker.
func TestTheUsersOfAControllerReachItsBrokers(t *testing.T) {
	t.Parallel()
	c := fixture.New(t, 2, onlySCRAM)
	controller := c.Node(1)
	broker := c.Node(2)
	real.ListEachOther(controller.QuorumNode)
	controller.Roles = "controller"
	broker.Roles = "broker"
	broker.Voters = controller.Voters
	const id = "MkU3OEVBNTcwNTJENDM2Qk"
	storage := kafkaStorage(t)
	storage(formatArguments(t, controller, id)...)
	storage("format", "--config", broker.File(t), "--cluster-id", id)
	c.Start(c.Nodes...)
	admin := scramUser(c, "admin", "of-admin").At(broker.Addr)
	awaitLogin(t, admin, broker)
	fixture.Contains(t, admin.Run("cluster cluster-id"), id)
}
