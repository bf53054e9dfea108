package environment

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/config"
)

// Variables, files and properties are NAME=value, separated by " | ".
var translations = map[string]struct{ variables, files, want, finding string }{
	"nothing set": {
		want: "listeners=PLAINTEXT://:9092 | advertised.listeners=PLAINTEXT://localhost:9092 | log.dirs=/var/lib/kafka/data | keeper.dir=/var/lib/kafka/data/barnabas.keeper",
	},
	"listeners follow the advertised ones": {
		variables: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,SSL://[::1]:9093",
		want:      "listeners=PLAINTEXT://0.0.0.0:29092,SSL://0.0.0.0:9093",
	},
	"names": {
		variables: "KAFKA_LISTENERS=PLAINTEXT://:1,SASL_SSL://:2,SASL://:3 | KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SASL:SASL_SSL" +
			" | KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG=a | KAFKA_LISTENER_NAME_SASL_SSL_SCRAM_SHA_512_SASL_JAAS_CONFIG=b" +
			" | KAFKA_LISTENER_NAME_SASL_SSL_CLIENT_AUTH=required | KAFKA_ZOOKEEPER_CLIENT_CNXN_SOCKET=c | KAFKA_CFG_NUM_PARTITIONS=2 | KAFKA_NUM_PARTITIONS=3",
		want: "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=a | listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=b" +
			" | listener.name.sasl.ssl.client.auth=required | zookeeper.clientCnxnSocket=c | num.partitions=2",
	},
	"OAuth restriction of a listener with an underscore": {
		variables: "KAFKA_LISTENERS=PLAINTEXT://:1,SASL_SSL://:2 | KAFKA_LISTENER_NAME_SASL_SSL_OAUTHBEARER_SASL_OAUTHBEARER_EXPECTED_ISSUER=a",
		want:      "listener.name.sasl_ssl.oauthbearer.sasl.oauthbearer.expected.issuer=a",
	},
	"values": {
		variables: "KAFKA_BROKER_RACK=a \\\n  b\n | KAFKA_SSL_KEYSTORE_KEY=x\ny | KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM= | KAFKA_NUM_PARTITIONS=",
		want:      "broker.rack=a b | ssl.keystore.key=x\ny | ssl.endpoint.identification.algorithm= | num.partitions=unset",
	},
	"Kubernetes": {
		variables: "KAFKA_PORT=tcp://192.0.2.1:9092 | KAFKA_PORT_9092_TCP_PORT=9092 | KAFKA_SERVICE_PORT_CLIENT=1 | KAFKA_UI_SERVICE_HOST=a | KAFKA_ZOOKEEPER_PORT=tcp://a:1 | KAFKA_SASL_KERBEROS_SERVICE_NAME=k",
		want:      "port=unset | sasl.kerberos.service.name=k",
	},
	"Confluent secrets": {
		variables: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1,SSL://a:2 | KAFKA_SSL_KEYSTORE_FILENAME=a.jks | KAFKA_SSL_KEY_CREDENTIALS=key",
		files:     "/etc/kafka/secrets/key=secret\n",
		want:      "ssl.keystore.location=/etc/kafka/secrets/a.jks | ssl.key.password=secret",
	},
	"Confluent cluster keeps three replicas": {
		variables: "KAFKA_BROKER_ID=2 | KAFKA_ZOOKEEPER_CONNECT=zk | KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka2:9092",
		want:      "offsets.topic.replication.factor=unset | keeper.dir=unset",
		finding:   "need three brokers",
	},
	"Apache mounted file": {
		variables: "KAFKA_NUM_PARTITIONS=2",
		files:     "/mnt/shared/config/server.properties=num.partitions=5\nlog.dir=/d",
		want:      "num.partitions=2 | log.dirs=unset | keeper.dir=/d/barnabas.keeper",
	},
	"Bitnami mounted file": {
		variables: "KAFKA_CFG_NUM_PARTITIONS=2",
		files:     "/bitnami/kafka/config/server.properties=num.partitions=5",
		want:      "num.partitions=5",
		finding:   "disables the mapping",
	},
	"Bitnami TLS and volume": {
		variables: "KAFKA_CFG_LISTENERS=PLAINTEXT://:1,SSL://:2 | KAFKA_CERTIFICATE_PASSWORD=p",
		files:     "/opt/bitnami/kafka/config/certs/kafka.keystore.jks= | /bitnami/kafka/data/x=",
		want:      "ssl.client.auth=required | ssl.keystore.password=p | ssl.keystore.location=/opt/bitnami/kafka/config/certs/kafka.keystore.jks | log.dirs=/bitnami/kafka/data",
	},
	"Bitnami TLS only with SASL": {
		variables: "KAFKA_CFG_LISTENERS=PLAINTEXT://:1,SASL_SSL://:2 | KAFKA_CERTIFICATE_PASSWORD=p",
		files:     "/opt/bitnami/kafka/config/certs/kafka.keystore.jks=",
		want:      "ssl.client.auth=unset | ssl.keystore.password=p",
	},
	"Bitnami users without passwords": {
		variables: "KAFKA_CFG_LISTENERS=PLAINTEXT://:1,SASL_PLAINTEXT://:2 | KAFKA_CLIENT_USERS=a,b | KAFKA_CLIENT_PASSWORDS=x",
		finding:   "error: KAFKA_CLIENT_USERS: names 2 users",
	},
	"quorum with implied roles": {
		variables: "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1",
		finding:   "node.id must be set on every node",
	},
	"Bitnami's initial controllers": {
		variables: "KAFKA_CFG_NODE_ID=2 | KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093 | KAFKA_INITIAL_CONTROLLERS=1@a:9093:bcdefghijklmnopqrstuvw,2@b:9093:cdefghijklmnopqrstuvwx",
		want:      "controller.quorum.voters=1@a:9093,2@b:9093 | listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
	},
	"second pod of Bitnami's chart": {
		variables: "MY_POD_NAME=kafka-1 | KAFKA_CFG_PROCESS_ROLES=broker,controller | KAFKA_CFG_LISTENERS=PLAINTEXT://:1,CONTROLLER://:2",
		finding:   "controller.quorum.voters is not set",
	},
	"misspelled zookeeper.connect": {
		variables: "KAFKA_ZOOKEEPER_CONECT=zk:2181",
		finding:   "error: KAFKA_ZOOKEEPER_CONECT: zookeeper.conect looks like",
	},
	"empty zookeeper.connect": {
		variables: "KAFKA_ZOOKEEPER_CONNECT=",
		finding:   "a cluster of its own",
	},
	"wurstmeister volume": {
		variables: "KAFKA_ADVERTISED_HOST_NAME=a | KAFKA_ZOOKEEPER_CONNECT=zk | KAFKA_BROKER_ID=1 | HOSTNAME=h",
		files:     "/kafka/x=",
		want:      "log.dirs=/kafka/kafka-logs-h | offsets.topic.replication.factor=1",
		finding:   "default to one replica",
	},
	"Apache volume": {
		files: "/tmp/kafka-logs/lost+found/x= | /var/lib/kafka/data/client.properties=",
		want:  "log.dirs=/tmp/kafka-logs | keeper.dir=/tmp/kafka-logs/barnabas.keeper",
	},
	"Apache volume of the stock KRaft file": {
		files: "/tmp/kraft-combined-logs/x=",
		want:  "log.dirs=/tmp/kraft-combined-logs",
	},
	"data beside a volume stays in use": {
		files:   "/var/lib/kafka/data/meta.properties= | /tmp/kafka-logs/meta.properties=",
		want:    "log.dirs=/var/lib/kafka/data",
		finding: "stored in /var/lib/kafka/data, not in /tmp/kafka-logs",
	},
	"a controller's data beside a volume stays in use": {
		files:   "/var/lib/kafka/data/barnabas.keeper/x= | /tmp/kafka-logs/x=",
		want:    "log.dirs=/var/lib/kafka/data",
		finding: "not in /tmp/kafka-logs",
	},
	"a volume with data precedes an empty one": {
		files:   "/bitnami/x= | /tmp/kraft-combined-logs/meta.properties=",
		want:    "log.dirs=/tmp/kraft-combined-logs",
		finding: "not in /bitnami/kafka/data",
	},
	"explicit directory beside a volume": {
		variables: "KAFKA_LOG_DIRS=/d",
		files:     "/tmp/kafka-logs/meta.properties=",
		want:      "log.dirs=/d",
	},
	"command placeholder": {
		variables: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:1",
		finding:   "error: KAFKA_ADVERTISED_LISTENERS: depends on HOSTNAME_COMMAND",
	},
}

