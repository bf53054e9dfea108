//go:build interop

package zkcompat

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper/keepertest"
	"barnabas/test/support/real"
)

func TestEmbeddedServerAuthenticatesClients(t *testing.T) {
	pem, secure := real.PEM(t), "127.0.0.1:"+real.FreePort(t)
	t.Setenv("KAFKA_OPTS", jaas(t, serverSection)+" -Djute.maxbuffer=8000000")
	b := real.Barnabas(t, 1, "zookeeper.set.acl=true",
		"keeper.ssl.listen="+secure, "keeper.ssl.keystore.location="+pem.Server, "keeper.ssl.truststore.location="+pem.Authority)
	administer(t, b.Addr)
	writeLargeConfig(t, connect(t, b.Keeper, jaas(t, clientSection)+" -Djute.maxbuffer=8000000"))
	b.Kill()
	b.Restart(t)
	wantLargeConfig(t, b.Addr)

	const credentials = "/config/users/alice"
	if out := zkCli(t, b.Keeper, jaas(t, clientSection), "get "+credentials); !strings.Contains(out, "stored_key") {
		t.Errorf("credentials read with the password = %q, want a stored_key", out)
	}
	wantStartupError(t, jaas(t, wrongSection), "rejected the credentials", "zookeeper.connect="+b.Keeper)
	b.UntilRunning(patience, "logs the failure", func() bool { return strings.Contains(b.Output(), "invalid username or password") })
	anonymous := connect(t, b.Keeper, "")
	if _, _, err := anonymous.Get(t.Context(), credentials); !errors.Is(err, jute.ErrNoAuth) {
		t.Errorf("without a password: %v", err)
	}
	wantOwner(t, anonymous, "/brokers/topics/t", "sasl:kafka")

	real.Barnabas(t, 2, "zookeeper.connect="+secure+"/x509", "zookeeper.set.acl=true", "zookeeper.ssl.client.enable=true",
		"zookeeper.ssl.keystore.location="+pem.Client, "zookeeper.ssl.truststore.location="+pem.Authority)
	wantOwner(t, anonymous, "/x509/brokers/ids/2", "x509:CN=client")
}

func TestAuthorizerClosesTheEmbeddedPort(t *testing.T) {
	addr := "127.0.0.1:" + real.FreePort(t)
	properties := []string{authorizer, "super.users=User:ANONYMOUS", "listeners=PLAINTEXT://" + addr}
	wantStartupError(t, "", "keeper.ssl.listen would let unauthenticated clients",
		append(properties, "keeper.ssl.listen=127.0.0.1:0", "keeper.ssl.keystore.location="+real.PEM(t).Server)...)
	p := real.Start(t, "barnabas", startCommand(t, properties...))
	p.UntilRunning(patience, "ready", func() bool { return real.Ready(addr) })
	if sockets := real.Run(t, patience, exec.Command("ss", "-ltnp")); strings.Count(sockets, fmt.Sprintf("pid=%d,", p.PID())) != 1 {
		t.Errorf("process %d should listen on %s only:\n%s", p.PID(), addr, sockets)
	}
}

