//go:build interop

package registry

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func properties(lines ...string) (options []barnabastest.Option) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		options = append(options, barnabastest.WithProperty(name, value))
	}
	return options
}

func (a api) as(user, password string) api {
	return a.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// trusting returns a client that trusts the authority, and has the certificate of a PEM file unless that is "".
func (a api) trusting(authority, certificate string) api {
	text, err := os.ReadFile(authority)
	must(a.t, err)
	settings := &tls.Config{RootCAs: x509.NewCertPool()}
	settings.RootCAs.AppendCertsFromPEM(text)
	if certificate != "" {
		pair, err := tls.LoadX509KeyPair(certificate, certificate)
		must(a.t, err)
		settings.Certificates = []tls.Certificate{pair}
	}
	a.client = &http.Client{Transport: &http.Transport{TLSClientConfig: settings, DisableKeepAlives: true}}
	return a
}

const plainUsers = `listener.name.client.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
	`user_owner="o" user_writer="w" user_reader="r" user_stranger="s" user_admin="a";`

// clientListener adds a listener beside the brokers' own, which the test uses as ANONYMOUS.
func clientListener(address, protocol string, more ...string) []barnabastest.Option {
	return properties(append(more, "listeners=PLAINTEXT://127.0.0.1:0,CLIENT://"+address, "connection.failed.authentication.delay.ms=0",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENT:"+protocol)...)
}

func TestLoginsAreThoseOfTheListener(t *testing.T) {
	t.Parallel()
	pem, provider, address := real.PEM(t), real.StartOAuthProvider(t), "127.0.0.1:"+real.FreePort(t)
	const oauth = "listener.name.client.oauthbearer."
	c, a := start(t, clientListener(address, "SASL_SSL", "ssl.keystore.type=PEM", "ssl.keystore.location="+pem.Server,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER", plainUsers,
		oauth+"sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		oauth+"sasl.server.callback.handler.class="+config.OAuthValidatorClass, oauth+"sasl.oauthbearer.expected.audience=kafka",
		oauth+"sasl.oauthbearer.jwks.endpoint.url="+provider.URL+"/keys", oauth+"sasl.oauthbearer.expected.issuer="+provider.URL)...)
	if !strings.HasPrefix(a.url, "https://") {
		t.Fatalf("registry URL = %s, want https", a.url)
	}
	if status, _, _ := at(t, "http"+a.url[5:]).as("reader", "r").try(t.Context(), "GET", "/subjects", ""); status == http.StatusOK {
		t.Error("plain HTTP was served")
	}
	a = a.trusting(pem.Authority, "")
	const rejected, served = `GET /subjects => !401`, `GET /subjects => []`
	a.run(rejected + "\nGET / => !401\nGET /nothing => !401")
	a.as("reader", "w").run(rejected)
	a.as("reader", "").run(rejected)
	a.as("nobody", "").run(rejected)
	a.as("reader", "r").run(served)
	bearer := func(method jwt.SigningMethod, claims jwt.MapClaims) api {
		return a.with("Authorization", "Bearer "+provider.Token(method, claims))
	}
	bearer(jwt.SigningMethodRS256, nil).run(served)
	bearer(jwt.SigningMethodRS256, jwt.MapClaims{"exp": 1000, "iat": 1}).run(rejected)
	bearer(jwt.SigningMethodRS256, jwt.MapClaims{"aud": "other"}).run(rejected)
	bearer(jwt.SigningMethodNone, nil).run(rejected)

	admin := kadm.NewClient(kafka(t, c.Addrs()))
	for _, password := range []string{"first", "second"} {
		_, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "sam", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
		must(t, err)
		a.as("sam", password).eventually(served)
		a.as("sam", password).run(served)
		a.as("sam", "wrong").run(rejected)
	}
	a.as("sam", "first").run(rejected)
	failing := fixture.UserOf(t, c.Addrs()[0]).Succeeds("clients --failing", "User:sam", "User:reader", "schema registry")
	fixture.Lacks(t, failing, "nobody")

	client := writeFile(t, "client.properties", "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="sam" password="second";`+
		"\nssl.truststore.type=PEM\nssl.truststore.location="+pem.Authority)
	schemas(t, "register --subject s --file "+writeFile(t, "r.avsc", record("R"))+" --bootstrap-server "+address+" --command-config "+client, true, "has id 1")
	_, err := admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "sam", Mechanism: kadm.ScramSha512}}, nil)
	must(t, err)
	a.as("sam", "second").eventually(rejected)

	const java = "org.apache.kafka.common.security.oauthbearer."
	withToken := " --bootstrap-server " + address + " --command-config " + writeFile(t, "oauth.properties", strings.Join([]string{
		"security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=" + pem.Authority,
		"sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=" + provider.URL + "/token",
		"sasl.login.callback.handler.class=" + java + "OAuthBearerLoginCallbackHandler",
		"sasl.jaas.config=" + java + `OAuthBearerLoginModule required clientId="shop" clientSecret="secret-of-shop";`,
	}, "\n"))
	schemas(t, "register orders-value --file "+writeFile(t, "id.avsc", `"long"`)+withToken, true, "has id 2")

	run := func(line, input string) string {
		command := exec.Command(real.Binary(t), strings.Fields(line+withToken)...)
		command.Stdin = strings.NewReader(input)
		return real.Run(t, patience, command)
	}
	run("apply -", "topics: [{name: orders}]\nschemas: [{subject: orders-key, schema: '\"string\"'}]")
	run("produce orders --property value.format=schema", "42")
	if got := run("consume orders", ""); got != "42\n" {
		t.Errorf("output of consume with a token = %q, want the decoded 42", got)
	}
}

