//go:build interop

package compat

import (
	"encoding/base64"
	"errors"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The first release has neither ACLs nor delegation tokens.
func TestReleasedACLsUsersAndTokensStayInForce(t *testing.T) {
	eachSince(t, real.Release0_2, releasedACLsUsersAndTokensStayInForce)
}

func releasedACLsUsersAndTokensStayInForce(t *testing.T, r release) {
	sasl := "127.0.0.1:" + real.FreePort(t)
	b := real.BarnabasFrom(t, r.binary, 1, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "delegation.token.secret.key=key")
	for _, line := range []string{
		"topics {broker} --create --topic orders",
		"topics {broker} --create --topic team-a",
		"topics {broker} --create --topic team-secret",
		"topics {broker} --create --topic other",
		"configs {broker} --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-256=[password=secret]",
		"acls {broker} --add --allow-principal User:alice --operation Write --topic orders",
		"acls {broker} --add --allow-principal User:alice --operation Write --topic team- --resource-pattern-type prefixed",
		"acls {broker} --add --deny-principal User:alice --operation All --topic team-secret",
	} {
		run(t, r.binary, b, line)
	}
	password := scram.Auth{User: "alice", Pass: "secret"}
	login := func(auth scram.Auth) *kgo.Client {
		client := connect(t, sasl, kgo.SASL(auth.AsSha256Mechanism()), kgo.DisableIdempotentWrite())
		real.Until(t, time.Minute, "the login of "+auth.User, func() bool { return client.Ping(deadline(t)) == nil })
		return client
	}
	token, err := kadm.NewClient(login(password)).CreateDelegationToken(deadline(t), kadm.CreateDelegationToken{MaxLifetime: time.Hour})
	must(t, err)
	withToken := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}

	const list = "acls {broker} --list"
	acls := run(t, r.binary, b, list)
	for step, binary := range r.restarts(t) {
		b.Kill()
		b.RestartAs(t, binary)
		if got := run(t, binary, b, list); got != acls {
			t.Errorf("restart %d: ACLs:\n%s\nwant:\n%s", step+1, got, acls)
		}
		for _, auth := range []scram.Auth{password, withToken} {
			client := login(auth)
			for topic, want := range map[string]error{"orders": nil, "team-a": nil, "team-secret": kerr.TopicAuthorizationFailed, "other": kerr.TopicAuthorizationFailed} {
				if err := client.ProduceSync(deadline(t), &kgo.Record{Topic: topic}).FirstErr(); !errors.Is(err, want) {
					t.Errorf("restart %d: %s produces to %s: %v, want %v", step+1, auth.User, topic, err, want)
				}
			}
			client.Close()
		}
		// Each binary also rewrites the token for the next.
		owner := login(password)
		_, err := kadm.NewClient(owner).RenewDelegationToken(deadline(t), token.HMAC, 30*time.Minute)
		must(t, err)
		owner.Close()
	}
}