// responses sends requests with edge cases of authentication and watches, and
// describes what comes back.
func responses(t *testing.T, addr string) (trace []string) {
	type request struct {
		op   jute.Op
		body jute.Record
	}
	dial := func() net.Conn {
		nc, err := net.Dial("tcp", addr)
		must(t, err)
		t.Cleanup(func() { nc.Close() })
		return nc
	}
	for _, script := range [][]request{
		{{jute.OpSASL, &jute.SASLToken{Token: []byte{}}}, {jute.OpExists, &jute.PathWatchRequest{Path: "/"}}},
		{{jute.OpSASL, &jute.SASLToken{Token: []byte{}}}, {jute.OpSASL, &jute.SASLToken{Token: []byte(`username="kafka"`)}}},
		{{jute.OpAuth, &jute.AuthPacket{Scheme: "digest"}}},
		{{jute.OpAuth, &jute.AuthPacket{Scheme: "sasl", Auth: []byte("kafka")}}},
		{{jute.OpAuth, &jute.AuthPacket{Scheme: "x509", Auth: []byte("CN=client")}}},
		{
			{jute.OpMultiRead, &jute.MultiRequest{Ops: []jute.MultiOp{{Op: jute.OpGetData, Request: &jute.PathWatchRequest{Path: "/", Watch: true}}}}},
			{jute.OpSetData, &jute.SetDataRequest{Path: "/", Version: -1}},
		},
	} {
		var c *keepertest.Client
		real.Until(t, patience, "a session", func() bool {
			var err error
			c, err = keepertest.Connect(dial(), jute.ConnectRequest{Timeout: 30000})
			return err == nil
		})
		for _, r := range script {
			f, events, err := c.Call(r.op, r.body)
			must(t, err)
			token, _ := f.Body.(*jute.SASLToken)
			if trace = append(trace, fmt.Sprintf("%v: %v, %d events, token %v", r.op, f.Err, len(events), token != nil && token.Token != nil)); f.Err != jute.OK {
				break
			}
		}
	}
	return trace
}

//tier:release starts JVMs
func TestEdgeCasesEqualApacheZooKeepers(t *testing.T) {
	for name, jvm := range map[string]string{"without SASL": "", "SASL required": jaas(t, serverSection) + " -Dzookeeper.sessionRequireClientSASLAuth=true"} {
		t.Run(name, func(t *testing.T) {
			apache := real.StartZooKeeper(t, append(strings.Fields(jvm), saslProvider)...)
			t.Setenv("KAFKA_OPTS", jvm)
			ours := real.StartKeeper(t)
			if got, want := responses(t, ours.Addr), responses(t, apache.Addr); !slices.Equal(got, want) {
				t.Errorf("got:\n%s\nApache ZooKeeper:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
			must(t, connect(t, ours.Addr, jaas(t, clientSection)).Barrier(t.Context()))
			if jvm == "" {
				wantStartupError(t, jaas(t, clientSection), "the server has no SASL configuration", "zookeeper.connect="+apache.Addr, "zookeeper.set.acl=true")
			}
		})
	}
}

func TestStandaloneServerReadsItsSecurityConfig(t *testing.T) {
	addr := "127.0.0.1:" + real.FreePort(t)
	t.Setenv("KAFKA_OPTS", jaas(t, serverSection))
	p := real.Start(t, "zookeeper", exec.Command(real.Binary(t), "zookeeper", "--listen", addr, "--dir", t.TempDir(), "--words", "*",
		"--security-config", file(t, "enforce.auth.enabled=true", "enforce.auth.schemes=sasl,x509")))
	p.UntilRunning(patience, "ruok", func() bool { return real.FourLetterWord(addr, "ruok") == "imok" })
	if err := connect(t, addr, "").Barrier(t.Context()); !errors.Is(err, jute.ErrSessionClosedRequireSASLAuth) {
		t.Errorf("without a password: %v", err)
	}
	_, _, err := connect(t, addr, jaas(t, clientSection)).Create(t.Context(), "/"+strings.Repeat("x", 900_000), nil, jute.Ephemeral)
	must(t, err)

	// Words need no authentication. The newline of echo must not reset the connection.
	for word, want := range map[string]string{"ruok": "imok", "dump": "Connections dump", "mntr": "zk_open_file_descriptor_count"} {
		nc, err := net.Dial("tcp", addr)
		must(t, err)
		must(t, nc.SetDeadline(time.Now().Add(patience)))
		_, err = fmt.Fprintln(nc, word)
		must(t, err)
		if out, err := io.ReadAll(nc); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("response to %s = %.200q, %v; want it to contain %q", word, out, err, want)
		}
		nc.Close()
	}
}
