//go:build interop

package startup

import (
	"os"
	"strings"
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const zooKeeperFile = `zookeeper.connect={zk}
broker.id=1
log.dirs={dir}/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
`

const kraftFile = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://{addr1},CONTROLLER://{addr2}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs={dir}/data
offsets.topic.num.partitions=1
`

func plainUser(name, password string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: name, Pass: password}.AsMechanism())
}

// kinds has one configuration of each kind. Clients connect to {addr1}.
var kinds = map[string]struct {
	file, env string
	output    []string
	audited   []string // at the first start
	more      func(*site)
}{
	"Kafka 2 with host.name and port": {
		file:   zooKeeperFile + "host.name=127.0.0.1\nport={1}\nnum.io.threads=8\nsocket.listen.backlog.size=9\nzookeeper.sync.time.ms=2000\n",
		output: []string{"listens on        PLAINTEXT://{addr1}", "num.io.threads,socket.listen.backlog.size,zookeeper.sync.time.ms"},
	},
	"KRaft 3.9": {
		file:   kraftFile + "controller.quorum.voters=1@{addr2}\n",
		output: []string{"single-node KRaft", "{dir}/data/barnabas.keeper"},
		more: func(s *site) {
			s.contains(s.run("metadata-quorum --bootstrap-controller {addr2} describe --status"), "LeaderId:               1")
		},
	},
	"KRaft with an authorizer": {
		file: kraftFile + `controller.quorum.voters=1@{addr2}
			authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
			super.users=User:ANONYMOUS`,
		output: []string{"controller.listener.allow.unauthenticated=true"},
		more: func(s *site) {
			if s.isOpen("{addr2}") {
				s.t.Error("the controller listener is open")
			}
		},
	},
	"KRaft 4": {
		file: kraftFile + `controller.quorum.bootstrap.servers=localhost:{2}
			advertised.listeners=PLAINTEXT://localhost:{1},CONTROLLER://localhost:{2}
			share.coordinator.state.topic.min.isr=1
			group.streams.num.warmup.replicas=10`,
		output: []string{"single-node KRaft", "properties=group.streams.num.warmup.replicas"},
	},
	"Confluent on Kubernetes": {
		env: `KAFKA_BROKER_ID=4
			KAFKA_ZOOKEEPER_CONNECT={zk}/kafka
			KAFKA_LISTENERS=PLAINTEXT://{addr2},PLAINTEXT_HOST://{addr1}
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{addr2},PLAINTEXT_HOST://localhost:{1}
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
			KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
			KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0
			KAFKA_JMX_PORT=9101
			KAFKA_PORT=tcp://{addr3}
			KAFKA_SERVICE_HOST=127.0.0.1`,
		output: []string{"broker 4 of", "KAFKA_JMX_PORT"},
	},
	"Apache": {
		env: `CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk
			KAFKA_NODE_ID=1
			KAFKA_PROCESS_ROLES=broker,controller
			KAFKA_LISTENERS=PLAINTEXT://{addr1},CONTROLLER://{addr2}
			KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
			KAFKA_CONTROLLER_QUORUM_VOTERS=1@{addr2}`,
		output: []string{"broker 1 of cluster MkU3OEVBNTcwNTJENDM2Qk is ready"},
	},
	"Bitnami with SASL users": {
		env: `KAFKA_CFG_NODE_ID=0
			KAFKA_CFG_PROCESS_ROLES=controller,broker
			KAFKA_CFG_LISTENERS=PLAINTEXT://{addr1},CONTROLLER://{addr2},SASL_PLAINTEXT://{addr3}
			KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
			KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@{addr2}
			KAFKA_CLIENT_USERS=alice,bob
			KAFKA_CLIENT_PASSWORDS=a"\1,b2`,
		audited: []string{"client_id=barnabas-start action=AlterUserScramCredentials resource_type=user resource=bob outcome=success"},
		more: func(s *site) {
			if !s.admits("{addr3}", plainUser("alice", `a"\1`)) || !s.admits("{addr3}", kgo.SASL(scram.Auth{User: "bob", Pass: "b2"}.AsSha512Mechanism())) {
				s.t.Error("a configured user was rejected")
			}
			if s.admits("{addr3}", plainUser("user", "bitnami")) {
				s.t.Error("the image's default user was admitted")
			}
		},
	},
	"wurstmeister": {
		env: `KAFKA_ZOOKEEPER_CONNECT={zk}
			KAFKA_HOST_NAME=127.0.0.1
			KAFKA_PORT={1}
			KAFKA_ADVERTISED_HOST_NAME=localhost
			KAFKA_CREATE_TOPICS=one:3:1,two:1:1:compact,later:1:2
			RACK_COMMAND=touch {dir}/executed`,
		audited: []string{"client_id=barnabas-start action=CreateTopics resource_type=topic resource=two outcome=success"},
		output:  []string{"broker 1001 of", "PLAINTEXT://localhost:{1}", "RACK_COMMAND: commands from the environment are not run"},
		more: func(s *site) {
			const describe = "topics --bootstrap-server {addr1} --describe"
			s.contains(s.run(describe), "PartitionCount: 3", "cleanup.policy=compact")
			if strings.Contains(s.files(), "executed") {
				s.t.Error("RACK_COMMAND was run")
			}
			real.Barnabas(s.t, 2, "zookeeper.connect="+s.zk)
			real.Until(s.t, timeout, "the topic with two replicas", func() bool { return strings.Contains(s.run(describe), "ReplicationFactor: 2") })
		},
	},
}

