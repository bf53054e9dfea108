//go:build interop

package security

import (
	"crypto/tls"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/protocol/peer"
	"barnabas/test/support/real"
)

//tier:release runs a cluster to check a report
func TestCheckConfigFindsWhatWouldIsolateABroker(t *testing.T) {
	pem, zk := real.PEM(t), real.StartKeeper(t).Addr
	common := []string{"zookeeper.connect=" + zk, "security.inter.broker.protocol=SSL", "ssl.client.auth=required",
		"ssl.keystore.location=" + pem.Server, "ssl.truststore.location=" + pem.Authority,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:CN=server"}
	var file string
	for _, id := range []string{"1", "2"} {
		file = writeLines(t, append(common, "broker.id="+id, "log.dirs="+t.TempDir(), "listeners=SSL://127.0.0.1:"+real.FreePort(t))...)
		startUntilReady(t, file)
	}
	check := func(override, want string) {
		t.Helper()
		out, said, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), "check-config", file, "--cluster", "--override", override))
		if !strings.Contains(out, want) || (err == nil) != (want == "can be replaced now") {
			t.Errorf("check-config with %s: error = %v, want %q in:\n%s%s", override, err, want, out, said)
		}
	}
	check("num.partitions=1", "can be replaced now")
	check("advertised.listeners=SSL://127.0.0.2:9093", "reject the advertised host 127.0.0.2")
	check("super.users=User:CN=server,User:b", "User:CN=server is not a super user")
	barnabas(t, "acls", "--authorizer-properties", "zookeeper.connect="+zk, "--add", "--cluster", "--operation", "ClusterAction",
		"--allow-principal", "User:CN=server", "--allow-host", "127.0.0.1")
	check("super.users=", "can be replaced now")
}

func startUntilReady(t *testing.T, file string) *real.Process {
	p := real.Start(t, "barnabas", exec.Command(real.Binary(t), "start", file))
	p.UntilRunning(time.Minute, "starts", func() bool { return strings.Contains(p.Output(), "is ready") })
	return p
}

func TestFailedLoginsAreLoggedAndCounted(t *testing.T) {
	pem, keeperDir := real.PEM(t), t.TempDir()
	addr, metrics, zk := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	file := writeLines(t, "listeners=SASL_SSL://"+addr, "security.inter.broker.protocol=SASL_SSL", "ssl.keystore.location="+pem.Server,
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
		"scram-sha-512.sasl.jaas.config=ScramLoginModule required username=a password=b;",
		"log.dirs="+t.TempDir(), "keeper.dir="+keeperDir, "keeper.listen=", "http.listen="+metrics)
	broker := startUntilReady(t, file)
	logs := func(text string) {
		t.Helper()
		broker.UntilRunning(time.Minute, text, func() bool { return strings.Contains(broker.Output(), text) })
	}
	logs("no SCRAM user exists")
	broker.Stop()
	keeper := real.Start(t, "zookeeper", exec.Command(real.Binary(t), "zookeeper", "--listen", zk, "--dir", keeperDir)) // as the guide says
	keeper.UntilRunning(time.Minute, "ruok", func() bool { return real.FourLetterWord(zk, "ruok") == "imok" })
	addSCRAMUser(t, zk, "admin")
	keeper.Stop()
	broker = startUntilReady(t, file)

	if _, err := tls.Dial("tcp", addr, &tls.Config{}); err == nil || !strings.Contains(err.Error(), "failed to verify certificate") {
		t.Fatalf(`handshake without the test's CA: error = %v, want "failed to verify certificate"`, err)
	}
	logs("TLS handshake")
	for password, valid := range map[string]bool{secretMark + "admin": true, "wrong": false} {
		transport := peer.TLS{Dialer: peer.Plaintext{}, Config: must(keystore.Files("", pem.Authority).Client())}
		conn, err := peer.SASL{Dialer: transport, Mechanism: mechanism("SCRAM-SHA-512", "admin", password)}.Dial(t.Context(), addr)
		if (err == nil) != valid {
			t.Fatalf("login with the password %q: error = %v, want accepted: %t", password, err, valid)
		} else if valid {
			conn.Close()
		}
	}
	logs("wrong password")
	response := must(http.Get("http://" + metrics + "/metrics"))
	defer response.Body.Close()
	page := must(io.ReadAll(response.Body))
	for _, want := range []string{`failed.authentication.total\S* 2\b`, `successful.authentication.total\S* 1\b`} {
		if !regexp.MustCompile(want).Match(page) {
			t.Errorf("authentication metrics = %s, want a match of %s", regexp.MustCompile(`.*authentication.*\n`).FindAll(page, -1), want)
		}
	}
}
