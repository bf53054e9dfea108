//go:build interop

package zkcompat

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	encoding "encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/client"
	"barnabas/internal/java/keystore"
	"barnabas/test/support/real"

	"software.sslmate.com/src/go-pkcs12"
)

const storePassword = "store-secret"

// protectedStores returns the server's stores as PKCS12 with a password.
func protectedStores(t *testing.T, pem real.PEMStores) (keys, trusted string) {
	write := func(data []byte, err error) string {
		must(t, err)
		path := filepath.Join(t.TempDir(), "store.p12")
		must(t, os.WriteFile(path, data, 0o600))
		return path
	}
	server, err := tls.LoadX509KeyPair(pem.Server, pem.Server)
	must(t, err)
	text, err := os.ReadFile(pem.Authority)
	must(t, err)
	block, _ := encoding.Decode(text)
	authorities, err := x509.ParseCertificates(block.Bytes)
	must(t, err)
	return write(pkcs12.Modern.Encode(server.PrivateKey, server.Leaf, nil, storePassword)),
		write(pkcs12.Modern.EncodeTrustStore(authorities, storePassword))
}

// respondsOverTLS reports whether a client with this key store gets a response.
func respondsOverTLS(t *testing.T, addr, keys, trusted string) bool {
	config, err := keystore.Files(keys, trusted).Client()
	must(t, err)
	conn, err := tls.Dial("tcp", addr, config)
	if err != nil {
		return false
	}
	defer conn.Close()
	_, _ = conn.Write([]byte("srvr")) // a rejection shows in the read
	n, _ := conn.Read(make([]byte, 1))
	return n > 0
}

func wantMutualTLS(t *testing.T, server *real.Process, addr string, pem real.PEMStores) {
	t.Helper()
	server.UntilRunning(patience, "responds over TLS", func() bool { return respondsOverTLS(t, addr, pem.Client, pem.Authority) })
	if respondsOverTLS(t, addr, "", pem.Authority) || respondsOverTLS(t, addr, pem.Alone, pem.Authority) {
		t.Error("served a client without a trusted certificate")
	}
	if strings.Contains(server.Output(), storePassword) {
		t.Errorf("the log shows the store password:\n%s", server.Output())
	}
}

func TestEmbeddedServerOpensProtectedStores(t *testing.T) {
	pem, addr := real.PEM(t), "127.0.0.1:"+real.FreePort(t)
	keys, trusted := protectedStores(t, pem)
	properties := []string{"keeper.listen=", "keeper.ssl.listen=" + addr, "keeper.ssl.keystore.location=" + keys, "keeper.ssl.truststore.location=" + trusted,
		"keeper.ssl.keystore.password=" + storePassword, "keeper.ssl.truststore.password=" + storePassword}
	for _, store := range []string{"keystore", "truststore"} {
		wantStartupError(t, "", "password is wrong", append(slices.Clone(properties), "keeper.ssl."+store+".password=not-the-password")...)
	}
	wantMutualTLS(t, real.Barnabas(t, 1, properties...).Process, addr, pem)
}

func serverStores(t *testing.T, pem real.PEMStores) []string {
	keys, trusted := protectedStores(t, pem)
	return []string{"ssl.keyStore.location=" + keys, "ssl.keyStore.password=" + storePassword,
		"ssl.trustStore.location=" + trusted, "ssl.trustStore.password=" + storePassword}
}

func TestTrustStoreOfTheSecurityConfigIsEnforced(t *testing.T) {
	pem, addr := real.PEM(t), "127.0.0.1:"+real.FreePort(t)
	wantMutualTLS(t, real.Start(t, "zookeeper", exec.Command(real.Binary(t), "zookeeper", "--listen=", "--ssl-listen", addr, "--dir", t.TempDir(),
		"--ssl-keystore-location", pem.Server, "--security-config", file(t, serverStores(t, pem)...))), addr, pem)
}

// Both servers get the same zookeeper.properties, which requires SASL on both
// ports and a certificate on the secure one.
func TestCommandsOnASecuredZooKeeper(t *testing.T) {
	pem := real.PEM(t)
	for _, kind := range []string{"zookeeper-server-start", "apache"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel() // most of the time is spent waiting for rejected clients to give up
			port, securePort := real.FreePort(t), real.FreePort(t)
			settings := append(serverStores(t, pem), saslProvider, "sessionRequireClientSASLAuth=true", "dataDir="+t.TempDir(),
				"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "admin.enableServer=false",
				"clientPortAddress=127.0.0.1", "clientPort="+port, "secureClientPortAddress=127.0.0.1", "secureClientPort="+securePort)
			cmd := withOptions(t, jaas(t, serverSection), kind, file(t, settings...))
			if kind == "apache" {
				cmd = real.Java(t, "3.9.1", "org.apache.zookeeper.server.quorum.QuorumPeerMain", jaas(t, serverSection), "--", file(t, settings...))
			}
			wantMutualTLS(t, real.Start(t, kind, cmd), "127.0.0.1:"+securePort, pem)
			commandsAuthenticate(t, "127.0.0.1:"+port, "127.0.0.1:"+securePort, pem)
		})
	}
}