func TestEachKindOfConfigurationStartsServesAndRestarts(t *testing.T) {
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, args := newSite(t), "server.properties"
			s.write(args, kind.file)
			s.env = "KAFKA_LISTENERS=ignored without the flag"
			if kind.env != "" {
				s.env, args = kind.env+"\nKAFKA_LOG_DIRS={dir}/data\nKAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1", "--from-env"
			}
			before := s.files()
			s.contains(s.run("check-config "+args), "The broker would start.")
			if after := s.files(); after != before {
				t.Errorf("check-config wrote files:\n%s", after)
			}
			broker := s.start(args)
			s.roundTrip("{addr1}")
			broker.Stop()
			s.contains(broker.Output(), kind.audited...)
			output := s.start(args).Output()
			s.roundTrip("{addr1}")
			s.contains(output, kind.output...)
			if strings.Contains(output, "unknown property") || strings.Contains(s.files(), "barnabas-data") {
				t.Errorf("a property was not understood, or data lies outside log.dirs:\n%s%s", output, s.files())
			}
			if kind.more != nil {
				kind.more(s)
			}
		})
	}
}

func TestFileSavedOnWindowsJoinsTheSameCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	text := s.expand(strings.ReplaceAll(zooKeeperFile+"listeners=PLAINTEXT://{addr1}\n", "\n", " \r\n"))
	for _, saved := range []string{"\ufeff" + text, "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"} {
		s.write("server.properties", saved)
		broker := s.start("server.properties")
		s.contains(s.run("zookeeper-shell {zk} get /brokers/ids/1"), "{addr1}")
		s.roundTrip("{addr1}")
		broker.Stop()
	}
}

func TestProviderSecretAuthenticatesAndItsPlaceholderDoesNot(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("server.properties", zooKeeperFile+`listeners=PLAINTEXT://{addr1},SASL_PLAINTEXT://{addr2}
		sasl.enabled.mechanisms=PLAIN
		config.providers=file
		config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
		listener.name.sasl_plaintext.plain.sasl.jaas.config=`+plainModule("${file:secrets:admin}"))
	s.contains(s.fail("start server.properties"), "server.properties:11:", "cannot resolve ${file:secrets:admin}")
	s.write("secrets", "admin=s3cret\n")
	s.start("server.properties")
	s.roundTrip("{addr2}", plainUser("admin", "s3cret"))
	if s.admits("{addr2}", plainUser("admin", "${file:secrets:admin}")) {
		t.Error("the placeholder was accepted as the password")
	}
}

//tier:release starts JVMs
func TestEmptyHostAdvertisesTheNameThatJavaFinds(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("Name.java", `class Name { public static void main(String[] args) {
		try { System.out.print(java.net.InetAddress.getLocalHost().getCanonicalHostName()); }
		catch (java.net.UnknownHostException e) { System.out.print(e.getMessage().split(":")[0]); }
	} }`)
	name := real.Run(t, timeout, real.Java(t, "3.9.1", s.dir+"/Name.java"))
	s.write("server.properties", "listeners=PLAINTEXT://{addr1}\nadvertised.listeners=PLAINTEXT://:{1}\nkeeper.listen=")
	s.contains(s.start("server.properties").Output(), "tells clients     PLAINTEXT://"+name+":{1}")
}

func TestZooKeeperConnectionTimeoutEndsStartup(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("server.properties", "listeners=PLAINTEXT://{addr1}\nlog.dirs=data\nzookeeper.connect={addr2}\nzookeeper.connection.timeout.ms=200")
	s.contains(s.fail("start server.properties"), "zookeeper.connection.timeout.ms")
}

func TestKRaftFileStartsWithAFlippedBitInMetaProperties(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("server.properties", kraftFile+"controller.quorum.voters=1@{addr2}\n")
	s.start("server.properties").Stop()
	for intact, flipped := range map[string]string{"version=0": "version=1", "broker.id=1": "broker.id=q"} {
		text, err := os.ReadFile(s.dir + "/data/meta.properties")
		if err != nil || !strings.Contains(string(text), intact) {
			t.Fatalf("meta.properties lacks %s: %q, %v", intact, text, err)
		}
		s.write("data/meta.properties", strings.Replace(string(text), intact, flipped, 1))
		broker := s.start("server.properties")
		s.roundTrip("{addr1}")
		broker.Stop()
	}
}