func TestClientCertificatesAndACertificateOfItsOwn(t *testing.T) {
	t.Parallel()
	pem := real.PEM(t)
	_, a := start(t, clientListener("127.0.0.1:0", "SSL", "ssl.keystore.type=PEM", "ssl.keystore.location="+pem.Server,
		"ssl.truststore.type=PEM", "ssl.truststore.location="+pem.Authority, "ssl.client.auth=required",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:CN=client")...)
	a.trusting(pem.Authority, pem.Client).run(`POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
	a.trusting(pem.Authority, pem.Server).run(`GET /schemas/ids/1 => !40301`)
	for _, certificate := range []string{"", pem.Alone} {
		if status, _, err := a.trusting(pem.Authority, certificate).try(t.Context(), "GET", "/subjects", ""); err == nil {
			t.Errorf("with the certificate %q the status is %d", certificate, status)
		}
	}
	_, a = start(t, properties("schema.registry.tls.cert.file="+pem.Server)...)
	a.trusting(pem.Authority, "").run(`GET /subjects => []`)
}

func TestTopicACLsDecide(t *testing.T) {
	t.Parallel()
	c, a := start(t, clientListener("127.0.0.1:0", "SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", plainUsers,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:admin")...)
	admin := kadm.NewClient(kafka(t, c.Addrs()))
	for user, op := range map[string]kmsg.ACLOperation{"owner": kadm.OpAll, "writer": kadm.OpWrite, "reader": kadm.OpRead} {
		_, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:"+user).AllowHosts("127.0.0.1").Topics("orders").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(op))
		must(t, err)
	}
	a.run(`GET /subjects => !401`) // not as the super user ANONYMOUS
	a.as("admin", "a").run(`POST /subjects/secret-value/versions {"schema":<secret>} => {"id":1}`)
	a.as("writer", "w").run(`
		POST /subjects/orders-value/versions {"schema":<a>} => {"id":2}
		POST /subjects/:.eu:orders-key/versions {"schema":<a>} => {"id":1}
		POST /subjects/orders2-value/versions {"schema":<a>} => !40301 Write on the topic orders2
		POST /subjects/orders-key/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"secret-value","version":1}]} => !40301
		PUT /config/orders-value {"compatibility":"NONE"} => !40301
		DELETE /subjects/orders-value => !40301`)
	a.as("reader", "r").run(`
		GET /subjects => ["orders-value",":.eu:orders-key"]
		GET /schemas => [{"id":2}]
		GET /schemas/ids/2 => {"schema":<a>}
		GET /config => {}
		POST /subjects/orders-value {"schema":<a>} => {"id":2}
		POST /subjects/orders-value/versions {"schema":<a b?>} => !40301
		GET /schemas/ids/1 => !40301
		GET /schemas/ids/1?subject=orders-value => !40301
		GET /schemas/ids/1/subjects => !40301
		GET /subjects/secret-value/versions/1 => !40301
		GET /subjects/absent-value/versions => !40301
		POST /compatibility/subjects/secret-value/versions {"schema":<a>} => !40301`)
	a.as("stranger", "s").run(`
		GET /subjects => []
		GET /config => !40301
		GET /contexts => !40301
		GET /schemas/ids/2 => !40301`)
	a.as("owner", "o").run(`
		PUT /config {"compatibility":"NONE"} => !40301 AlterConfigs on the cluster
		PUT /mode/:.eu: {"mode":"READONLY"} => !40301
		PUT /mode/orders {"mode":"IMPORT"} => !40301
		PUT /config/orders {"alias":"secret-value"} => !40301 AlterConfigs on the topic secret`)
	a.as("admin", "a").run(`PUT /config/orders {"alias":"secret-value"} => {}`)
	a.as("owner", "o").run(`
		GET /subjects/orders/versions/1 => !40301
		DELETE /subjects/orders => !40301
		DELETE /subjects/orders-value => [1]`)

	const importing = `POST /subjects/orders-key/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"secret-value","version":1}]}`
	a.as("admin", "a").run(importing + ` => {"id":3}
		POST /subjects/secret-value/versions {"schema":<secret more?>} => {"id":4}`)
	for user, password := range map[string]string{"reader": "r", "writer": "w"} {
		a.as(user, password).run(importing + ` => {"id":3}
			GET /subjects/secret-value/versions/1?deleted=true => {"id":1}
			POST /subjects/secret-value/versions {"schema":<secret>} => {"id":1}
			GET /subjects/secret-value/versions/2 => !40301
			GET /subjects/secret-value/versions => !40301`)
	}
	a.as("stranger", "s").run(`GET /subjects/secret-value/versions/1 => !40301`)
}

func TestWebPagesAreKeptOut(t *testing.T) {
	t.Parallel()
	_, a := start(t, properties("schema.registry.allowed.hosts=registry.example.org")...)
	const rejected, served = "GET /subjects => !403\n" + `POST /subjects/s/versions {"schema":<a>} => !403`, `GET /subjects => []`
	a.with("Origin", "https://example.org").run(rejected)
	a.with("Origin", "null").run(rejected)
	a.with("Sec-Fetch-Site", "cross-site").run(rejected)
	for _, host := range []string{"rebound.example.org:8081", "kafka.dev", "kafka.default:8081", "kafka.lan"} {
		a.with("Host", host).run(rejected)
	}
	a.with("Sec-Fetch-Site", "none").run(served)
	for _, host := range []string{"localhost:8081", "kafka", "kafka.default.svc.cluster.local", "[::1]:8081", "Registry.example.org:80"} {
		a.with("Host", host).run(served)
	}
}

func TestStartupRejectsWhatCannotBeEnforced(t *testing.T) {
	t.Parallel()
	sasl := []string{"listeners=PLAINTEXT://127.0.0.1:0,CLIENT://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT"}
	for expected, lines := range map[string][]string{
		"listener CLIENT requires a login": append([]string{"sasl.enabled.mechanisms=SCRAM-SHA-256", "schema.registry.security.listener=plaintext"}, sasl...),
		"PLAIN, SCRAM, OAUTHBEARER":        append([]string{"sasl.enabled.mechanisms=GSSAPI"}, sasl...),
		"no client listener OTHER":         {"schema.registry.security.listener=other"},
		"schema.registry.tls.cert.file":    {"schema.registry.tls.cert.file=" + filepath.Join(t.TempDir(), "absent")},
		"expected HOST:PORT":               {"schema.registry.listen=8081"},
	} {
		file := writeFile(t, "server.properties", "schema.registry.listen=127.0.0.1:0\nlog.dirs="+t.TempDir()+"\n"+strings.Join(lines, "\n"))
		out, problems, err := real.Try(t, patience, exec.Command(real.Binary(t), "check-config", file))
		if err == nil || !strings.Contains(out+problems, expected) {
			t.Errorf("%v: %v, expected %q in\n%s%s", lines, err, expected, out, problems)
		}
	}
}

func TestTakenPort(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	listen := "schema.registry.listen=" + taken.Addr().String()
	c := barnabastest.Start(t, properties(listen, "schema.registry.listen.fallback=true")...)
	schemas(t, "list --output json --bootstrap-server "+c.Addrs()[0], true, "[]")

	node := real.NewQuorum(t, 1, listen)[0]
	node.Launch(t)
	if code := node.Wait(patience); code == 0 || !strings.Contains(node.Output(), "schema.registry.listen") {
		t.Errorf("exit status %d:\n%s", code, node.Output())
	}
}