// withOptions returns a command with its own KAFKA_OPTS.
func withOptions(t *testing.T, jvm string, args ...string) *exec.Cmd {
	cmd := exec.Command(real.Binary(t), args...)
	cmd.Env = append(os.Environ(), "KAFKA_OPTS="+jvm)
	return cmd
}

func commandsAuthenticate(t *testing.T, addr, secureAddr string, pem real.PEMStores) {
	login, brokerAddr := jaas(t, clientSection), "127.0.0.1:"+real.FreePort(t)
	stores := []string{"zookeeper.ssl.client.enable=true", "zookeeper.ssl.keystore.location=" + pem.Client, "zookeeper.ssl.truststore.location=" + pem.Authority}
	properties := file(t, append([]string{"broker.id=1", "listeners=PLAINTEXT://" + brokerAddr, "log.dirs=" + t.TempDir(), "zookeeper.connect=" + secureAddr,
		"zookeeper.set.acl=true", authorizer, "super.users=User:ANONYMOUS"}, stores...)...)
	start := withOptions(t, "", "start", "--from-env", properties) // logs in as Bitnami's image does
	start.Env = append(start.Env, "KAFKA_ZOOKEEPER_PROTOCOL=SASL", "KAFKA_ZOOKEEPER_USER=kafka", "KAFKA_ZOOKEEPER_PASSWORD_FILE="+file(t, password))
	real.Start(t, "barnabas", start).UntilRunning(patience, "responds", func() bool { return real.Ready(brokerAddr) })

	run := func(want, line string) {
		t.Helper()
		for _, jvm := range []string{"", jaas(t, wrongSection)} {
			stdout, stderr, err := real.Try(t, patience, withOptions(t, jvm, strings.Fields(line)...))
			if said := stdout + stderr; err == nil || !strings.Contains(said, "SASL") || strings.Contains(said, "not-the-password") {
				t.Errorf("%s with KAFKA_OPTS=%s: %v\n%s", line, jvm, err, said)
			}
		}
		if out := real.Run(t, patience, withOptions(t, login, strings.Fields(line)...)); !strings.Contains(out, want) {
			t.Errorf("the output of %q lacks %q:\n%s", line, want, out)
		}
	}
	run(`"controller_id": 1`, "check-config --cluster --output json "+properties)
	run("User:alice", "acls --add --allow-principal User:alice --topic t --authorizer-properties zookeeper.connect="+addr)
	run("User:alice", "acls --list --zk-tls-config-file "+file(t, stores...)+" --authorizer-properties zookeeper.connect="+secureAddr)
	wantOwner(t, connect(t, addr, login), "/kafka-acl/Topic/t", "sasl:kafka")
	real.Until(t, patience, "the broker has the ACL", func() bool {
		return strings.Contains(barnabas(t, "acls --list --bootstrap-server %s", brokerAddr), "User:alice")
	})

	barnabas(t, "topics --bootstrap-server %s --create --topic t", brokerAddr)
	produce := withOptions(t, "", "console-producer", "--bootstrap-server", brokerAddr, "--topic", "t")
	produce.Stdin = strings.NewReader("hello\n")
	real.Run(t, patience, produce)
	run("hello", "console-consumer --topic t --max-messages 1 --consumer-property auto.offset.reset=smallest --consumer-property rebalance.backoff.ms=20 "+
		"--zookeeper "+secureAddr+" --consumer.config "+file(t, stores...))

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	consumer, err := client.NewConsumer(ctx, client.ZooKeeper(addr), client.ZooKeeperPassword("kafka", password), client.Group("g"), client.OffsetReset(client.Smallest))
	must(t, err)
	defer consumer.Close()
	streams, err := consumer.Streams(ctx, map[string]int{"t": 1})
	must(t, err)
	if m, err := streams["t"][0].Next(ctx); err != nil || string(m.Value) != "hello" {
		t.Errorf(`consumed message = %v, %v; want "hello"`, m, err)
	}
}
