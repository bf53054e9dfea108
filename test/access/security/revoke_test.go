//go:build interop

package security

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	goclient "barnabas/client"
	"barnabas/internal/cluster/revocation"
	"barnabas/internal/protocol/command"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// heldLogin is a client with one connection to each of three brokers.
type heldLogin struct {
	t *testing.T
	*kgo.Client
}

func holdLogin(t *testing.T, user fixture.User) heldLogin {
	t.Helper()
	h := heldLogin{t, user.Client(kgo.ConnIdleTimeout(10 * time.Minute))}
	real.Until(t, time.Minute, "the login works everywhere", func() bool { return h.served(1, 2, 3) == 3 })
	return h
}

// served counts the brokers that respond. It does not retry, so a closed connection shows.
func (h heldLogin) served(brokers ...int) (n int) {
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	for _, id := range brokers {
		if _, err := h.Broker(id).Request(ctx, kmsg.NewPtrDescribeClusterRequest()); err == nil {
			n++
		}
	}
	return n
}

func (h heldLogin) expect(what string, want int) {
	h.t.Helper()
	for range 2 { // the second time with a new login, where the connection was closed
		if got := h.served(1, 2, 3); got != want {
			h.t.Errorf("%s: %d brokers serve it, not %d", what, got, want)
		}
	}
}

// holdToken requests a delegation token, and logs in with it.
func (h heldLogin) holdToken(c *fixture.Secured, owner string) heldLogin {
	create := &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: &owner}
	token := must(create.RequestWith(c.Context(), h.Broker(1)))
	fixture.Check(h.t, kerr.ErrorForCode(token.ErrorCode))
	login := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
	return holdLogin(h.t, c.As(nil, kgo.Dialer(c.DialTLS), kgo.SASL(login.AsSha512Mechanism())))
}

func passwordOption(t *testing.T, password string) string {
	return " --password-file " + fixture.PropertiesFile(t, password)
}

func TestRevokedAccessEnds(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, fixture.With("delegation.token.secret.key=secret", real.PatientPeers))
	c.Run("users create other" + passwordOption(t, "other"))
	other := holdLogin(t, c.Login("other", "other"))
	othersToken := other.holdToken(c, "other")
	err := command.Call(c.Context(), other.Request, revocation.RevokeCommand, revocation.Request{User: "admin"}, &struct{}{})
	if err == nil || !strings.Contains(err.Error(), "needs Alter on the cluster") {
		t.Errorf("a user without rights revokes: %v", err)
	}

	revokeRealClients(t, c)
	revokeAndDelete(t, c)
	revokeByPruning(t, c)

	// A super user revokes itself, with a token that it has requested for someone else.
	admin := holdLogin(t, c.User)
	requested := admin.holdToken(c, "job")
	fixture.Contains(t, c.Run("users set-password admin --revoke --output json"), `"revoked":{"confirmed":[1,2,3]}`)
	admin.expect("a super user", 0)
	requested.expect("a token that it requested", 0)

	other.expect("another user", 3)
	othersToken.expect("another user's token", 3)
}

func revokeRealClients(t *testing.T, c *fixture.Secured) {
	dir := t.TempDir()
	c.Run("topics create orders --partitions 1")
	c.Run("users create app --produce orders --consume orders --out " + dir)
	javaFile := filepath.Join(dir, "java.properties")
	settings := must(goclient.ReadProperties(strings.NewReader(string(must(os.ReadFile(javaFile))))))
	producer := must(goclient.NewProducer(goclient.ProducerProperties(settings), goclient.Retries(100, 100*time.Millisecond)))
	fixture.Check(t, producer.Send(c.Context(), &goclient.Record{Topic: "orders", Value: "go"}))
	fixture.Check(t, producer.Close(c.Context()))

	waiting, revoked, err := os.Pipe()
	fixture.Check(t, err)
	defer waiting.Close()
	var programs []*real.Process
	for name, cmd := range map[string]*exec.Cmd{
		"java":       real.Java(t, "3.9.1", "testdata/UntilRevoked.java", javaFile, "orders"),
		"librdkafka": real.Python(t, "testdata/until_revoked.py", filepath.Join(dir, "librdkafka.properties"), "orders"),
	} {
		cmd.Stdin = waiting
		p := real.Start(t, name, cmd)
		p.UntilRunning(3*time.Minute, "reads its record", func() bool { return strings.Contains(p.Output(), "read "+name) })
		programs = append(programs, p)
	}
	c.Run("users set-password app --revoke")
	c.Produce("orders", "key=secret")
	fixture.Check(t, revoked.Close())
	for _, p := range programs {
		real.Until(t, time.Minute, "the client gives up", func() bool { return strings.Contains(p.Output(), "cannot write") })
		p.Kill()
		fixture.Contains(t, p.Output(), "read go", "cannot read")
		fixture.Lacks(t, p.Output(), "read secret")
	}
	fixture.Lacks(t, strings.Join(c.Read("orders", 0), " "), "stolen")
}

