package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const kraftVersion = "4.4.0"

// KRaft starts Apache Kafka 4.4.0 as node 1, both broker and controller, and waits until
// it responds. Properties are as for Kafka.
func KRaft(t testing.TB, properties ...string) *KafkaBroker {
	t.Helper()
	return kraft(t, QuickJVM(kraftVersion, "512m"), properties)
}

// KRaftFullSize is KRaft with the JVM of KafkaFullSize.
func KRaftFullSize(t testing.TB, properties ...string) *KafkaBroker {
	t.Helper()
	return kraft(t, FullSizeJVM, properties)
}

func kraft(t testing.TB, jvm, properties []string) *KafkaBroker {
	t.Helper()
	dir, controller := t.TempDir(), "127.0.0.1:"+FreePort(t)
	b := &KafkaBroker{
		Addr: "127.0.0.1:" + FreePort(t), Dir: filepath.Join(dir, "data"), version: kraftVersion, name: "kafka-" + kraftVersion,
		jvm: jvm, file: filepath.Join(dir, "server.properties"),
	}
	properties, b.ready = WithAddr(b.Addr, properties)
	lines := append([]string{"node.id=1", "process.roles=broker,controller", "controller.quorum.voters=1@" + controller,
		"controller.listener.names=CONTROLLER", "listeners=PLAINTEXT://" + b.Addr + ",CONTROLLER://" + controller, "log.dirs=" + b.Dir,
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"group.initial.rebalance.delay.ms=0"}, properties...)
	if err := os.WriteFile(b.file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	Run(t, 5*time.Minute, Java(t, kraftVersion, "kafka.tools.StorageTool", "format", "--cluster-id", "barnabasTestClusterIdA", "--config", b.file))
	b.Restart(t)
	return b
}
