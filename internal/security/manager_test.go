package security

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/znode"
	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func loaded(t *testing.T, c *config.Broker) *Manager {
	t.Helper()
	m := NewManager(Options{})
	if err := m.Update(c); err != nil {
		t.Fatal(err)
	}
	return m
}

// authenticate runs a client against a session and returns the last response.
func authenticate(t *testing.T, s *Session, m sasl.Mechanism, now time.Time) (a Answer) {
	t.Helper()
	client, token, err := m.Authenticate(t.Context(), "")
	if err == nil {
		_, _, err = s.Handshake(1, m.Name(), now)
	}
	for err == nil {
		if a, err = s.Authenticate(token, now); !s.Exchanging() && err == nil {
			return a
		}
		_, token, err = client.Challenge(a.Token)
	}
	t.Fatal(err)
	return a
}

func accepts(t *testing.T, m *Manager, user, password string) bool {
	return authenticate(t, m.Listener("S").Session(), plain.Auth{User: user, Pass: password}.AsMechanism(), start).Reason == nil
}

func TestCheckNamesEveryProblemAndNoSecret(t *testing.T) {
	const (
		plainWith = "sasl.enabled.mechanisms=PLAIN|plain.sasl.jaas.config="
		users     = plainWith + `PlainLoginModule required user_a="hidden";`
		oauth     = `sasl.enabled.mechanisms=OAUTHBEARER|oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required clientSecret="hidden";|`
		between   = "|inter.broker.listener.name=S|sasl.mechanism.inter.broker.protocol="
	)
	for _, c := range []struct{ wants, properties string }{
		{"default is GSSAPI", ""},
		{"empty", "sasl.enabled.mechanisms="},
		{"listener.name.s.plain.sasl.jaas.config is not set|NTLM|OAuthBearerLoginModule", "sasl.enabled.mechanisms=PLAIN,NTLM,OAUTHBEARER"},
		{"names no user", plainWith + "PlainLoginModule required;"},
		{"semicolon", strings.TrimSuffix(users, ";")},
		{"needs an entry of " + plainModule, plainWith + `ScramLoginModule required user_a="hidden";`},
		{"com.example.Ldap is not supported", plainWith + `com.example.Ldap required user_a="hidden";`},
		{"listener.name.s.plain.sasl.jaas.config: ", users + "|listener.name.s.plain.sasl.jaas.config=hidden"},
		{"username and password", users + between + "PLAIN"},
		{"would accept unsigned", oauth + "listener.name.s.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:/keys"},
		{"jwks.endpoint.url: expected", oauth + "oauthbearer.sasl.server.callback.handler.class=" + config.OAuthValidatorClass},
		{"com.example.Login", oauth + "oauthbearer.sasl.login.callback.handler.class=com.example.Login" + between + "OAUTHBEARER"},
		{"mapping.rules|key store /none|trust store /none|TLSv9|GSSAPI", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_SSL|" +
			"ssl.principal.mapping.rules=x|ssl.keystore.location=/none|ssl.truststore.location=/none|ssl.key.password=hidden|ssl.enabled.protocols=TLSv9"},
	} {
		_, err := Check(broker(t, strings.Split(c.properties, "|")...))
		for want := range strings.SplitSeq(c.wants, "|") {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
				t.Errorf("%s: %v, want %q", c.properties, err, want)
			}
		}
	}
}

func TestForeignPluginsAreRejectedWithAnyPrefix(t *testing.T) {
	for _, key := range []string{
		"principal.builder.class", "listener.name.plaintext.principal.builder.class", "listener.name.s.ssl.engine.factory.class",
		"plain.sasl.server.callback.handler.class", "listener.name.s.scram-sha-256.sasl.server.callback.handler.class",
	} {
		if _, err := config.NewBroker(map[string]string{key: "com.example.X"}); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", key, err)
		}
	}
	stored, _ := broker(t, "sasl.enabled.mechanisms=SCRAM-SHA-256").WithStored(map[string]string{"listener.name.s.principal.builder.class": "com.example.X"}, nil)
	if m := NewManager(Options{}); m.Update(stored) == nil || m.Listener("S") != nil {
		t.Error("a listener was loaded without its dynamic principal builder")
	}
}