func revokeAndDelete(t *testing.T, c *fixture.Secured) {
	c.Run("users create alice" + passwordOption(t, "first"))
	fixture.Contains(t, c.Output("users grant alice --consume orders --group a,b"), `"a,b" is one name`)
	c.Await("users describe alice", "Topic orders: Describe, DescribeConfigs, Read Group a,b: Read")
	first := holdLogin(t, c.Login("alice", "first"))
	token := first.holdToken(c, "alice")
	fixture.Contains(t, c.Output("users set-password alice --no-revoke"+passwordOption(t, "second")), "Open connections")
	c.Await("users delete alice --dry-run", "would delete user alice and 4 ACLs")
	c.Await("users set-password alice --dry-run", "delete its delegation tokens (")
	c.Fails("users set-password alice --revoke --no-revoke", "does not go together")
	first.expect("after a planned change", 3)
	second := holdLogin(t, c.Login("alice", "second"))

	c.Run("users set-password alice" + passwordOption(t, "third"))
	first.expect("the first password", 0)
	second.expect("the second password", 0)
	token.expect("her token", 0)

	third := holdLogin(t, c.Login("alice", "third"))
	newToken := third.holdToken(c, "alice")
	c.Run("users set-password alice --no-revoke")
	c.Run("users delete app")
	third.expect("a planned change between revocations", 3)
	newToken.expect("a token from after the revocation", 3)

	fixture.Contains(t, c.Run("users delete alice"), "4 ACLs")
	c.Run("users create alice --consume orders")
	third.expect("a deleted user whose name is used again", 0)
	newToken.expect("a deleted user's token", 0)
}

func revokeByPruning(t *testing.T, c *fixture.Secured) {
	prune := func(keys string) string {
		return "apply --prune " + fixture.PropertiesFile(t, "users: [{name: bob, "+keys+"}]")
	}
	c.Run(prune("password: first"))
	first := holdLogin(t, c.Login("bob", "first"))
	token := first.holdToken(c, "bob")
	c.Run(prune("password: first, mechanisms: [SCRAM-SHA-512]") + " --reset-passwords")
	c.Run(prune("password: second") + " --no-revoke")
	c.Run(prune("mechanisms: []") + " --dry-run")
	first.expect("a declared user who keeps its access", 3)

	c.Run(prune("password: third"))
	first.expect("a replaced password", 0)
	token.expect("the token of a replaced password", 0)

	third := holdLogin(t, c.Login("bob", "third"))
	token = third.holdToken(c, "bob")
	c.Run(prune("mechanisms: []"))
	third.expect("a pruned password", 0)
	token.expect("the token of a pruned password", 0)
}

func TestThePasswordOfTheBrokersChangesWithoutARevocation(t *testing.T) {
	t.Parallel()
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	login := "127.0.0.1:" + real.FreePort(t)
	b := real.Barnabas(t, 1, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+login, "sasl.enabled.mechanisms=SCRAM-SHA-512")
	u := fixture.UserOf(t, b.Addr)
	u.Run("users create node" + passwordOption(t, "first"))
	b.Stop()
	b.Override("security.inter.broker.protocol=SASL_PLAINTEXT")
	b.Override("sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512")
	b.Override("scram-sha-512.sasl.jaas.config=" + module + ` required username="node" password="first";`)
	b.Restart(t)

	logIn := func(password string) error {
		mechanism := scram.Auth{User: "node", Pass: password}.AsSha512Mechanism()
		return fixture.UserOf(t, login).As(nil, kgo.SASL(mechanism)).Client().Ping(t.Context())
	}
	u.Fails("users set-password node --revoke"+passwordOption(t, "second"), "Nothing was changed", "Give the brokers another user")
	fixture.Check(t, logIn("first"))
	u.Succeeds("users set-password node"+passwordOption(t, "second"), "only the password changes", "Open connections")
	u.Eventually(func() error { return logIn("second") })
}

func TestAnUnreachableNodeRevokesWhenItReturns(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, fixture.With("delegation.token.secret.key=secret", "zookeeper.session.timeout.ms=6000"))
	c.Run("users create app" + passwordOption(t, "old"))
	old := holdLogin(t, c.Login("app", "old"))
	token := old.holdToken(c, "app")

	// The controller hangs while it is still in the metadata, and is the first bootstrap server.
	id := 0
	real.Until(t, time.Minute, "there is a controller", func() bool {
		id = int(must(kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), old)).ControllerID)
		return id > 0
	})
	hung := c.Node(id)
	hung.Freeze()
	output, status := c.At(hung.Addr + "," + c.Node(id%3+1).Addr).Try("users delete app")
	if status != 0 || !strings.Contains(output, fmt.Sprintf("broker %d is unreachable", id)) {
		t.Errorf("exit status %d:\n%s", status, output)
	}
	hung.Thaw()
	hung.UntilRunning(time.Minute, "closes both connections", func() bool {
		return strings.Contains(hung.Output(), "revoked earlier passwords")
	})
	old.expect("the password", 0)
	token.expect("the token", 0)
}

func TestARevocationNamesAStoppedBrokerButNoDecommissionedOne(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 3, fixture.With(real.PatientPeers))
	u := c.At(c.Node(1).Addr)
	u.Run("users create app")
	u.Await("decommission --broker 3 --execute", "It is safe to turn off")
	c.Node(2).Stop()
	c.Node(3).Stop()
	u.AwaitLiveBrokers(1)
	output, status := u.Try("users delete app")
	if status != 0 || !strings.Contains(output, "broker 2 is unreachable") || strings.Contains(output, "broker 3") {
		t.Errorf("exit status %d:\n%s", status, output)
	}
}

//tier:release starts Kafka for the text of a warning
func TestKafkaDeletesAUserWithAWarning(t *testing.T) {
	t.Parallel()
	c := fixture.SharedKafka(t, "3.9.1")
	c.Run("users create app")
	c.Fails("users set-password app --revoke", "Nothing was changed")
	c.Run("users delete app --dry-run")
	output, status := c.Try("users delete app")
	if status != 0 {
		t.Errorf("exit status %d", status)
	}
	fixture.Contains(t, output, "Deleted user app", "is Kafka, so the open connections of app remain")

	c.Run("users create app")
	pruned := c.Output("apply --prune " + fixture.PropertiesFile(t, "users: [{name: app, mechanisms: []}]"))
	fixture.Contains(t, pruned, "1 change made.", "is Kafka, so the open connections of app remain")
}
