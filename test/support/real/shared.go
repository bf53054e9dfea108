package real

import (
	_ "embed"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

//go:embed testdata/Servers.java
var serversSource string

// servers are the JVMs that run ZooKeeper servers and Kafka brokers for all tests of a
// package. The lock is held while a server starts.
var servers struct {
	sync.Mutex
	byVersion map[string]*sharedJVM
}

// ZooKeeper starts an Apache ZooKeeper 3.8 server with an empty tree and returns its
// host:port. The tests of a package share its JVM. Further lines of zoo.cfg replace the defaults.
// A setting that ZooKeeper keeps in a system property would affect them all, and needs StartZooKeeper.
func ZooKeeper(t testing.TB, lines ...string) string {
	t.Helper()
	return sharedZooKeeper(t, "3.9.1", lines...)
}

func sharedZooKeeper(t testing.TB, kafkaVersion string, lines ...string) string {
	t.Helper()
	port := FreePort(t)
	startServer(t, kafkaVersion, "zookeeper", func(dir string) string {
		return strings.Join(append(zooCfg(dir, "127.0.0.1", port), lines...), "\n") + "\n"
	})
	addr := "127.0.0.1:" + port
	Until(t, 3*time.Minute, "ZooKeeper serves", func() bool {
		return strings.Contains(FourLetterWord(addr, "srvr"), "Mode: standalone")
	})
	return addr
}

// SharedKafka is Kafka for a test that only sends requests: broker 1 of 2.8.2 or 3.9.1,
// alone on an empty ZooKeeper of the version that the release has. The tests of a package
// share its JVM, and so its log levels and JAAS configuration.
func SharedKafka(t testing.TB, version string, properties ...string) (broker, zookeeper string) {
	t.Helper()
	broker, zookeeper = "127.0.0.1:"+FreePort(t), sharedZooKeeper(t, version)
	properties, ready := WithAddr(broker, properties)
	startServer(t, version, "kafka", func(dir string) string {
		return serverProperties(1, broker, filepath.Join(dir, "data"), zookeeper, properties)
	})
	Until(t, 3*time.Minute, "Kafka responds", func() bool { return ready(broker) })
	return broker, zookeeper
}

// startServer has the release's JVM run a server until the test ends. The JVM removes
// the server's directory, so that the test need not wait for the shutdown.
func startServer(t testing.TB, version, kind string, config func(dir string) string) {
	t.Helper()
	servers.Lock()
	defer servers.Unlock()
	if servers.byVersion == nil {
		servers.byVersion = map[string]*sharedJVM{}
	}
	if servers.byVersion[version] == nil {
		servers.byVersion[version] = startSharedJVM(t, version, "2g", "Servers", serversSource)
	}
	jvm := servers.byVersion[version]
	dir, err := os.MkdirTemp(jvm.dir, kind)
	check(t, err)
	writeFile(t, filepath.Join(dir, "config"), config(dir))
	from := jvm.logSize()
	response, err := jvm.ask(kind, dir)
	if err != nil {
		delete(servers.byVersion, version)
		t.Fatalf("starting %s: %v", kind, err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			report(t, "the shared JVM of "+kind, jvm.log(from))
		}
		if err := jvm.send("stop", dir); err != nil {
			t.Errorf("the shared JVM of %s has ended: %v", kind, err)
		}
	})
	if response != "started" {
		t.Fatalf("starting %s: %s", kind, response)
	}
}
