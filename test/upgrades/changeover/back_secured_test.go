//go:build interop && release

package changeover

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// forKafka makes the changes of docs/operate/migration/back-to-kafka.md to a file that barnabas init has written.
func forKafka(properties string, id int, zookeeper string) string {
	properties = regexp.MustCompile(`(?m)^(process\.roles|controller\.quorum\.|controller\.listener\.names).*$`).
		ReplaceAllString(properties, "")
	properties = regexp.MustCompile(`,CONTROLLER:[^,\n]*`).ReplaceAllString(properties, "")
	return strings.Join([]string{
		properties,
		fmt.Sprint("broker.id=", id),
		"zookeeper.connect=" + zookeeper,
		"inter.broker.protocol.version=3.9",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
		"listener.name.client.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		strings.Join(real.ShortSession, "\n"),
	}, "\n")
}

func TestAClusterFromInitGoesBackToKafka(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, fixture.With(real.PatientPeers))
	offline := func(line string) string {
		return real.Run(t, time.Minute, exec.Command(real.Binary(t), strings.Fields(line)...))
	}
	c.Run("topics --create --topic orders")
	c.Run("topics --create --topic private")
	c.Run("users create app --produce orders --consume orders --password-file " + fixture.PropertiesFile(t, "the-password-of-app"))
	c.Produce("orders", "a=1")
	c.Commit("billing", "orders", 0, 1)
	c.Run("features disable --feature transaction.version")
	offsets := fixture.PropertiesFile(t,
		c.Run("consumer-groups --reset-offsets --all-topics --to-current --dry-run --export --group billing"))
	for _, n := range c.Nodes {
		n.Stop()
	}

	data := filepath.Join(t.TempDir(), "export")
	offline("zookeeper export --dir " + filepath.Join(c.Node(3).Dir, "barnabas.keeper") + " --to " + data)
	zk := real.StartZooKeeper(t, "dataDir="+data)
	pace := time.NewTicker(time.Second)
	defer pace.Stop()
	real.Until(t, 3*time.Minute, "the end of the old sessions", func() bool {
		<-pace.C
		return strings.Contains(offline("zookeeper-shell "+zk.Addr+" ls /brokers/ids"), "[]")
	})
	var brokers []*real.Process
	for _, n := range c.Nodes {
		aside, err := filepath.Glob(filepath.Join(n.Dir, "__consumer_offsets-*"))
		fixture.Check(t, err)
		for _, dir := range append(aside, filepath.Join(n.Dir, "barnabas.keeper")) {
			fixture.Check(t, os.Rename(dir, filepath.Join(n.Home(), filepath.Base(dir))))
		}
		properties, err := os.ReadFile(filepath.Join(n.Home(), "server.properties"))
		fixture.Check(t, err)
		file := fixture.PropertiesFile(t, forKafka(string(properties), n.ID, zk.Addr))
		cmd := real.Java(t, "3.9.1", "kafka.Kafka", "-Xmx512m", "--", file)
		cmd.Dir = n.Home()
		brokers = append(brokers, real.Start(t, fmt.Sprint("kafka-", n.ID), cmd))
	}
	brokers[0].UntilRunning(6*time.Minute, "full replication", func() bool {
		<-pace.C
		output, status := c.Try("topics --describe --under-replicated-partitions")
		return status == 0 && strings.TrimSpace(output) == ""
	})

	c.Committed("billing", "orders", 0) // waits for its coordinator
	c.Run("consumer-groups --reset-offsets --group billing --execute --from-file " + offsets)
	if got := c.Committed("billing", "orders", 0); got != 1 {
		t.Errorf("the group is at offset %d", got)
	}
	app := c.Login("app", "the-password-of-app")
	app.Produce("orders", "b=2")
	fixture.Equal(t, app.Read("orders", 0), "0:a=1", "1:b=2")
	fixture.Lacks(t, app.Run("topics --list"), "private")
}
