package security

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/real"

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
func authenticate(t *testing.T, s *Session, m sasl.Mechanism, now time.Time) (a Response) {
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
	t.Fatalf("the SASL exchange failed: %v", err)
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
		{"has no handler", oauth + "listener.name.s.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:/keys"},
		{"jwks.endpoint.url: expected", oauth + "oauthbearer.sasl.server.callback.handler.class=" + config.OAuthValidatorClass},
		{"com.example.Login", oauth + "oauthbearer.sasl.login.callback.handler.class=com.example.Login" + between + "OAUTHBEARER"},
		{"mapping.rules|key store /none|trust store /none|TLSv9|GSSAPI", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_SSL|" +
			"ssl.principal.mapping.rules=x|ssl.keystore.location=/none|ssl.truststore.location=/none|ssl.key.password=hidden|ssl.enabled.protocols=TLSv9"},
	} {
		_, err := Check(broker(t, strings.Split(c.properties, "|")...))
		for want := range strings.SplitSeq(c.wants, "|") {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
				t.Errorf("checking %s: error = %v, want %q without the secret", c.properties, err, want)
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
			t.Errorf("foreign class in %s: error = %v, want one that names the property", key, err)
		}
	}
	stored, _ := broker(t, "sasl.enabled.mechanisms=SCRAM-SHA-256").WithStored(map[string]string{"listener.name.s.principal.builder.class": "com.example.X"}, nil)
	m := NewManager(Options{})
	if err := m.Update(stored); err == nil || !strings.Contains(err.Error(), "com.example.X") || m.Listener("S") != nil {
		t.Errorf("update error = %v, listener loaded = %t; want the principal builder named, and false", err, m.Listener("S") != nil)
	}
}

func TestForeignJWTValidatorStopsOnlyAListenerThatWouldUseIt(t *testing.T) {
	const key = "sasl.oauthbearer.jwt.validator.class"
	check := func(mechanism, property string) error {
		_, err := Check(broker(t, "sasl.enabled.mechanisms="+mechanism, property,
			"oauthbearer.sasl.jaas.config="+oauthModule+" required;",
			"oauthbearer.sasl.server.callback.handler.class="+config.OAuthValidatorClass,
			"sasl.oauthbearer.jwks.endpoint.url=http://localhost:1/keys", issuerKey+"=idp", audienceKey+"=kafka"))
		return err
	}
	for _, prefix := range []string{"", "listener.name.s.", "listener.name.s.oauthbearer."} {
		foreign := prefix + key + "=com.example.Validator"
		if err := check("OAUTHBEARER", foreign); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s with OAUTHBEARER: error = %v, want one that names the property", foreign, err)
		}
		if err := check("SCRAM-SHA-256", foreign); err != nil {
			t.Errorf("%s without OAUTHBEARER: %v", foreign, err)
		}
		builtin := prefix + key + "=org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator"
		if err := check("OAUTHBEARER", builtin); err != nil {
			t.Errorf("%s with OAUTHBEARER: error = %v, want none", builtin, err)
		}
	}
}

func TestRestrictionsOfTheJVMAreEnforcedOrRejected(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"keys": "jdk.certpath.disabledAlgorithms=RSA keySize < 3072", "dns": "networkaddress.cache.ttl=30"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	base := []string{"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_SSL", "ssl.keystore.location=" + real.PEM(t).Server,
		"sasl.enabled.mechanisms=OAUTHBEARER", "oauthbearer.sasl.jaas.config=" + oauthModule + " required;", issuerKey + "=idp", audienceKey + "=kafka",
		"oauthbearer.sasl.server.callback.handler.class=" + config.OAuthValidatorClass, "sasl.oauthbearer.jwks.endpoint.url=http://localhost:1/keys"}
	for _, c := range []struct{ option, property, want string }{
		{allowedURLsProperty + "=file:/keys,http://localhost:1/keys", "", ""},
		{allowedURLsProperty + "=http://localhost:1/", "", "is not listed in"},
		{allowedURLsProperty + "=", "", "is not listed in"},
		{allowedURLsProperty, "", "is not listed in"},
		{disallowedModulesProperty + "=" + plainModule, "", ""},
		{disallowedModulesProperty + "=" + plainModule + "," + oauthModule, "", "is listed in"},
		{"java.security.properties=" + dir + "/dns", "", ""},
		{"java.security.properties=" + dir + "/absent", "", ""},
		{"java.security.properties==file:" + dir + "/keys", "", "cannot be enforced"},
		{"com.sun.net.ssl.checkRevocation=true", "", "revocation"},
		{"", "ssl.trustmanager.algorithm=SunX509", ""},
		{"", "listener.name.s.ssl.trustmanager.algorithm=Spiffe", "custom trust manager"},
	} {
		_, err := Check(broker(t, append(base, c.property)...).WithJVM(config.ParseJVMOptions("-D" + c.option)))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: Check error = %v, want %q", c, err, c.want)
		}
	}
	m := loaded(t, broker(t, base...).WithJVM(config.ParseJVMOptions("-Djdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384")))
	if suites := m.Listener("S").tls.Load().server.CipherSuites; len(suites) != 1 || suites[0] != tls.TLS_AES_256_GCM_SHA384 {
		t.Errorf("cipher suites %x", suites)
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
	if err := m.Update(with("/none", "new")); err == nil || !strings.Contains(err.Error(), "key store /none") || len(m.CertificateExpiry()) != 1 {
		t.Errorf("update error = %v, certificates = %v; want the missing key store named and 1 certificate kept", err, m.CertificateExpiry())
	}
	if accepts(t, m, "a", "old") || !accepts(t, m, "a", "new") {
		t.Error("the password did not change")
	}
}

