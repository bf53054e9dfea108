//go:build interop

package apply

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// It runs the image's scripts outside a container, with the lines that Testcontainers' recipe appends.
func TestTestcontainersAddsAUserThroughConfigure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	install := func(script, as, appended string) {
		text, err := os.ReadFile("../../../packaging/testcontainers/" + script)
		fixture.Check(t, err)
		fixture.Check(t, os.WriteFile(filepath.Join(dir, as), append(text, appended...), 0o600))
	}
	const format = `kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties`
	install("configure", "configure", format+"\n"+format+" --add-scram SCRAM-SHA-512=[name=admin,password=secret]\n")
	install("launch", "run", "")
	fixture.Check(t, os.Symlink(real.Binary(t), filepath.Join(dir, "barnabas")))

	address := "127.0.0.1:" + real.FreePort(t)
	controller := "127.0.0.1:" + real.FreePort(t)
	cmd := exec.Command("bash", filepath.Join(dir, "run"))
	cmd.Dir = dir
	cmd.Env = []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"),
		"TMPDIR=" + dir,
		"CLUSTER_ID=barnabasTestClusterIdA",
		"KAFKA_NODE_ID=1",
		"KAFKA_PROCESS_ROLES=broker,controller",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@" + controller,
		"KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
		"KAFKA_LOG_DIRS=" + filepath.Join(dir, "data"),
		"KAFKA_LISTENERS=BROKER://" + address + ",CONTROLLER://" + controller,
		"KAFKA_ADVERTISED_LISTENERS=BROKER://" + address,
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"KAFKA_INTER_BROKER_LISTENER_NAME=BROKER",
		"KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512",
		"KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512",
		"KAFKA_OPTS=-Djava.security.auth.login.config=" + file(t,
			`KafkaServer { org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret"; };`),
	}
	real.Start(t, "testcontainers", cmd)
	admin := loggedIn(fixture.UserOf(t, address), "admin", "secret")
	admin.Await("export --only users", "name: admin")
	admin.Succeeds("configs describe --broker 1 --all", "log.flush.visible.topics=none")
}