func assignments(text string) map[string]string {
	m := map[string]string{}
	for item := range strings.SplitSeq(text, " | ") {
		if name, value, ok := strings.Cut(item, "="); ok {
			m[name] = value
		}
	}
	return m
}

func TestTranslation(t *testing.T) {
	for name, c := range translations {
		t.Run(name, func(t *testing.T) {
			l, root := config.NewLoader(), t.TempDir()
			for path, content := range assignments(c.files) {
				if err := os.MkdirAll(filepath.Dir(root+path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(root+path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			result, err := Load(l, Options{Variables: strings.Split(c.variables, " | "), Root: root})
			if err != nil {
				t.Fatal(err)
			}
			for key, want := range assignments(c.want) {
				got, set := l.Get(key)
				if !set {
					got = "unset"
				}
				if strings.TrimPrefix(got, root) != want {
					t.Errorf("property %s = %q, want %q", key, got, want)
				}
			}
			r := l.Check(result.JVM)
			findings := fmt.Sprint(r.Warnings, " error: ", r.Errors)
			if !strings.Contains(findings, c.finding) || c.finding == "" && len(r.Warnings) > 0 || c.want != "" && len(r.Errors) > 0 {
				t.Errorf("findings = %s, want %q", findings, c.finding)
			}
		})
	}
}

func TestCreateTopics(t *testing.T) {
	want := []Topic{{"a", 3, 1, ""}, {"b", 1, 2, "compact,delete"}, {"c", -1, -1, ""}}
	for _, variables := range [][]string{
		{"KAFKA_CREATE_TOPICS=a:3:1, b:1:2:compact,delete,bad:x:1,c,"},
		{"KAFKA_CREATE_TOPICS=a:3:1\nb:1:2:compact,delete\nc\n", `KAFKA_CREATE_TOPICS_SEPARATOR=$'\n'`},
	} {
		if result, err := Load(config.NewLoader(), Options{Variables: variables, Root: t.TempDir()}); err != nil || !slices.Equal(result.Topics, want) {
			t.Errorf("%q: topics to create = %v, %v; want %v", variables, result.Topics, err, want)
		}
	}
}