func TestJAASPrecedence(t *testing.T) {
	const general = `KafkaServer { ScramLoginModule required user_a="scram"; PlainLoginModule required user_a="general"; };`
	const own = `s.KafkaServer { PlainLoginModule required user_a="own"; };`
	path := filepath.Join(t.TempDir(), "jaas.conf")
	for _, c := range []struct{ file, property, want string }{
		{general, "", "general"}, {general + own, "", "own"}, {general + own, `PlainLoginModule required user_a="property";`, "property"},
	} {
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		m := loaded(t, broker(t, "sasl.enabled.mechanisms=PLAIN", "listener.name.s.plain.sasl.jaas.config="+c.property).
			WithJVM(config.ParseJVMOptions("-Djava.security.auth.login.config="+path)))
		for _, password := range []string{"scram", "general", "own", "property"} {
			if got := accepts(t, m, "a", password); got != (password == c.want) {
				t.Errorf("want only %s, but %s gives %v", c.want, password, got)
			}
		}
	}
}

func TestABadKeyStoreDoesNotKeepAnOldPassword(t *testing.T) {
	with := func(store, password string) *config.Broker {
		return broker(t, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_SSL", "ssl.keystore.location="+store,
			"sasl.enabled.mechanisms=PLAIN", "plain.sasl.jaas.config=PlainLoginModule required user_a="+password+";")
	}
	m := loaded(t, with(real.PEM(t).Server, "old"))
	if err := m.Update(with("/none", "new")); err == nil || len(m.CertificateExpiry()) != 1 {
		t.Errorf("%v; certificates: %v", err, m.CertificateExpiry())
	}
	if accepts(t, m, "a", "old") || !accepts(t, m, "a", "new") {
		t.Error("the password did not change")
	}
}

func TestRenewalsThatLockOthersOutAreRejected(t *testing.T) {
	pem, other := real.PEM(t), real.PEM(t)
	with := func(more ...string) *config.Broker {
		return broker(t, append([]string{"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SSL", "inter.broker.listener.name=S",
			"ssl.keystore.location=" + pem.Server, "ssl.truststore.location=" + pem.Authority}, more...)...)
	}
	m := loaded(t, with())
	for want, change := range map[string]string{
		"ssl.allow.dn.changes":            "ssl.keystore.location=" + pem.Client,
		"rejects the new certificate":     "ssl.keystore.location=" + other.Server,
		"rejects the current certificate": "ssl.truststore.location=" + other.Authority,
	} {
		for _, err := range []error{m.Update(with(change)), m.CheckChange(with(change))} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	}
	if err := m.CheckChange(with("ssl.keystore.location="+pem.Client, "ssl.allow.dn.changes=true")); err != nil {
		t.Error(err)
	}
}

func TestASessionEndsWithItsDelegationToken(t *testing.T) {
	m := loaded(t, broker(t, "sasl.enabled.mechanisms=SCRAM-SHA-256"))
	token := NewToken(znode.DelegationToken{ID: "id", Owner: "User:a", ExpiryTimestamp: at(5).UnixMilli(), MaxTimestamp: at(9).UnixMilli()}, "key")
	m.Tokens.Set("id", token)
	client := scram.Auth{User: "id", Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism()
	s := m.Listener("S").Session()
	if a := authenticate(t, s, client, at(0)); a.Lifetime != 5*time.Second || s.Principal() != "User:a" || !s.Delegated() {
		t.Errorf("%+v as %s", a, s.Principal())
	}
	if !errors.Is(s.Admit(3, at(6)), ErrExpired) || authenticate(t, s, client, at(6)).Reason == nil {
		t.Error("an expired token still works")
	}
}

func TestUnsignedTokensNeedTheirScope(t *testing.T) {
	m := loaded(t, broker(t, "sasl.enabled.mechanisms=OAUTHBEARER", `oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required unsecuredValidatorRequiredScope="b";`))
	for scope, want := range map[string]string{"|a|b": "", "|a": `{"status":"insufficient_scope", "scope":"[b]"}`} {
		client, err := Client{Properties: FromMap(map[string]string{"sasl.mechanism": oauthName,
			"sasl.jaas.config": `OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=a unsecuredLoginListClaim_scope="` + scope + `"`})}.SASL()
		if err != nil {
			t.Fatal(err)
		}
		s := m.Listener("S").Session()
		if a := authenticate(t, s, client, time.Now()); a.Message != want || s.Authenticated() != (want == "") {
			t.Errorf("scope %s: %+v", scope, a)
		}
	}
}

func FuzzOAuthMessage(f *testing.F) {
	f.Add("n,a=alice,\x01auth=Bearer a.b.c\x01k=v\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		if _, token := parseOAuthMessage(message); !strings.Contains(message, token) || strings.Contains(token, "\x01") {
			t.Errorf("token %q", token)
		}
	})
}
