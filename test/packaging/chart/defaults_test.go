//go:build interop

package chart

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"barnabas/test/support/real"
)

// runInit runs the Job kafka-init against a fake API server that lets it create these Secrets, and do nothing else.
func (m *machine) runInit(job object, allowed ...string) (output string, err error) {
	var mu sync.Mutex // guards created
	created := map[string]map[string]string{}
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var secret struct {
			Metadata struct{ Name string }
			Data     map[string][]byte
		}
		isCreation := r.Method == http.MethodPost && r.URL.Path == "/api/v1/namespaces/ns/secrets" && json.NewDecoder(r.Body).Decode(&secret) == nil
		if !isCreation || r.Header.Get("Authorization") != "Bearer token" || !slices.Contains(allowed, secret.Metadata.Name) {
			http.Error(w, `{"message": "the test forbids it"}`, http.StatusForbidden)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		created[secret.Metadata.Name] = map[string]string{}
		for key, value := range secret.Data {
			created[secret.Metadata.Name][key] = string(value)
		}
		w.WriteHeader(http.StatusCreated)
	}))
	defer api.Close()

	root := filepath.Join(m.dir, "-1")
	must(m.t, os.RemoveAll(root))
	account := filepath.Join(root, "var/run/secrets/kubernetes.io/serviceaccount")
	must(m.t, os.MkdirAll(account, 0o700))
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, content := range map[string]string{"namespace": "ns", "token": "token", "ca.crt": string(authority)} {
		must(m.t, os.WriteFile(filepath.Join(account, name), []byte(content), 0o600))
	}

	cmd := m.command(job, job.containers()[0], -1)
	host, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	cmd.Env = append(cmd.Env, "KUBERNETES_SERVICE_HOST="+host, "KUBERNETES_SERVICE_PORT="+port, "TMPDIR="+filepath.Join(root, "tmp"))
	stdout, stderr, err := real.Try(m.t, timeout, cmd)
	mu.Lock()
	defer mu.Unlock()
	maps.Copy(m.secrets, created)
	return stdout + stderr, err
}

func TestTheJobCreatesEachSecretOnce(t *testing.T) {
	t.Parallel()
	r := render(t)
	r["Role/kafka-init"].expect(t, "rules", `[{"apiGroups":[""],"resources":["secrets"],"verbs":["create"]}]`)
	expectSame(t, render(t), r) // nothing is random
	m := newMachine(t, release{})
	expect := func(succeeds bool, want string, allowed ...string) {
		t.Helper()
		output, err := m.runInit(r["Job/kafka-init"], allowed...)
		if (err == nil) != succeeds || !strings.Contains(output, want) {
			t.Fatalf("the Job: %v, want success = %v and %q in:\n%s", err, succeeds, want, output)
		}
	}
	expect(false, "create the Secret kafka-security: 403 Forbidden: the test forbids it", "kafka-init")
	expect(true, "Created the Secret kafka-security", "kafka-security")
	expect(true, "stays as it is")

	// It has what the manual's commands give security.secret, for as many pods as there can be.
	secret := m.secrets["kafka-security"]
	for key, want := range followRecipe(t, "").secret {
		got, exists := secret[key]
		isRandom := strings.HasSuffix(key, ".pem") || slices.Contains([]string{"admin.properties", "bootstrap.credentials", "password.encoder.secret"}, key)
		if !exists || (isRandom && got == "") || (!isRandom && got != want) {
			t.Errorf("%s = %q (exists = %v), want one like %q", key, got, exists, want)
		}
	}
	for file, authority := range map[string]string{"node-31.pem": "node-ca.pem", "server-31.pem": "ca.pem"} {
		pair, err := tls.X509KeyPair([]byte(secret[file]), []byte(secret[file]))
		must(t, err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(secret[authority]))
		_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "kafka-31.ns.svc"})
		must(t, err)
	}

	// The other Secret is a directory in which init works.
	dir := t.TempDir()
	untar := exec.Command("tar", "-xzC", dir)
	untar.Stdin = strings.NewReader(m.secrets["kafka-init"]["cluster.tar.gz"])
	real.Run(t, timeout, untar)
	contains(t, shell(t, dir, "barnabas init --out . --rotate-ca trust --skip-check; cat ca.pem"), secret["ca.pem"])

	m.release = r
	delete(m.secrets, "kafka-security")
	delete(m.secrets, "kafka-init")
	expect(false, "Secrets kafka-security and kafka-init are missing", "kafka-init", "kafka-security")
}

func TestTheNotesLeadToARecordThatStrangersCannotReach(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", variants["single"])
	m := newMachine(t, r)
	m.apply(r)
	helm := real.Helm(t, "install", "kafka", chart, "--namespace=ns", "--dry-run=client", "--set", variants["single"])
	_, notes, _ := strings.Cut(real.Run(t, timeout, helm), "NOTES:")
	var printed []string
	for line := range strings.Lines(notes) {
		if _, args, ok := strings.Cut(line, "kafka-0 -- barnabas "); ok {
			cmd := m.tool(args)
			cmd.Stdin = strings.NewReader("hello\n")
			printed = append(printed, real.Run(t, timeout, cmd))
		}
	}
	if len(printed) != 3 || printed[2] != "hello\n" {
		t.Fatalf("the commands of the notes printed %q, want the record from the third", printed)
	}

	for _, port := range []int{9092, 9094} {
		if _, _, err := real.Try(t, timeout, m.tool(fmt.Sprint("topics delete greetings --yes -b kafka-0:", port))); err == nil {
			t.Errorf("port %d deleted a topic without a login, want an error", port)
		}
	}
	contains(t, m.run("topics list"+asAdmin), "greetings")
}

func TestWithLoginsTheMetricsAdmitTheNamespaceAndThoseListed(t *testing.T) {
	t.Parallel()
	const listed = "monitoring.from[0].namespaceSelector.matchLabels.team=ops"
	for values, want := range map[string]string{
		"replicas=3": `[{"podSelector":{}}]`,
		secure:       `[{"podSelector":{}}]`,
		listed:       `[{"podSelector":{}},{"namespaceSelector":{"matchLabels":{"team":"ops"}}}]`,
		everyone:     "null",
	} {
		var admitted []string
		for _, rule := range render(t, "--set", values)["NetworkPolicy/kafka"].list("spec/ingress") {
			if strings.Contains(rule.text("ports"), "9404") {
				admitted = append(admitted, rule.text("from"))
			}
		}
		if !slices.Equal(admitted, []string{want}) {
			t.Errorf("with %s, the metrics admit %v, want %s", values, admitted, want)
		}
	}
}
