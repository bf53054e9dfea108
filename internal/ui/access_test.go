package ui

import (
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/config"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/real"
)

func TestHostOriginTokenAndReadOnlyAreEnforced(t *testing.T) {
	addr := barnabastest.Start(t).Addrs()[0]
	readOnly := serve(t, Options{Bootstrap: addr})
	writable := serve(t, Options{Bootstrap: addr, AllowWrites: true})
	proxied := serve(t, Options{Bootstrap: addr, AllowWrites: true, TokenFile: writeFile(t, testToken), AllowedHosts: []string{"ui.example"}})
	const create, topic, token = "api/create-topic", `{"name":"t"}`, "Authorization: Bearer " + testToken
	for _, c := range []struct {
		server              *Server
		path, body, headers string
		status              int
	}{
		{readOnly, "", "", "Host: localhost:1", 200},
		{readOnly, "", "", "Host: localhost.example", 421},
		{readOnly, "api/topics", "", "Host: other.example", 421},
		{readOnly, "api/topics", "", "Sec-Fetch-Site: same-site", 403},
		{readOnly, create, topic, "Sec-Fetch-Site: same-origin", 403},
		{writable, create, "", "Sec-Fetch-Site: none", 404},
		{writable, create, topic, "Origin: http://127.0.0.1:1", 403},
		{writable, create, topic, "Origin: null", 403},
		{writable, create, topic, "Content-Type: text/plain", 415},
		{proxied, "api/topics?token=" + testToken, "", "Host: ui.example", 401},
		{proxied, create, topic, token + "0", 401},
		{proxied, create, topic, token + "|Host: other.example", 421},
		// Would fail if any of the above had created the topic.
		{proxied, create, topic, token + "|Host: ui.example|Origin: https://ui.example", 200},
	} {
		resp, body := call(t, c.server, c.path, c.body, strings.Split(c.headers, "|")...)
		if resp.StatusCode != c.status || resp.Header.Get("Content-Security-Policy") != contentSecurityPolicy {
			t.Errorf("response of /%s with %s = %s %v %s, want %d with the content security policy", c.path, c.headers, resp.Status, resp.Header, body, c.status)
		}
	}
}

func brokerConfig(t *testing.T, properties string) *config.Broker {
	l := config.NewLoader()
	l.Override(strings.Fields("ui.listen=127.0.0.1:0 " + properties))
	checked := l.Check(config.JVMOptionsFromEnv())
	if len(checked.Errors) > 0 {
		t.Fatalf("config errors = %v, want none", checked.Errors)
	}
	return checked.Config
}

func TestBrokerPropertiesAreChecked(t *testing.T) {
	const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p";`
	const plain = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	const sasl = "listeners=PLAINTEXT://localhost:1,SASL_PLAINTEXT://localhost:2 sasl.enabled.mechanisms=PLAIN "
	const authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer "
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+writeFile(t, "KafkaClient {"+login+"};"))
	token, own := "ui.token.file="+writeFile(t, testToken)+" ", "ui.command.config="+writeFile(t, plain+"sasl.jaas.config="+login)
	ssl := token + "listeners=PLAINTEXT://localhost:1,SSL://localhost:2 ui.command.config="
	certificate := writeFile(t, "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location="+real.PEM(t).Client)
	for _, c := range [][2]string{
		{"", ""},
		{"ui.listen=", ""},
		{"ui.listen= ui.allow.writes=true", "ui.allow.writes: no effect"},
		{"ui.listen=8080", "expected HOST:PORT"},
		{"ui.listen=:0", "ui.token.file is not set"},
		{"ui.allowed.hosts=ui.example", "ui.token.file is not set"},
		{token + "ui.listen=:0", "unencrypted"},
		{token + "ui.allowed.hosts=*", "expected a host name"},
		{"ui.token.file=" + writeFile(t, "\n"), "at least 16"},
		{"ui.tls.key.file=key", "without a certificate"},
		{"ui.tls.cert.file=" + writeFile(t, "text"), "TLS certificate"},
		{"ui.zookeeper.connect=/kafka", "bad connect string"},
		{token + own, "no SASL_PLAINTEXT listener"},
		{sasl + own, "ui.token.file is not set"},
		{sasl + token + own, ""},
		// The broker's JAAS file and its anonymous principal are not lent.
		{sasl + token + "ui.command.config=" + writeFile(t, plain), "sasl.jaas.config"},
		{sasl, "the brokers' own principal"},
		{ssl + writeFile(t, "security.protocol=SSL") + " ssl.client.auth=requested", "the brokers' own principal"},
		{ssl + certificate, "the brokers' own principal"},
		{ssl + certificate + " listener.name.ssl.ssl.client.auth=required", ""},
		{authorizer, "the brokers' own principal"},
		{authorizer + "ui.bootstrap.servers=localhost:1", ""},
	} {
		got, err := CheckBroker(brokerConfig(t, c[0]))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c[1]) || c[1] == "" && got != "" {
			t.Errorf("CheckBroker with %s = %q, want %q", c[0], got, c[1])
		}
	}
}

func TestBrokerDoesNotLendItsZooKeeperAccess(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+
		writeFile(t, `Client {org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="p";};`))
	for _, c := range []struct{ properties, keeper, want string }{
		{"", "127.0.0.1:1", "127.0.0.1:1"},
		{"ui.listen=:0", "127.0.0.1:1", ""},
		{"ui.allowed.hosts=ui.example", "127.0.0.1:1", ""},
		{"zookeeper.connect=localhost:1", "", ""},
		{"zookeeper.connect=localhost:1 ui.zookeeper.connect=localhost:2", "", "localhost:2"},
	} {
		broker := brokerConfig(t, c.properties)
		o, err := FromBroker(broker, broker.AdvertisedListeners(), c.keeper)
		must(t, err)
		if o.ZooKeeper.Connect != c.want || o.ZooKeeper.SASL != nil {
			t.Errorf("%s: got %+v, want an anonymous client of %q", c.properties, o.ZooKeeper, c.want)
		}
	}
	// The command does log in, and so needs a token.
	args, err := Command().Parse([]string{"--zookeeper", "localhost:1"})
	must(t, err)
	if o, err := fromArgs(args); err != nil || !o.needsToken() {
		t.Errorf("no token is needed with ZooKeeper credentials: %v", err)
	}
}

func TestBrowsingDoesNotCreateAChroot(t *testing.T) {
	c := barnabastest.Start(t)
	s := serve(t, Options{Bootstrap: c.Addrs()[0], ZooKeeper: zookeeper.Options{Connect: c.ZooKeeper() + "/misspelled"}})
	if got := get[znodeView](t, s, "znode").Problem; got == nil || got.Message != "The znode does not exist." {
		t.Errorf("problem with a misspelled chroot = %v, want that the znode does not exist", got)
	}
}