func TestARenewalMustStillAuthenticateTheBrokerAsAClient(t *testing.T) {
	pem := real.PEM(t)
	for auth, rejected := range map[string]bool{"required": true, "none": false} {
		with := func(store string) *config.Broker {
			return broker(t, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SSL", "inter.broker.listener.name=S",
				"zookeeper.connect=localhost:1", "ssl.client.auth="+auth, "ssl.keystore.location="+store, "ssl.truststore.location="+pem.Authority)
		}
		err := loaded(t, with(pem.Server)).Update(with(pem.ServerOnly))
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "clientAuth") {
			t.Errorf("ssl.client.auth=%s: %v", auth, err)
		}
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
				t.Errorf("renewal error = %v, want %q", err, want)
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
		t.Errorf("login = %+v as %s, want a delegated session of 5s as User:a", a, s.Principal())
	}
	if !errors.Is(s.Admit(3, at(6)), ErrExpired) || authenticate(t, s, client, at(6)).Reason == nil {
		t.Error("an expired token still works")
	}
}

func TestASessionEndsWhenItsDelegationTokenIsExpiredEarly(t *testing.T) {
	expiring := func(second time.Time) *Token {
		return NewToken(znode.DelegationToken{ID: "id", Owner: "User:a", ExpiryTimestamp: second.UnixMilli(), MaxTimestamp: at(99).UnixMilli()}, "key")
	}
	for name, c := range map[string]struct {
		changed   *Token
		wantEnded [2]bool // after one second, and after three
	}{
		"deleted":   {nil, [2]bool{true, true}},
		"shortened": {expiring(at(2)), [2]bool{false, true}},
		"renewed":   {expiring(at(9)), [2]bool{false, false}},
	} {
		m := loaded(t, broker(t, "sasl.enabled.mechanisms=SCRAM-SHA-256"))
		token := expiring(at(5))
		m.Tokens.Set("id", token)
		s := m.Listener("S").Session()
		authenticate(t, s, scram.Auth{User: "id", Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism(), at(0))

		m.Tokens.Set("id", c.changed)
		if got := [2]bool{errors.Is(s.Admit(3, at(1)), ErrExpired), errors.Is(s.Admit(3, at(3)), ErrExpired)}; got != c.wantEnded {
			t.Errorf("%s: ended = %v, want %v", name, got, c.wantEnded)
		}
	}
}

func TestMappingRulesThatMatchNoNodeGetAWarning(t *testing.T) {
	pem := real.PEM(t)
	const strangers = "ssl.principal.mapping.rules=RULE:CN=stranger/x/"
	for settings, want := range map[string]bool{
		"inter.broker.listener.name=S|" + strangers:                      true,
		"inter.broker.listener.name=S|" + strangers + ",DEFAULT":         false,
		"inter.broker.listener.name=S|ssl.client.auth=none|" + strangers: false,
		"inter.broker.listener.name=PLAINTEXT|" + strangers:              false,
	} {
		warnings, err := Check(broker(t, append([]string{"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SSL", "ssl.client.auth=required",
			"ssl.keystore.location=" + pem.Server, "ssl.truststore.location=" + pem.Authority}, strings.Split(settings, "|")...)...))
		if got := strings.Contains(fmt.Sprint(warnings), "no rule of ssl.principal.mapping.rules applies to CN=server"); got != want || err != nil {
			t.Errorf("%s: got %v and %v, want the warning: %t", settings, warnings, err, want)
		}
	}

	for rule, want := range map[string]int{"DEFAULT": 0, "RULE:[1:$1]": 1} {
		rules, err := parseKerberosRules([]string{rule})
		c := broker(t, "inter.broker.listener.name=S")
		b := builder{all: c, listener: c.Listeners()[1], report: new(report)}
		b.ownKerberosPrincipal(rules, "kafka/host", "EXAMPLE.COM")
		if len(b.warnings) != want || err != nil {
			t.Errorf("%s: got %v and %v, want %d warnings", rule, b.warnings, err, want)
		}
	}
}

func TestUnsignedTokensNeedTheirScope(t *testing.T) {
	m := loaded(t, broker(t, "sasl.enabled.mechanisms=OAUTHBEARER", unsignedTokens,
		`oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required unsecuredValidatorRequiredScope="b";`))
	for scope, want := range map[string]string{"|a|b": "", "|a": `{"status":"insufficient_scope", "scope":"[b]"}`} {
		client, err := Client{Properties: FromMap(map[string]string{"sasl.mechanism": oauthName,
			"sasl.jaas.config": `OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=a unsecuredLoginListClaim_scope="` + scope + `"`})}.SASL()
		if err != nil {
			t.Fatal(err)
		}
		s := m.Listener("S").Session()
		if a := authenticate(t, s, client, time.Now()); a.Message != want || s.Authenticated() != (want == "") {
			t.Errorf("login with the scope %s = %+v, want the message %q", scope, a, want)
		}
	}
}

func FuzzOAuthMessage(f *testing.F) {
	f.Add("n,a=alice,\x01auth=Bearer a.b.c\x01k=v\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		if _, token := parseOAuthMessage(message); !strings.Contains(message, token) || strings.Contains(token, "\x01") {
			t.Errorf("token = %q, want a part of the message without separators", token)
		}
	})
}

