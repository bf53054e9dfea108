package metrics

import (
	"archive/zip"
	"bytes"
	"cmp"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/metrics/jmx"
	"barnabas/internal/sys/admission"
	"barnabas/test/support/real"
)

func configure(t *testing.T, jvm string, properties ...string) *config.Broker {
	t.Helper()
	values := map[string]string{}
	for _, p := range properties {
		key, value, _ := strings.Cut(p, "=")
		values[key] = value
	}
	c, err := config.NewBroker(values)
	if err != nil {
		t.Fatal(err)
	}
	return c.WithJVM(config.ParseJVMOptions(jvm))
}

// fixture is the endpoint of a broker that is still starting.
type fixture struct {
	t                 *testing.T
	addr              string // empty if the port stays closed
	ruleFile, logFile string
	transport         *http.Transport
}

func serve(t *testing.T, rules string, properties ...string) *fixture {
	t.Helper()
	dir := t.TempDir()
	f := &fixture{t: t, ruleFile: filepath.Join(dir, "rules.yml"), logFile: filepath.Join(dir, "log"), transport: &http.Transport{}}
	f.write(rules)
	log, err := os.Create(f.logFile)
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(configure(t, "", append(properties, "http.listen=127.0.0.1:0", "metrics.rules.file="+f.ruleFile)...), slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); log.Close() })
	err = s.Start(func(network, address string) (net.Listener, error) {
		l, err := net.Listen(network, address)
		if err == nil {
			f.addr = l.Addr().String()
		}
		return l, err
	}, admission.New(s.log))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) write(rules string) {
	if err := os.WriteFile(f.ruleFile, []byte(rules), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) logged() string {
	data, _ := os.ReadFile(f.logFile)
	return string(data)
}

// expect requests a URL in which HOST stands for the endpoint. Status 0 is no response.
func (f *fixture) expect(url string, status int, text string) {
	f.t.Helper()
	got, body := 0, []byte{}
	response, err := (&http.Client{Transport: f.transport}).Get(strings.Replace(url, "HOST", f.addr, 1))
	if err == nil {
		got = response.StatusCode
		body, err = io.ReadAll(response.Body)
		response.Body.Close()
	}
	if got != status || !strings.Contains(string(body), text) {
		f.t.Errorf("%s: status %d (%v), want %d with %q:\n%s", url, got, err, status, text, body)
	}
}

func TestPaths(t *testing.T) {
	f := serve(t, "httpServer: {metrics: {path: /custom}, threads: {maximum: 3}}")
	for _, path := range []string{"/", "/metrics", "/custom"} {
		f.expect("http://HOST"+path, 200, `kafka_server_KafkaServer_Value{name="BrokerState"} 1`)
	}
	f.expect("http://HOST/healthz", 200, "ok")
	f.expect("http://HOST/readyz", 503, "starting")
	f.expect("http://HOST/readyz?insync", 400, "in-sync")
	f.expect("http://HOST/debug/pprof/heap", 404, "")
	f = serve(t, "", "http.pprof.enable=true")
	f.expect("http://HOST/debug/pprof/goroutine?debug=1", 200, "goroutine profile")
	f.expect("http://HOST/debug/pprof/mutex?debug=1", 200, "sampling period=100")
	f.expect("http://HOST/debug/pprof/cmdline", 404, "")
}

func TestABadRuleFileIsNamedWithItsLine(t *testing.T) {
	f := serve(t, "\ufeffrules:\r\n- {pattern: State, name: first}\r\n")
	f.write("rules:\n- name: broken\n  pattern: (")
	f.expect("http://HOST/metrics", 200, "\nfirst 1\n")
	f.expect("http://HOST/metrics", 200, "jmx_config_reload_failure_total 1\n")
	if strings.Count(f.logged(), f.ruleFile+` err="line 3: `) != 1 {
		t.Errorf("log = %q, want the rule file and line 3 named once", f.logged())
	}
	_, err := New(configure(t, "-javaagent:jmx_prometheus_javaagent.jar=7071:"+f.ruleFile), slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), f.ruleFile+": line 3: ") {
		t.Errorf("startup error = %v, want the rule file and line 3 named", err)
	}
	f.write("rules: [{pattern: State, name: second}]")
	f.expect("http://HOST/metrics", 200, "\nsecond 1\n")
}

func TestARuleFileInWindows1252Loads(t *testing.T) {
	serve(t, "# R\xe8gles\r\nrules:\r\n- {pattern: State, name: first}\r\n").expect("http://HOST/metrics", 200, "\nfirst 1\n")
}

func TestBasicAuthentication(t *testing.T) {
	t.Setenv("METRICS_PASSWORD", "secret")
	for _, settings := range []string{ // the hashes are from Python's hashlib
		"password: secret",
		"password: '${METRICS_PASSWORD}'",
		"algorithm: SHA-256, salt: pepper, passwordHash: 5ed133c9447f144157b338fdcd0bf71240948ca354cb98010bd60a142b0cbaf8",
		"algorithm: PBKDF2WithHmacSHA512, salt: pepper, iterations: 1000, passwordHash: '69:1D:21:60:EE:13:F6:D2:48:EC:AB:89:3A:9A:89:58'",
	} {
		f := serve(t, "httpServer: {authentication: {basic: {username: scraper, "+settings+"}}}")
		for range 2 { // before and after the right password is remembered
			for _, credentials := range []string{"", "scraper:@", "scraper:wrong@", "other:secret@"} {
				f.expect("http://"+credentials+"HOST/metrics", 401, "")
			}
			f.expect("http://scraper:secret@HOST/metrics", 200, "BrokerState")
		}
		f.expect("http://HOST/readyz", 401, "")
	}
}

