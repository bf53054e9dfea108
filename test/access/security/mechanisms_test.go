//go:build interop

package security

import (
	"context"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/security/jaas"
	"barnabas/test/support/real"

	"github.com/IBM/sarama"
	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// clientCase is one way to authenticate, in the settings of each client.
type clientCase struct {
	topic, user      string
	addr, protocol   string
	java, librdkafka []string
}

func (c *securedCluster) clientCases(t *testing.T) []clientCase {
	password := func(mechanism, module, user string) clientCase {
		return clientCase{mechanism, user, c.ours.sasl, "SASL_SSL",
			[]string{"sasl.mechanism=" + mechanism, "sasl.jaas.config=" + passwordEntry(module, user)},
			[]string{"sasl.mechanism=" + mechanism, "sasl.username=" + user, "sasl.password=" + secretMark + user}}
	}
	token, tokenURL := c.createToken(t, c.ours, "carol"), "sasl.oauthbearer.token.endpoint.url="+c.provider.URL+"/token"
	return []clientCase{
		{"certificate", "cert", c.ours.ssl, "SSL", nil, c.stores.clientProperties()[:2]},
		password("PLAIN", plainModule, "plain"), password("SCRAM-SHA-256", scramModule, "alice"), password("SCRAM-SHA-512", scramModule, "bob"),
		{"GSSAPI", "billing", c.ours.sasl, "SASL_SSL", []string{"sasl.kerberos.service.name=kafka"}, // the entry is in the JAAS file
			[]string{"sasl.mechanism=GSSAPI", "sasl.kerberos.min.time.before.relogin=0"}},
		{"signed", "app", c.ours.sasl, "SASL_SSL",
			[]string{"sasl.mechanism=OAUTHBEARER", tokenURL, "sasl.login.callback.handler.class=" + oauthHandler, "sasl.jaas.config=" + oauthEntry("app")},
			[]string{"sasl.mechanism=OAUTHBEARER", tokenURL, "sasl.oauthbearer.method=oidc", "sasl.oauthbearer.client.id=app", "sasl.oauthbearer.client.secret=" + secretMark + "app"}},
		{"unsigned", "dev", c.ours.internal, "SASL_PLAINTEXT",
			[]string{"sasl.mechanism=OAUTHBEARER", "sasl.jaas.config=" + oauthModule + ` required unsecuredLoginStringClaim_sub="dev" unsecuredLoginExtension_a="b";`},
			[]string{"sasl.mechanism=OAUTHBEARER", "enable.sasl.oauthbearer.unsecure.jwt=true", "sasl.oauthbearer.config=principal=dev"}},
		{"delegation", "carol", c.ours.sasl, "SASL_SSL", tokenProperties(token), nil}, // librdkafka has no delegation tokens
	}
}

// everyMechanism has each client write to a topic that only the expected principal
// may use, and that each broker leads one partition of and replicates the other.
func (c *securedCluster) everyMechanism(t *testing.T) {
	entry, root := c.kdc.Login(t, "App/Billing"), newClient(t, c.broker.Addr)
	options := []string{"-Djava.security.krb5.conf=" + c.kdc.Config, "-Djava.security.auth.login.config=" + writeLines(t, "KafkaClient {", entry, "};")}
	t.Setenv("KAFKA_OPTS", strings.Join(options, " "))
	t.Setenv("KRB5CCNAME", filepath.Join(t.TempDir(), "cache"))
	real.Run(t, time.Minute, c.kdc.Command(t, "kinit", "-kt", must(jaas.ParseEntry(entry)).Options["keyTab"], "App/Billing"))

	cases, files, javaArgs := c.clientCases(t), map[string]string{}, append(options, "--")
	for _, k := range cases {
		must(c.admin.CreateTopic(t.Context(), 2, 2, map[string]*string{"min.insync.replicas": new("2")}, k.topic))
		grant(t, root, 2, k.user, kmsg.ACLResourceTypeTopic, k.topic, kmsg.ACLOperationAll)
		files[k.topic] = writeLines(t, append(append(c.stores.clientProperties(), k.java...), "security.protocol="+k.protocol, "bootstrap.servers="+k.addr)...)
		javaArgs = append(javaArgs, k.topic, files[k.topic])
	}
	real.Run(t, 5*time.Minute, real.Java(t, "3.9.1", "testdata/Produce.java", javaArgs...))
	for _, k := range cases {
		t.Run(k.topic, func(t *testing.T) {
			records := 1
			if k.librdkafka != nil {
				c.produceWithLibrdkafka(t, k)
				records++
			}
			got := barnabas(t, "get-offsets", "--bootstrap-server", k.addr, "--command-config", files[k.topic])
			if want := fmt.Sprintf("%[1]s:0:%[2]d\n%[1]s:1:%[2]d\n", k.topic, records); got != want {
				t.Errorf("visible offsets: %q, want %q", got, want)
			}
		})
	}
}

// produceWithLibrdkafka uses kcat, except for OIDC, which Debian's build lacks.
func (c *securedCluster) produceWithLibrdkafka(t *testing.T, k clientCase) {
	settings := append(k.librdkafka, "bootstrap.servers="+k.addr, "security.protocol="+k.protocol, "ssl.ca.location="+c.stores.path("ca.pem"),
		"broker.address.family=v4")
	commands := []*exec.Cmd{real.Python(t, "testdata/librdkafka.py", append([]string{k.topic}, settings...)...)}
	if k.topic != "signed" {
		args := strings.Fields("-P -t " + k.topic)
		for _, s := range settings {
			args = append(args, "-X", s)
		}
		commands = []*exec.Cmd{real.Kcat(t, append(args, "-p0")...), real.Kcat(t, append(args, "-p1")...)}
	}
	for _, cmd := range commands {
		cmd.Stdin, cmd.Env = strings.NewReader("kcat\n"), append(os.Environ(), "KRB5_CONFIG="+c.kdc.Config)
		real.Run(t, 2*time.Minute, cmd)
	}
}

// saramaKerberos sends GSSAPI tokens as bare frames, without a SaslHandshake.
func (c *securedCluster) saramaKerberos(t *testing.T) {
	config := sarama.NewConfig()
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLTypeGSSAPI
	config.Net.SASL.Version, config.ApiVersionsRequest = sarama.SASLHandshakeV0, false
	config.Net.SASL.GSSAPI = sarama.GSSAPIConfig{AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: c.kdc.Keytab(t, "sarama"), Username: "sarama",
		Realm: c.kdc.Realm, KerberosConfigPath: c.kdc.Config, ServiceName: "kafka", DisablePAFXFAST: true}
	for _, e := range []endpoints{c.apache, c.ours} {
		client, err := sarama.NewClient([]string{e.internal}, config)
		if err != nil {
			t.Fatalf("ours=%v: %v", e == c.ours, err)
		}
		client.Close()
	}
}

// certificatePrincipals compares the owner that each broker gives a new token.
func (c *securedCluster) certificatePrincipals(t *testing.T) {
	type rdn = pkix.RelativeDistinguishedNameSET
	attribute := func(value any, oid ...int) rdn { return rdn{{Type: oid, Value: value}} }
	cn := func(value any) rdn { return attribute(value, 2, 5, 4, 3) }
	tagged := func(tag int, text string) asn1.RawValue { return asn1.RawValue{Tag: tag, Bytes: []byte(text)} }
	for _, subject := range []pkix.RDNSequence{
		{cn("first"), attribute("DE", 2, 5, 4, 6), attribute("b", 2, 5, 4, 11), attribute("a", 2, 5, 4, 11), attribute("Main St", 2, 5, 4, 9)},
		{attribute("Acme, Inc.", 2, 5, 4, 10), cn(`  #a=b+c;<d>"e"\f#  `), cn("Müller 日本\x00\n")},
		{attribute(tagged(asn1.TagIA5String, "a@example.com"), 1, 2, 840, 113549, 1, 9, 1), attribute("42", 2, 5, 4, 5), cn("mail")},
		{attribute(tagged(asn1.TagIA5String, "com"), 0, 9, 2342, 19200300, 100, 1, 25), append(cn("multi"), attribute("u", 0, 9, 2342, 19200300, 100, 1, 1)...)},
		{cn(tagged(asn1.TagT61String, "t61")), cn(tagged(asn1.TagNumericString, "12")), cn(tagged(asn1.TagPrintableString, "*.example.com"))},
		{attribute("Apps", 2, 5, 4, 11), cn("Mapped")},
		{cn("Twice")},
	} {
		var names []string
		for _, e := range []endpoints{c.apache, c.ours} {
			client := newClient(t, e.ssl, c.stores.dial(1, c.stores.issue(subject)))
			names = append(names, must(request[*kmsg.CreateDelegationTokenResponse](t, client, &kmsg.CreateDelegationTokenRequest{})).PrincipalName)
		}
		if names[0] != names[1] || names[0] == "ANONYMOUS" {
			t.Errorf("Kafka: %q\nours:  %q", names[0], names[1])
		}
	}
}

// rejected checks that both brokers reject a client alike, and that ours logs why.
func (c *securedCluster) rejected(t *testing.T, host byte, m sasl.Mechanism, logged string) {
	t.Helper()
	want, got := ping(t, c.apache.sasl, c.stores.dial(host), kgo.SASL(m)), ping(t, c.ours.sasl, c.stores.dial(host), kgo.SASL(m))
	if want == nil || got == nil || got.Error() != want.Error() {
		t.Errorf("%s:\nKafka: %v\nours:  %v", logged, want, got)
	}
	c.logs(t, logged)
}

func (c *securedCluster) logs(t *testing.T, text string) {
	t.Helper()
	real.Until(t, time.Minute, "the log says "+text, func() bool { return strings.Contains(c.broker.Output(), text) })
}

func (c *securedCluster) badOAuthTokens(t *testing.T) {
	signed := func(claim string, value any) string {
		return c.provider.Token(jwt.SigningMethodRS256, jwt.MapClaims{claim: value})
	}
	alice, root, host := strings.Split(signed("sub", "alice"), "."), strings.Split(signed("sub", "kafka"), "."), byte(10)
	for logged, token := range map[string]string{
		"token is expired":                signed("exp", time.Now().Unix()-60),
		"exp claim is required":           signed("exp", nil),
		"token is not valid yet":          signed("nbf", time.Now().Unix()+3000),
		"token has invalid audience":      signed("aud", "billing"),
		"aud claim is required":           signed("aud", nil),
		"token has invalid issuer":        signed("iss", "other"),
		"token has no sub claim":          signed("sub", " "),
		"token has no iat claim":          signed("iat", nil),
		"signing method none is invalid":  c.provider.Token(jwt.SigningMethodNone, nil),
		"signing method HS256 is invalid": c.provider.Token(jwt.SigningMethodHS256, nil),
		"verification error":              alice[0] + "." + root[1] + "." + alice[2],
		"token is malformed":              "opaque",
	} {
		host++
		c.rejected(t, host, oauth.Auth{Token: token}.AsMechanism(), logged)
	}
	c.rejected(t, host+1, oauth.Auth{Zid: "kafka", Token: signed("sub", "alice")}.AsMechanism(), "authorization id")
}

// recorded sends the same first token on every connection.
type recorded struct {
	sasl.Mechanism
	session sasl.Session
	token   []byte
}

func (r recorded) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	return r.session, r.token, nil
}

func (c *securedCluster) replayedTicket(t *testing.T) {
	m := must(clientSettings("sasl.kerberos.service.name=kafka", "sasl.jaas.config="+c.kdc.Login(t, "twice")).SASL())
	session, token, err := m.Authenticate(t.Context(), "localhost")
	replay := kgo.SASL(must(recorded{m, session, token}, err))
	if err := ping(t, c.ours.internal, replay); err != nil {
		t.Fatal(err)
	}
	if ping(t, c.ours.sasl, replay, c.stores.dial(9)) == nil {
		t.Error("another listener accepted the same authenticator")
	}
	c.logs(t, "the request is a replay")
}