func TestPEMRenewalsOfTheFirstReleaseStillWork(t *testing.T) {
	pem, other := real.PEM(t), real.PEM(t)
	for setting, want := range map[string]string{
		"ssl.client.auth=required": "client", "ssl.allow.dn.changes=false": "server", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer": "server",
	} {
		with := func(keys, trusted string) *config.Broker {
			return broker(t, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SSL", "inter.broker.listener.name=S", setting,
				"ssl.keystore.type=PEM", "ssl.keystore.location="+keys, "ssl.truststore.location="+trusted)
		}
		m, next := loaded(t, with(pem.Server, pem.Authority)), with(other.Client, other.Authority)
		err := errors.Join(m.CheckChange(next), m.Update(next))
		if got := m.Listener("S").tls.Load().server.Certificates[0].Leaf.Subject.CommonName; got != want || (err == nil) != (want == "client") {
			t.Errorf("%s: served certificate = %s (error %v), want %s", setting, got, err, want)
		}
	}
}

func TestSASLSettingsOfTheFirstReleaseStillStart(t *testing.T) {
	for want, properties := range map[string][]string{
		"not in sasl.enabled.mechanisms": {"control.plane.listener.name=S", "sasl.mechanism.inter.broker.protocol=PLAIN",
			"plain.sasl.jaas.config=PlainLoginModule required username=a password=b;"},
		"semicolon": {"scram-sha-256.sasl.jaas.config=ScramLoginModule required"},
	} {
		warnings, err := Check(broker(t, append(properties, "sasl.enabled.mechanisms=SCRAM-SHA-256")...))
		if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0].Text, want) {
			t.Errorf("%v, %v; want a warning with %q", warnings, err, want)
		}
	}
}

// handshake returns the principal that listener S gives a client, or "" if it
// rejects the client.
func handshake(t *testing.T, m *Manager, client *tls.Config) string {
	socket, err := tls.Listen("tcp", "127.0.0.1:0", m.Listener("S").TLS())
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	var dialing sync.WaitGroup
	defer dialing.Wait()
	dialing.Go(func() {
		if conn, err := tls.Dial("tcp", socket.Addr().String(), client); err == nil {
			_, _ = io.ReadAll(conn) // receives the session ticket
			conn.Close()
		}
	})
	conn, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.(*tls.Conn).Handshake() != nil {
		return ""
	}
	principal, _ := m.Listener("S").CertificatePrincipal(conn.(*tls.Conn).ConnectionState())
	return principal
}

func TestClientCertificatesFollowTheListenersSettings(t *testing.T) {
	wide, own := real.PEM(t), real.PEM(t)
	inline, err := os.ReadFile(own.Authority)
	if err != nil {
		t.Fatal(err)
	}
	var clients [2]*tls.Config
	for i, keys := range []string{wide.Client, own.Client} {
		if clients[i], err = keystore.Files(keys, wide.Authority).Client(); err != nil {
			t.Fatal(err)
		}
		clients[i].ClientSessionCache = tls.NewLRUClientSessionCache(1) // resumption must not outlive trust
	}
	m := NewManager(Options{})
	for _, c := range []struct {
		setting string
		want    [2]string
	}{
		{"", [2]string{"User:client", ""}},
		{"listener.name.s.ssl.truststore.certificates=" + string(inline), [2]string{"", "User:client"}},
		{"principal.builder.class=" + config.LegacyPrincipalBuilder, [2]string{"User:CN=client", ""}},
	} {
		err := m.Update(broker(t, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SSL", "ssl.client.auth=required", c.setting,
			"ssl.principal.mapping.rules=RULE:CN=(.*)/$1/", "ssl.keystore.location="+wide.Server, "ssl.truststore.location="+wide.Authority))
		if got := [2]string{handshake(t, m, clients[0]), handshake(t, m, clients[1])}; err != nil || got != c.want {
			t.Errorf("%.50s: handshake results = %q, %v; want %q", c.setting, got, err, c.want)
		}
	}
}
