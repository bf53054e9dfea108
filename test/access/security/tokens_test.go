//go:build interop

package security

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type createdToken = *kmsg.CreateDelegationTokenResponse

func tokenProperties(token createdToken) []string {
	return []string{"sasl.mechanism=SCRAM-SHA-256", fmt.Sprintf(`sasl.jaas.config=%s required username=%q password=%q tokenauth="true";`,
		scramModule, token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC))}
}

func withToken(token createdToken) kgo.Opt {
	return kgo.SASL(must(clientSettings(tokenProperties(token)...).SASL()))
}

func (c *securedCluster) untilToken(t *testing.T, token createdToken, valid bool) {
	t.Helper()
	for _, e := range []endpoints{c.apache, c.ours} {
		real.Until(t, time.Minute, fmt.Sprint("token valid: ", valid), func() bool { return (ping(t, e.sasl, c.stores.dial(1), withToken(token)) == nil) == valid })
	}
}

// createToken returns a token that bob may renew, once it works on both brokers.
func (c *securedCluster) createToken(t *testing.T, e endpoints, user string) createdToken {
	t.Helper()
	token := must(request[createdToken](t, newClient(t, e.sasl, c.stores.dial(1), asUser(user)), &kmsg.CreateDelegationTokenRequest{
		Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "bob"}},
	}))
	if token.ErrorCode != 0 {
		t.Fatalf("CreateDelegationToken error code = %d, want 0", token.ErrorCode)
	}
	c.untilToken(t, token, true)
	return token
}

func (c *securedCluster) delegationTokens(t *testing.T) {
	root := newClient(t, c.broker.Addr)
	grant(t, root, 1, "bob", kmsg.ACLResourceTypeUser, "User:job", kmsg.ACLOperationCreateTokens)
	grant(t, root, 1, "carol", kmsg.ACLResourceTypeUser, "User:job", kmsg.ACLOperationDescribeTokens)
	want, got := c.tokenScript(t, c.apache, c.ours), c.tokenScript(t, c.ours, c.apache)
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("Kafka: %s\nours:  %s", want[i], got[i])
		}
	}
}

// tokenScript returns how e responds to requests, most of them about a token that
// the other broker created.
func (c *securedCluster) tokenScript(t *testing.T, e, other endpoints) (trace []string) {
	token := c.createToken(t, other, "alice")
	clients := map[string]*kgo.Client{"token": newClient(t, e.sasl, c.stores.dial(1), withToken(token))}
	users := []string{"alice", "bob", "carol", "token"}
	for _, user := range users[:3] {
		clients[user] = newClient(t, e.sasl, c.stores.dial(1), asUser(user))
	}
	note := func(values ...any) { trace = append(trace, fmt.Sprintln(values...)) }
	hours := func(ms int64) time.Duration {
		return max(time.Until(time.UnixMilli(ms)), -time.Hour).Round(time.Hour)
	}
	const hour = 3600_000
	ids := []string{token.TokenID}
	for _, user := range users {
		r := must(request[createdToken](t, clients[user], &kmsg.CreateDelegationTokenRequest{
			OwnerPrincipalType: new("User"), OwnerPrincipalName: new("job"), MaxLifetimeMillis: 2 * hour}))
		note("create", user, r.ErrorCode, r.PrincipalName, r.TokenRequesterPrincipalName, len(r.TokenID), len(r.HMAC), hours(r.ExpiryTimestamp), hours(r.MaxTimestamp))
		ids = append(ids, r.TokenID)
	}
	for _, user := range users {
		for _, owners := range [][]kmsg.DescribeDelegationTokenRequestOwner{nil, {}, {{PrincipalType: "User", PrincipalName: "alice"}}} {
			r := must(request[*kmsg.DescribeDelegationTokenResponse](t, clients[user], &kmsg.DescribeDelegationTokenRequest{Owners: owners}))
			seen := map[int]any{}
			for _, d := range r.TokenDetails {
				if i := slices.Index(ids, d.TokenID); i >= 0 {
					seen[i] = []any{d.PrincipalName, d.TokenRequesterPrincipalName, d.Renewers, slices.Equal(d.HMAC, token.HMAC), hours(d.MaxTimestamp)}
				}
			}
			note("describe", user, owners, r.ErrorCode, seen)
		}
		for _, period := range []int64{-1, hour, 1000 * hour} {
			r := must(request[*kmsg.RenewDelegationTokenResponse](t, clients[user], &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: period}))
			note("renew", user, period, r.ErrorCode, hours(r.ExpiryTimestamp))
		}
	}
	for _, period := range []int64{hour, -1} {
		for _, user := range slices.Backward(users) {
			r := must(request[*kmsg.ExpireDelegationTokenResponse](t, clients[user], &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: period}))
			note("expire", user, period, r.ErrorCode, hours(r.ExpiryTimestamp))
		}
	}
	c.untilToken(t, token, false)
	return trace
}

