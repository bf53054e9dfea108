//go:build interop

package ui

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	recorded "barnabas/test/support/connect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// changingRoutes returns the names of the UI's actions. The package's own test ensures that every change is one.
func changingRoutes(t *testing.T) (names []string) {
	source, err := os.ReadFile("../../../internal/ui/server.go")
	must(t, err)
	for _, route := range regexp.MustCompile(`"POST /api/([a-z-]+)": +action\(`).FindAllStringSubmatch(string(source), -1) {
		names = append(names, route[1])
	}
	return names
}

// browseChanges runs browser/changes.js, whose reader may see everything and change nothing.
func browseChanges(t *testing.T, addr, sasl string, uiArgs []string, settings ...string) {
	operator := fixture.UserOf(t, addr)
	operator.Run("acls add --allow-principal User:reader --operation Describe --operation DescribeConfigs --cluster --topic * --group *")
	operator.Run("acls add --allow-principal User:reader --operation Read --topic readable. --topic connect- --group readable. --resource-pattern-type prefixed")
	operator.Run("acls add --allow-principal User:alice --operation All --topic shop. --group shop. --resource-pattern-type prefixed")

	login := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN")
	ui := startUI(t, sasl, append(uiArgs, "--login", "--allow-writes", "--command-config", login)...)
	t.Log(browse(t, "changes.js", append(settings, "UI="+urlOf(ui), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+addr,
		"SASL="+sasl, "SCRATCH="+t.TempDir(), "ROUTES="+strings.Join(changingRoutes(t), " "),
		fmt.Sprint("EVERY_VARIANT=", load.EveryVariant()))...))
}

func withLogins(sasl string, more ...string) []string {
	return append([]string{"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", plainUsers, "super.users=User:ANONYMOUS;User:admin",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"share.coordinator.state.topic.num.partitions=1", "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://" + sasl}, more...)
}

//tier:release is long, and the test of roles makes the same changes
func TestEveryChangeDoesWhatItShowedAndSaysWhatHappened(t *testing.T) {
	t.Parallel()
	zookeeper, backup := real.StartKeeper(t).Addr, t.TempDir()
	start := func(id int, more ...string) (addr, sasl string) {
		sasl = "127.0.0.1:" + real.FreePort(t)
		return real.Barnabas(t, id, brokerProperties(1, withLogins(sasl, append(more, "zookeeper.connect="+zookeeper,
			"group.coordinator.rebalance.protocols=classic,share", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
			"backup.storage.root="+backup, "backup.encryption.secret=0123456789abcdef", "schema.validation.enable=true",
			"balance.disk.limit.percent=100", "balance.throttle.bytes.per.second=1000")...)...)...).Addr, sasl
	}
	registry := "127.0.0.1:" + real.FreePort(t)
	addr, sasl := start(1, "schema.registry.listen="+registry)
	start(2) // for replicas to move to
	awaitBrokers(t, addr, 2)

	workers := recorded.Play(fixture.UserOf(t, addr), "failed")
	browseChanges(t, addr, sasl, []string{"--connect-url", recorded.Group + "=" + workers.URL},
		"CLUSTER=Barnabas", "CONNECT="+workers.URL, "BACKUP="+backup, "REGISTRY=http://admin:secret@"+registry)
}

//tier:release starts Kafka and a browser
func TestEveryChangeOnApacheKafka(t *testing.T) {
	t.Parallel()
	sasl, controller := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	addr := real.KRaft(t, withLogins(sasl, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl+",CONTROLLER://"+controller,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"controller.quorum.voters=1@"+controller, "offsets.topic.num.partitions=1",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")...).Addr

	registry := "127.0.0.1:" + real.FreePort(t)
	real.Barnabas(t, 1, "schema.registry.listen="+registry, "offsets.topic.replication.factor=1")
	workers := recorded.Play(fixture.UserOf(t, addr), "failed")
	browseChanges(t, addr, sasl, []string{"--connect-url", recorded.Group + "=" + workers.URL, "--schema-registry", "http://" + registry},
		"CLUSTER=Kafka", "CONNECT="+workers.URL, "REGISTRY=http://"+registry)
}
