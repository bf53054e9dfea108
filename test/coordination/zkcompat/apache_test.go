//go:build interop

package zkcompat

import (
	"errors"
	"strings"
	"testing"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSecureACLsEqualKafkas(t *testing.T) {
	login := jaas(t, serverSection, clientSection)
	zk := real.StartZooKeeper(t, saslProvider, login)
	wantStartupError(t, jaas(t, wrongSection), "SASL authentication to ZooKeeper failed", "zookeeper.connect="+zk.Addr)
	wantStartupError(t, "", "zookeeper.set.acl=true: authentication to ZooKeeper is not configured", "zookeeper.connect="+zk.Addr, "zookeeper.set.acl=true")

	t.Setenv("JAVA_TOOL_OPTIONS", login) // for both kinds of broker
	properties := []string{"zookeeper.set.acl=true", authorizer, "super.users=User:ANONYMOUS", "delegation.token.secret.key=k", "zookeeper.session.timeout.ms=40000"}
	kafka := real.Kafka(t, "3.9.1", 1, zk.Addr+"/kafka", append([]string{"inter.broker.protocol.version=2.8"}, properties...)...)
	ours := real.Barnabas(t, 1, append(properties, "zookeeper.connect="+zk.Addr+"/ours")...)
	for _, addr := range []string{kafka.Addr, ours.Addr} {
		administer(t, addr)
		for _, pattern := range []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed} {
			raw.Do[*kmsg.CreateACLsResponse](raw.Dial(t, addr), &kmsg.CreateACLsRequest{Version: 1, Creations: []kmsg.CreateACLsRequestCreation{{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: pattern,
				Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
			}}})
		}
	}
	want, got := aclTree(t, connect(t, zk.Addr+"/kafka", login)), aclTree(t, connect(t, zk.Addr+"/ours", login))
	kafka.Kill()
	t.Log(len(want), "znodes")
	for node := range want {
		if got[node] != want[node] {
			t.Errorf("%s has ACL %q, Kafka's has %q", node, got[node], want[node])
		}
	}

	barnabas(t, "configs --zookeeper %s/ours --alter --add-config SCRAM-SHA-256=[password=p] --entity-type users --entity-name carol", zk.Addr)
	if _, _, err := connect(t, zk.Addr, "").Get(t.Context(), "/ours/config/users/carol"); !errors.Is(err, jute.ErrNoAuth) {
		t.Errorf("an anonymous read of credentials: %v", err)
	}
	if out := barnabas(t, "zookeeper-shell %s get /ours/config/users/carol", zk.Addr); !strings.Contains(out, "stored_key") {
		t.Errorf("carol's znode in the shell = %q, want her stored_key", out)
	}

	zk.Kill() // the next connection authenticates again
	zk.Restart(t)
	barnabas(t, "configs --bootstrap-server %s --alter --add-config retention.ms=79 --topic t", ours.Addr)
}

func TestKerberosAndCertificateIdentities(t *testing.T) {
	kdc, pem, securePort := real.StartKDC(t), real.PEM(t), real.FreePort(t)
	krb5 := "-Djava.security.krb5.conf=" + kdc.Config
	zk := real.StartZooKeeper(t, saslProvider, krb5, jaas(t, "Server {", kdc.Login(t, "zookeeper/localhost"), "};"),
		"kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true",
		"secureClientPort="+securePort, "secureClientPortAddress=127.0.0.1", "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
		"ssl.keyStore.location="+pem.Server, "ssl.keyStore.type=PEM", "ssl.trustStore.location="+pem.Authority, "ssl.trustStore.type=PEM")
	anonymous := connect(t, zk.Addr, "")

	real.Barnabas(t, 1, "zookeeper.connect=localhost:"+securePort+"/x509", "zookeeper.set.acl=true", "zookeeper.ssl.client.enable=true",
		"zookeeper.ssl.keystore.location="+pem.Client, "zookeeper.ssl.truststore.location="+pem.Authority)
	wantOwner(t, anonymous, "/x509/brokers/ids/1", "x509:CN=client")

	login := krb5 + " " + jaas(t, "Client {", kdc.Login(t, "kafka/localhost"), "};")
	wantStartupError(t, login+" -Dzookeeper.sasl.client.username=zk", "zk/localhost", "zookeeper.connect="+zk.Addr)
	t.Setenv("KAFKA_OPTS", login)
	b := real.Barnabas(t, 1, "zookeeper.connect="+zk.Addr+"/krb", "zookeeper.set.acl=true")
	b.Kill()
	b.Restart(t)
	barnabas(t, "topics --zookeeper %s/krb --create --topic t --partitions 1 --replication-factor 1", zk.Addr)
	wantOwner(t, anonymous, "/krb/brokers/ids/1", "sasl:kafka")
	wantOwner(t, anonymous, "/krb/brokers/topics/t", "sasl:kafka")
}

//tier:release starts JVMs
func TestClusterOnZooKeeper34(t *testing.T) {
	t.Setenv("JAVA_TOOL_OPTIONS", jaas(t, serverSection, clientSection)+" -Djute.maxbuffer=0x800000")
	server := real.StartZooKeeper34(t, saslProvider)
	properties := []string{"zookeeper.connect=" + server.Addr + "/kafka", "zookeeper.set.acl=true", "default.replication.factor=2", authorizer, "super.users=User:ANONYMOUS"}
	first, second := real.Barnabas(t, 1, properties...), real.Barnabas(t, 2, properties...)
	administer(t, second.Addr)
	first.Stop()
	zk := connect(t, server.Addr+"/kafka", jaas(t, clientSection)+" -Djute.maxbuffer=0x800000")
	real.Until(t, patience, "the controller fails over", func() bool {
		data, _, _ := zk.Get(t.Context(), znode.ControllerPath)
		return strings.Contains(string(data), `"brokerid":2`)
	})
	writeLargeConfig(t, zk)
	first.Restart(t)
	wantLargeConfig(t, first.Addr)
	barnabas(t, "topics --bootstrap-server %s --delete --topic t", first.Addr)
	real.Until(t, patience, "the topic is deleted", func() bool {
		_, exists, err := zk.Exists(t.Context(), znode.TopicPath("t"))
		return !exists && err == nil
	})
}

// writeLargeConfig gives topic t a znode above the default limits.
func writeLargeConfig(t *testing.T, zk *zookeeper.Client) {
	t.Helper()
	data := znode.EncodeConfig(map[string]string{"padding": strings.Repeat("x", 5<<20), "retention.ms": "4711"})
	_, err := zk.Set(t.Context(), znode.TopicConfig("t").Path(), data, zookeeper.AnyVersion)
	must(t, err)
}

func wantLargeConfig(t *testing.T, broker string) {
	t.Helper()
	barnabas(t, "configs --bootstrap-server %s --alter --add-config segment.ms=99 --topic t", broker)
	if out := barnabas(t, "configs --bootstrap-server %s --describe --topic t", broker); !strings.Contains(out, "retention.ms=4711") {
		t.Errorf("described config = %.2000s, want retention.ms=4711 kept", out)
	}
}
