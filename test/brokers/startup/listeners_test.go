//go:build interop

package startup

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func plainModule(password string) string {
	return `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="` + password + `";`
}

const alter = "configs --bootstrap-server {addr1} --alter --broker 1 --add-config "

func (s *site) awaitRegistration(endpoints string) {
	s.t.Helper()
	real.Until(s.t, timeout, "the registration "+endpoints, func() bool {
		return strings.Contains(s.run("zookeeper-shell {zk} get /brokers/ids/1"), s.expand(endpoints))
	})
}

func TestListenersAndCredentialsChangeAtRuntimeAndSurviveARestart(t *testing.T) {
	t.Parallel()
	const jaas = "listener.name.secure.plain.sasl.jaas.config="
	s := newSite(t)
	s.write("server.properties", zooKeeperFile+`listeners=PLAINTEXT://{addr1},OPEN://{addr2}
		listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OPEN:PLAINTEXT,SECURE:SASL_PLAINTEXT
		sasl.enabled.mechanisms=PLAIN
		password.encoder.secret=secret
		`+jaas+plainModule("old"))
	broker := s.start("server.properties")
	established := raw.Dial(t, s.expand("{addr2}"))
	raw.Do[*kmsg.ApiVersionsResponse](established, kmsg.NewPtrApiVersionsRequest())

	s.run(alter + "listeners=[PLAINTEXT://{addr1},SECURE://{addr3}],num.io.threads=9")
	s.awaitRegistration(`["PLAINTEXT://{addr1}","SECURE://{addr3}"]`)
	if _, err := established.Frame(timeout); err == nil || errors.Is(err, os.ErrDeadlineExceeded) || s.isOpen("{addr2}") {
		t.Fatalf("the removed listener or its connection is still open: %v", err)
	}
	s.roundTrip("{addr3}", plainUser("admin", "old"))
	s.contains(broker.Output(), "dynamic broker config has no effect", "key=num.io.threads")

	s.run(alter, jaas+"["+plainModule("new")+"]")
	real.Until(t, timeout, "the new password", func() bool { return s.admits("{addr3}", plainUser("admin", "new")) })
	if s.admits("{addr3}", plainUser("admin", "old")) {
		t.Error("the old password still works")
	}

	// With the removed port taken, even a momentary bind would fail startup.
	broker.Stop()
	taken, err := net.Listen("tcp", s.expand("{addr2}"))
	must(t, err)
	defer taken.Close()
	broker = s.start("server.properties")
	s.roundTrip("{addr3}", plainUser("admin", "new"))
	if s.admits("{addr3}", plainUser("admin", "old")) {
		t.Error("the old password works again after a restart")
	}

	s.contains(s.fail(alter+"listeners=[PLAINTEXT://{addr1},OPEN://{addr2}]"), "address already in use")
	s.contains(s.fail(alter, jaas+"junk"), "sasl.jaas.config")

	// Without the secret the stored password is unreadable, and the old one must not return.
	broker.Stop()
	s.contains(s.fail("start server.properties --override password.encoder.secret=other"), "controls access")
	s.run("configs --zookeeper {zk} --alter --broker 1 --delete-config " + strings.TrimSuffix(jaas, "="))
	s.start("server.properties --override password.encoder.secret=other")
}

//tier:release runs a cluster for a rarer case
func TestClusterFollowsABrokerToAnotherPort(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("server.properties", zooKeeperFile+"listeners=PLAINTEXT://{addr1}")
	controller := real.Barnabas(t, 2, "zookeeper.connect="+s.zk, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	s.start("server.properties")
	create := "topics --bootstrap-server " + controller.Addr + " --create --replica-assignment 1:2 --config min.insync.replicas=2 --topic "
	s.run(create + "probe")
	s.roundTrip(controller.Addr)
	established := raw.Dial(t, s.expand("{addr1}"))

	s.run(alter + "listeners=PLAINTEXT://{addr2},advertised.listeners=PLAINTEXT://localhost:{2}")
	s.awaitRegistration(`["PLAINTEXT://localhost:{2}"]`)
	_, _ = established.Frame(timeout) // until the old connections are closed
	s.roundTrip(controller.Addr)
	s.run(create + "later")
	real.Until(t, timeout, "the controller to reach the new port", func() bool { return strings.Contains(s.files(), "later-0") })
}
