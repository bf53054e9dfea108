//go:build interop

package startup

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

func TestStartAndCheckConfigReportAllProblemsAtOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("server.properties", `num.partitions=many
		inter.broker.protocol.version=2.1
		create.topic.policy.class.name=com.example.Policy
		listeners=PLAINTEXT://{addr1},SSL://{addr2}
		ssl.keystore.location=missing.pem
		ssl.keystore.type=PEM
		log.dirs=server.properties/data
		num.partition=3`)
	before := s.files()
	for _, command := range []string{"start", "check-config"} {
		s.contains(s.fail(command+" server.properties"), "server.properties:1: Invalid value many", "server.properties:2:", "rolling restart",
			"com.example.Policy", "missing.pem", "not a directory", "did you mean num.partitions?")
	}
	var verdict struct {
		WouldStart *bool `json:"would_start"`
		Errors     []struct {
			Source, Key string
			Line        int
		}
	}
	must(t, json.Unmarshal([]byte(s.fail("check-config server.properties --output json")), &verdict))
	if e := verdict.Errors[0]; *verdict.WouldStart || e.Source != "server.properties" || e.Line != 1 || e.Key != "num.partitions" {
		t.Errorf("would start = %t, first error = %+v; want false, and num.partitions on line 1 of server.properties", *verdict.WouldStart, e)
	}
	if after := s.files(); after != before {
		t.Errorf("files were written:\n%s", after)
	}
}

func TestDirectoriesOfAnotherClusterAreRejectedUntouched(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, content, want string }{
		{"data/meta.properties", "version=1\nnode.id=1\ncluster.id=c\n", "barnabas import-kraft"},
		{"data/__cluster_metadata-0/quorum-state", "{}", "barnabas import-kraft"},
		{"data/meta.properties", "version=0\nbroker.id=1\ncluster.id=c\n", "zookeeper.connect"},
	} {
		s := newSite(t)
		s.write("server.properties", kraftFile+"controller.quorum.voters=1@{addr2}")
		s.write(c.file, c.content)
		before := s.files()
		s.contains(s.fail("check-config server.properties"), c.want)
		s.contains(s.fail("start server.properties"), c.want)
		if after := s.files(); after != before {
			t.Errorf("files were written:\n%s", after)
		}
	}
}

func TestImportNeedsTheKeyStore(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	recorded := os.DirFS("../../../internal/launch/kraft/testdata/4.4")
	must(t, os.CopyFS(s.expand("{dir}/data/__cluster_metadata-0"), recorded))
	s.write("data/meta.properties", "version=1\nnode.id=1\ncluster.id=c\n")
	s.write("server.properties", kraftFile+`controller.quorum.voters=1@{addr2}
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
		super.users=User:ANONYMOUS
		controller.listener.allow.unauthenticated=true`)
	s.contains(s.run("import-kraft server.properties --dry-run"), "found no error")
	const withTLS = "import-kraft server.properties --override ssl.keystore.location=absent.jks " +
		"--override ssl.keystore.password=p --override listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SSL"
	for _, command := range []string{withTLS + " --dry-run", withTLS} {
		s.contains(s.fail(command), "would not start", "absent.jks", "nothing was changed")
	}
}

//tier:release runs a cluster for a rarer case
func TestCheckConfigInspectsAKafkaCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.zk = real.ZooKeeper(t)
	kafka := real.Kafka(t, "2.8.2", 1, s.zk+"/kafka", "inter.broker.protocol.version=2.8")
	other := real.Barnabas(t, 2, "zookeeper.connect="+s.zk+"/kafka", "inter.broker.protocol.version=2.8")
	s.run("topics --bootstrap-server " + kafka.Addr + " --create --topic orders --replica-assignment 1:2 --config min.insync.replicas=2")
	s.run(`zookeeper-shell {zk} set /kafka/config/topics/orders {"version":1,"config":{"min.insync.replicas":"2","vendor.key":"1"}}`)
	s.run("configs --bootstrap-server " + kafka.Addr + " --alter --broker 1 --add-config num.io.threads=4")
	s.write("server.properties", "zookeeper.connect={zk}/kafka\nlisteners=PLAINTEXT://"+kafka.Addr+"\nlog.dirs="+kafka.Dir)

	s.contains(s.fail("check-config server.properties --cluster"), "set inter.broker.protocol.version=2.8-IV1")
	const check = "check-config server.properties --cluster --override inter.broker.protocol.version=2.8"
	s.contains(s.run(check), "Broker 1 can be replaced now.", "ZooKeeper version 3.8", "vendor.key would have no effect: orders",
		"dynamic broker config: num.io.threads", "min.insync.replicas during the restart: orders-0", "this broker is the controller")
	s.contains(s.fail(check+" --override zookeeper.connect={zk}/typo"), "there is no cluster")
	if after := s.run("zookeeper-shell {zk} ls -R /"); strings.Contains(after, "typo") || strings.Contains(after, "check-config") || !strings.Contains(after, "/kafka/brokers/ids/1") {
		t.Errorf("znodes were created:\n%s", after)
	}

	other.Stop()
	s.contains(s.fail(check+" --output json"), `"would_start": true`, `"under_replicated_partitions": 1`, "under-replicated partitions: orders-0")
	s.run("zookeeper-shell {zk} setAcl /kafka/brokers/topics world:anyone:r")
	s.contains(s.fail(check), "/kafka/brokers/topics: no write access")
}
