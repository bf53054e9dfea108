//go:build interop

package ui

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"

func brokerProperties(replicas int, more ...string) []string {
	return slices.Concat([]string{authorizer, "super.users=User:ANONYMOUS", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
		"replica.fetch.max.bytes=32768", // a throttle lets one response through per quota window
		fmt.Sprint("offsets.topic.replication.factor=", replicas)}, more)
}

func TestEveryPageAndActionOnThreeBrokers(t *testing.T) {
	t.Parallel()
	zookeeper := real.StartKeeper(t).Addr
	var brokers []*real.BarnabasBroker
	for i, rack := range []string{"zone-a", "zone-b", "zone-c"} {
		brokers = append(brokers, real.Barnabas(t, i+1, brokerProperties(3, "zookeeper.connect="+zookeeper, "zookeeper.session.timeout.ms=6000", "balance.disk.limit.percent=100", "broker.rack="+rack)...))
	}
	addr := brokers[0].Addr
	awaitBrokers(t, addr, 3)
	fill(t, addr, zookeeper, 3)
	ui := startUI(t, addr, "--zookeeper", zookeeper, "--allow-writes")
	browse(t, "cluster.js", "UI="+urlOf(ui), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+addr, "ZOOKEEPER="+zookeeper, "SCRATCH="+t.TempDir(), fmt.Sprint("BROKER_3_PID=", brokers[2].PID()))
	if !strings.Contains(ui.Output(), "action=/api/delete-topic resource=drafts") {
		t.Error("the deletion was not logged")
	}
}

// roomyDir returns a directory in memory, where there is one. The disk limit of a Kafka broker
// cannot be raised, so a machine with a full disk would make its cluster degraded.
func roomyDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "barnabas-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

//tier:release starts Kafka and a browser
func TestReadOnlyPagesOnApacheKafka(t *testing.T) {
	t.Parallel()
	zookeeper := real.StartKeeper(t).Addr + "/kafka"
	kafka := real.Kafka(t, "3.9.1", 1, zookeeper, brokerProperties(1, "log.dirs="+roomyDir(t), "inter.broker.protocol.version=2.8")...)
	fill(t, kafka.Addr, zookeeper, 1)
	// Joins last, so Kafka is the controller and leads everything.
	real.Barnabas(t, 2, brokerProperties(1, "zookeeper.connect="+zookeeper, "balance.disk.limit.percent=100")...)
	browse(t, "kafka.js", "UI="+urlOf(startUI(t, kafka.Addr, "--zookeeper", zookeeper)), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+kafka.Addr, "SCRATCH="+t.TempDir())
}

func TestSignInAndDeniedEmptyAndUnreachableStates(t *testing.T) {
	t.Parallel()
	const token, module = "a-token-of-enough-length", "org.apache.kafka.common.security.plain.PlainLoginModule required "
	viewer := writeFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+module+`username="viewer" password="secret";`)
	sasl := "127.0.0.1:" + real.FreePort(t)
	secured := real.Barnabas(t, 1, brokerProperties(1, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+module+`user_viewer="secret";`,
		"ui.listen=127.0.0.1:0", "ui.allow.writes=true", "ui.allowed.hosts=ui.example.org", "ui.command.config="+viewer,
		"ui.token.file="+writeFile(t, token+"\n"), "ui.tls.cert.file="+real.PEM(t).Server)...)
	securedURL := urlOf(secured.Process)
	for _, topic := range []string{"salaries", "hidden"} {
		barnabas(t, "topics --bootstrap-server %s --create --topic %s", secured.Addr, topic)
	}
	must(t, connect(t, secured.Addr).ProduceSync(t.Context(), &kgo.Record{Topic: "salaries", Value: []byte("confidential")}).FirstErr())
	barnabas(t, "acls --bootstrap-server %s --add --allow-principal User:viewer --operation Describe --topic salaries", secured.Addr)

	fresh := real.Barnabas(t, 1, "ui.listen=127.0.0.1:0", "ui.allow.writes=true")
	nowhere := "127.0.0.1:" + real.FreePort(t)
	unreachable := startUI(t, nowhere, "--zookeeper", nowhere, "--command-config", viewer)
	tokenFile := printed(unreachable, `token is in (\S+)`)
	data, err := os.ReadFile(tokenFile)
	must(t, err)
	generated := strings.TrimSpace(string(data))

	browse(t, "access.js", "UI="+securedURL, "TOKEN="+token, "FRESH="+urlOf(fresh.Process), "UNREACHABLE="+urlOf(unreachable), "GENERATED="+generated,
		"BARNABAS="+real.Binary(t), "FRESH_BOOTSTRAP="+fresh.Addr)

	if topics := barnabas(t, "topics --bootstrap-server %s --list", fresh.Addr); !slices.Equal(strings.Fields(topics), []string{"__consumer_offsets", "pasted"}) {
		t.Errorf("browsing or a cross-site request created topics: %s", topics)
	}
	if strings.Contains(secured.Output(), token) || strings.Contains(unreachable.Output(), generated) {
		t.Error("a token was logged")
	}
	if !strings.Contains(secured.Output(), "wrong access token") {
		t.Error("the failed sign-in was not logged")
	}
	unreachable.Stop()
	if _, err := os.Stat(tokenFile); !os.IsNotExist(err) {
		t.Errorf("the generated token outlives the UI: %v", err)
	}
}