func (c *securedCluster) tokenCommand(t *testing.T) {
	connect := []string{"--bootstrap-server", c.ours.ssl, "--command-config", writeLines(t, append(c.stores.clientProperties(), "security.protocol=SSL")...)}
	args := func(text string) []string {
		return slices.Concat([]string{"delegation-tokens"}, connect, strings.Fields(text))
	}
	words := strings.Fields(barnabas(t, args("--create --max-life-time-period -1 --renewer-principal User:a --renewer-principal User:b")...))
	row := words[slices.Index(words, "MAXDATE")+1:]
	token := &kmsg.CreateDelegationTokenResponse{TokenID: row[0], HMAC: must(base64.StdEncoding.DecodeString(row[1]))}
	c.untilToken(t, token, true)
	describe := args("--describe --owner-principal User:cert")
	want := real.Run(t, 3*time.Minute, real.Java(t, "3.9.1", "org.apache.kafka.tools.DelegationTokenCommand", describe[1:]...))
	if got := barnabas(t, describe...); got != want {
		t.Errorf("Kafka: %q\nours:  %q", want, got)
	}
	renew := args("--renew --renew-time-period 9999999999 --hmac " + row[1])
	if got := barnabas(t, renew...); !strings.Contains(got, "New expiry date : "+row[len(row)-1]) {
		t.Errorf("not renewed up to the maximum date: %s", got)
	}
	barnabas(t, args("--expire --expiry-time-period -1 --hmac "+row[1])...)
	c.untilToken(t, token, false)
	if _, said, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), renew...)); err == nil || !strings.Contains(said, "not found") {
		t.Errorf("renewing a deleted token: %v: %s", err, said)
	}
}

func TestTokensSurviveARestartAndArePurged(t *testing.T) {
	broker := saslOnly(t, tokenKey, "delegation.token.expiry.check.interval.ms=50")
	alice, zk := connect(t, broker.Addr, "PLAIN", "alice", "of alice"), keeper(t, broker.Keeper)
	lasting := must(request[createdToken](t, alice, &kmsg.CreateDelegationTokenRequest{}))
	if short := must(request[createdToken](t, alice, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: 1})); short.ErrorCode != 0 {
		t.Fatalf("error code of creating a short-lived token = %d, want 0", short.ErrorCode)
	}
	real.Until(t, time.Minute, "the expired token is deleted", func() bool {
		ids, _, _ := zk.Children(t.Context(), znode.DelegationTokens)
		return slices.Equal(ids, []string{lasting.TokenID})
	})
	if _, _, err := zk.Create(t.Context(), znode.DelegationTokenPath("corrupt"), []byte("{"), zookeeper.Persistent); err != nil {
		t.Fatal(err)
	}
	broker.Kill()
	broker.Restart(t)
	if err := ping(t, broker.Addr, withToken(lasting)); err != nil {
		t.Error(err)
	}
	real.Until(t, time.Minute, "the corrupt token is logged", func() bool { return strings.Contains(broker.Output(), "unreadable delegation token") })
}
