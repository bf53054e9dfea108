//go:build interop

package chart

import (
	"cmp"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

// jobs returns the Jobs that are hooks of any of the events, in the order of their weights.
// Without events it returns those that are no hooks.
func (r release) jobs(events ...string) (jobs []object) {
	annotation := func(o object, name string) string {
		annotations, _ := o.at("metadata/annotations").(object)
		text, _ := annotations[name].(string)
		return text
	}
	for _, o := range r {
		own := annotation(o, "helm.sh/hook")
		matches := slices.ContainsFunc(events, func(event string) bool { return strings.Contains(own, event) })
		if o["kind"] == "Job" && (matches || (own == "" && len(events) == 0)) {
			jobs = append(jobs, o)
		}
	}
	weight := func(o object) int {
		n, _ := strconv.Atoi(annotation(o, "helm.sh/hook-weight")) // none is 0
		return n
	}
	slices.SortFunc(jobs, func(a, b object) int { return cmp.Compare(weight(a), weight(b)) })
	return jobs
}

// preSync runs the hooks as Argo CD does, which knows no difference between installing and upgrading.
// It returns the first failure.
func (m *machine) preSync(r release) string {
	hooks := maps.Clone(r)
	maps.DeleteFunc(hooks, func(_ string, o object) bool { return !strings.Contains(o.text("metadata/annotations"), "pre-install") })
	m.addSecrets(hooks)
	for _, job := range r.jobs("pre-install", "pre-upgrade") {
		if failure := m.hook(job); failure != "" {
			return failure
		}
	}
	return ""
}

// sync follows Argo CD's order, and repeats a phase until it succeeds. issued are the Secrets that appear
// only after the hooks.
func (m *machine) sync(r release, issued map[string]map[string]string) {
	await := func(what string, run func() string) {
		real.Until(m.t, timeout, what, func() bool {
			failure := run()
			if failure != "" {
				m.t.Log(failure)
			}
			return failure == ""
		})
	}
	await("the PreSync hooks", func() string { return m.preSync(r) })
	m.addSecrets(r)
	maps.Copy(m.secrets, issued)
	m.apply(r)
	for _, job := range append(r.jobs(), r.jobs("post-install", "post-upgrade")...) {
		await(job.text("metadata/name"), func() string { return m.hook(job) })
	}
}

// initFiles runs barnabas init, and returns the Secret for security.secret. All pods have one address here.
func initFiles(t *testing.T) map[string]string {
	out := filepath.Join(t.TempDir(), "cluster")
	real.Run(t, timeout, exec.Command(real.Binary(t), "init", "--nodes=127.0.0.1", "--out", out))
	paths := map[string]string{"admin.properties": "admin.properties"}
	for _, name := range []string{"ca.pem", "node-ca.pem", "bootstrap.credentials"} {
		paths[name] = "node-1/" + name
	}
	for _, pod := range "01234" {
		paths["node-"+string(pod)+".pem"] = "node-1/node.pem"
		paths["server-"+string(pod)+".pem"] = "node-1/server.pem"
	}
	files := map[string]string{}
	for key, path := range paths {
		data, err := os.ReadFile(filepath.Join(out, path))
		must(t, err)
		files[key] = string(data)
	}
	return files
}

const declared = `apply={"secrets": ["billing"], "resources": {
	"topics": [{"name": "orders", "config": {"retention.ms": 604800000}}],
	"users": [{"name": "billing", "acls": [{"resource": {"type": "topic", "name": "orders"},
		"operations": ["write", "describeConfigs"]}]}]}}`

// billing returns a file with the client properties of the declared user.
func (m *machine) billing(trusted string) string {
	path := filepath.Join(m.t.TempDir(), "billing.properties")
	must(m.t, os.WriteFile(path, []byte(`security.protocol=SASL_SSL
		ssl.truststore.type=PEM
		ssl.truststore.location=`+m.dir+`/0/etc/barnabas/`+trusted+`
		sasl.mechanism=SCRAM-SHA-512
		sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
		  username="billing" password="secret";`), 0o600))
	return path
}

func TestHooksNeedNeitherAnInstallationNorLookup(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", everyone+`,config.delegation\.token\.secret\.key=k`)
	m := newMachine(t, release{})
	if failure := m.preSync(r); failure != "" {
		t.Errorf("the PreSync hooks failed: %s", failure)
	}
	m.release = r
	failure := m.preSync(render(t, "--set", "replicas=1,tls.secret=absent,storage.size=30Gi"))
	for _, want := range []string{"check-change failed", "voters from 3 to 1", "protocol from PLAINTEXT to SSL", "changes storage"} {
		contains(t, failure, want)
	}
}

func TestRevertedValuesApplyWithoutPruning(t *testing.T) {
	t.Parallel()
	live := release{}
	for i, topic := range []string{"a", "b", "a"} {
		r := render(t, "--set", "apply.resources.topics[0].name="+topic)
		outOfSync := false
		for key, o := range r {
			outOfSync = outOfSync || !reflect.DeepEqual(o, live[key])
		}
		job := r.jobs()[0]
		_, hasFinished := live["Job/"+job.text("metadata/name")]
		isReplaced := strings.Contains(job.text("metadata/annotations"), `"argocd.argoproj.io/sync-options":"Force=true,Replace=true"`)
		if !outOfSync || (hasFinished && !isReplaced) {
			t.Errorf("Argo CD would run no Job for revision %d", i+1)
		}
		maps.Copy(live, r)
	}
}

// issue stands in for cert-manager, with certificates of the subjects that the chart asks for.
func issue(t *testing.T, r release) map[string]map[string]string {
	files := initFiles(t)
	node := r["Certificate/kafka-node-tls"].text("spec/secretName")
	public := r["Certificate/kafka-server-tls"].text("spec/secretName")
	return map[string]map[string]string{
		node:   {"tls-combined.pem": files["node-0.pem"], "ca.crt": files["node-ca.pem"]},
		public: {"tls-combined.pem": files["server-0.pem"], "ca.crt": files["ca.pem"]},
	}
}

func TestCertManagerIssuesAfterTheHooks(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", "security.certManager=true,replicas=1", "--set-json", declared)
	node, public := r["Certificate/kafka-node-tls"], r["Certificate/kafka-server-tls"]
	node.expect(t, "spec/commonName", "barnabas-node")
	contains(t, node.text("spec/dnsNames"), `"kafka-31.ns.svc"`)
	public.expect(t, "spec/usages", `["digital signature","server auth"]`)
	r["Issuer/"+node.text("spec/issuerRef/name")].expect(t, "spec/ca/secretName", "kafka-node-ca")
	r["Issuer/"+public.text("spec/issuerRef/name")].expect(t, "spec/ca/secretName", "kafka-server-ca")

	issued := issue(t, r)
	for _, admin := range []string{"", "sasl"} {
		r := render(t, "--set", "security.certManager=true,replicas=1,sasl.secret="+admin, "--set-json", declared)
		m := newMachine(t, release{})
		m.secrets["billing"] = map[string]string{"password": "secret"}
		m.sync(r, issued)
		m.await("topics --describe --topic=orders --command-config=" + m.billing("server-tls/ca.crt") + server)
		if failure := m.preSync(r); failure != "" {
			t.Errorf("the PreSync hooks failed: %s", failure)
		}
	}
}