func TestMutualTLS(t *testing.T) {
	pem := real.PEM(t)
	f := serve(t, "httpServer: {ssl: {mutualTLS: true, certificate: {alias: any}, keyStore: {filename: "+pem.Server+"}, trustStore: {filename: "+pem.Authority+"}}}")
	for keys, status := range map[string]int{pem.Client: 200, pem.Alone: 0, "": 0} {
		secure, err := keystore.Files(keys, pem.Authority).Client()
		if err != nil {
			t.Fatal(err)
		}
		f.transport = &http.Transport{TLSClientConfig: secure}
		f.expect("https://HOST/metrics", status, "")
	}
}

func TestRestrictionsThatCannotBeEnforcedLeaveThePortClosed(t *testing.T) {
	for section, cause := range map[string]string{
		"{authentication: {plugin: {class: com.example.Auth}}}": "httpServer.authentication.plugin.class",
		"{authentication: }": "httpServer.authentication",
		"{authentification: {basic: {username: a, password: b}}}":           "httpServer.authentification",
		"{authentication: {basic: {username: a, password: '${NO_SUCH}'}}}":  "password are required",
		"{authentication: {basic: {username: a, algorithm: MD5, salt: b}}}": "MD5",
		"{ssl: {certificate: {alias: a}}}":                                  "no key store",
		"{ssl: {keyStore: {filename: missing.jks}}}":                        "missing.jks",
		"[{authentication: {basic: {username: a, password: b}}}]":           "unsupported setting",
	} {
		if f := serve(t, "httpServer: "+section); f.addr != "" || !strings.Contains(f.logged(), cause) {
			t.Errorf("%s: address %q, log:\n%s", section, f.addr, f.logged())
		}
	}
}

func TestMisplacedRestrictionsLeaveThePortClosed(t *testing.T) {
	const login = "authentication: {basic: {username: a, password: b}}"
	for rules, line := range map[string]string{
		"httpserver:\n  " + login:                             "line 1: ",
		"http_server: {ssl: {mutualTLS: true}}":               "line 1: ",
		"httpServer:\n" + login:                               "line 2: ",
		"rules:\n- pattern: a\n  httpServer: {" + login + "}": "line 3: ",
	} {
		if f := serve(t, rules); f.addr != "" || !strings.Contains(f.logged(), `err="`+line) {
			t.Errorf("%s: address %q, log:\n%s", rules, f.addr, f.logged())
		}
	}
	serve(t, "shared: &login {"+login+"}\nhttpServer: *login").expect("http://HOST/metrics", 401, "")
}

func TestSettingsFromAgentsAndProperties(t *testing.T) {
	renamed := filepath.Join(t.TempDir(), "agent.jar")
	jar := "-javaagent:/opt/kafka-3.9/jmx_prometheus_javaagent-"
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	_, err := w.Create("e1723a08afd7bca35570fd31a7656f59/io/prometheus/metrics/model/snapshots/Labels.class")
	if err := cmp.Or(err, w.Close(), os.WriteFile(renamed, archive.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		jvm, properties string
		want            []settings
		err             string
	}{
		{jvm: "-javaagent:jolokia.jar=port=8778,host=localhost -javaagent:dd-java-agent.jar"},
		{jvm: jar + "0.20.0.jar=7071:/etc/r.yml", want: []settings{{address: ":7071", ruleFile: "/etc/r.yml"}}},
		{jvm: jar + "1.0.1.jar=[::1]:7071:r", want: []settings{{address: "[::1]:7071", ruleFile: "r", naming: jmx.Naming1}}},
		{jvm: "-javaagent:" + renamed + "=localhost:1:r.yaml", want: []settings{{address: "localhost:1", ruleFile: "r.yaml", naming: jmx.Naming1}}},
		{jvm: jar + "1.0.1.jar=1:r", properties: "metrics.rules.naming=0.x http.listen=:2", want: []settings{{address: ":1", ruleFile: "r"}, {address: ":2"}}},
		{jvm: jar + "0.20.0.jar=1:r", properties: "http.listen=localhost:1", want: []settings{{address: "localhost:1", ruleFile: "r"}}},
		{jvm: jar + "0.20.0.jar=1:r", properties: "http.listen=:1 metrics.rules.file=s", err: "different rule files"},
		{jvm: jar + "0.20.0.jar=70710:r", err: "[HOST:]PORT:RULES"},
		{jvm: jar + "0.20.0.jar", err: "[HOST:]PORT:RULES"},
		{properties: "http.listen=9404", err: "HOST:PORT"},
		{properties: "http.listen=http://localhost:9404", err: "HOST:PORT"},
	} {
		got, err := readSettings(configure(t, c.jvm, strings.Fields(c.properties)...), slog.New(slog.DiscardHandler))
		for i := range got {
			got[i].origin = ""
		}
		if !slices.Equal(got, c.want) || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s %s: endpoint settings = %+v, %v; want %+v, error %q", c.jvm, c.properties, got, err, c.want, c.err)
		}
	}
}
