//go:build interop

package chart

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

// served are the kinds of the fake API server, by the path of their group.
var served = map[string][]string{
	"api/v1":                            {"ConfigMap", "Secret", "Service", "ServiceAccount", "PersistentVolumeClaim"},
	"apis/apps/v1":                      {"StatefulSet"},
	"apis/networking.k8s.io/v1":         {"NetworkPolicy"},
	"apis/policy/v1":                    {"PodDisruptionBudget"},
	"apis/batch/v1":                     {"Job"},
	"apis/rbac.authorization.k8s.io/v1": {"Role", "RoleBinding"},
}

// withLookup returns the options with which Helm's lookup finds these objects of the group v1, in a fake API server.
func withLookup(t *testing.T, objects ...object) []string {
	plural := func(kind string) string { return strings.ToLower(kind) + "s" }
	pages := map[string]any{
		"/version": object{"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
		"/api":     object{"versions": []string{"v1"}},
	}
	var groups []object
	for path, kinds := range served {
		_, groupVersion, _ := strings.Cut(path, "/")
		var resources []object
		for _, kind := range kinds {
			resources = append(resources, object{"name": plural(kind), "kind": kind, "namespaced": true})
		}
		pages["/"+path] = object{"groupVersion": groupVersion, "resources": resources}
		if group, ok := strings.CutSuffix(groupVersion, "/v1"); ok {
			groups = append(groups, object{"name": group, "versions": []object{{"groupVersion": groupVersion, "version": "v1"}}})
		}
	}
	pages["/apis"] = object{"groups": groups}
	for _, o := range append(objects, existing("ConfigMap", "kube-root-ca.crt")) {
		pages[fmt.Sprintf("/api/v1/namespaces/ns/%s/%s", plural(o.text("kind")), o.text("metadata/name"))] = o
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if pages[r.URL.Path] == nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		json.NewEncoder(w).Encode(pages[r.URL.Path])
	}))
	t.Cleanup(server.Close)
	return []string{"--dry-run=server", "--disable-openapi-validation", "--take-ownership", "--kube-apiserver", server.URL}
}

// existing returns an object whose data has these keys.
func existing(kind, name string, keys ...string) object {
	data := object{}
	for _, key := range keys {
		data[key] = ""
	}
	return object{"apiVersion": "v1", "kind": kind, "metadata": object{"name": name}, "data": data}
}

// usersSecrets are those that the tests' values name.
func usersSecrets() []object {
	files := []string{"ca.pem", "node-ca.pem", "bootstrap.credentials", "admin.properties"}
	for pod := range 5 {
		files = append(files, fmt.Sprintf("node-%d.pem", pod), fmt.Sprintf("server-%d.pem", pod))
	}
	return []object{
		existing("Secret", "init", files...), existing("Secret", "tls", "tls-combined.pem", "ca.crt"),
		existing("Secret", "sasl", "password"), existing("Secret", "ui", "token", "client.properties"),
		existing("Secret", "backup", "access-key-id", "secret-access-key", "encryption-secret"),
	}
}

// over returns the options for an upgrade of a release by Helm.
func over(t *testing.T, installed release) []string {
	return withLookup(t, append(usersSecrets(), installed["ConfigMap/kafka-state"])...)
}

func renderPrevious(t *testing.T, values string) release {
	source, _ := real.ReleaseAt(t, real.PreviousRelease)
	dir := filepath.Join(source, "packaging/chart")
	return parse(t, real.Run(t, timeout, real.Helm(t, "template", "kafka", dir, "--namespace=ns", "--set", values)))
}

// expectSame fails unless two releases have the same objects.
func expectSame(t *testing.T, got, want release) {
	t.Helper()
	for key, o := range want {
		object{"o": got[key]}.expect(t, "o", object{"o": o}.text("o"))
	}
	for key := range got {
		if want[key] == nil {
			t.Errorf("%s is rendered, want no new object", key)
		}
	}
}

func TestFixedValuesCannotChange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ installed, values, want string }{
		{everyone, "replicas=1", "replicas: 1 would change the number of voters"},
		{everyone, "tls.secret=tls", "tls.secret, sasl.secret: the nodes use PLAINTEXT"},
		{everyone, "storage.size=30Gi", "storage: Kubernetes cannot change it"},
		{"replicas=3", everyone, "the nodes use certificates from the chart"},
		{"security.secret=init", "replicas=3", "the nodes use certificates from init"},
	} {
		_, stderr, _ := template(t, append(over(t, render(t, "--set", c.installed)), "--set", c.values)...)
		contains(t, stderr, c.want)
	}
}

func TestAnUpgradeKeepsTheProtocolAndTheMetricsPolicy(t *testing.T) {
	t.Parallel()
	for _, values := range []string{"replicas=3", "tls.secret=tls", secure, "security.secret=init"} {
		values += ",image.tag=same"
		old := renderPrevious(t, values)
		expectSame(t, render(t, append(over(t, old), "--set", values)...), old)
		expectSame(t, render(t, "--set", values+","+everyone), old)
	}

	three := render(t)
	five := render(t, append(over(t, three), "--set=replicas=5")...)
	five["StatefulSet/kafka"].expect(t, "spec/template", three["StatefulSet/kafka"].text("spec/template"))
	five["NetworkPolicy/kafka"].expect(t, "spec", three["NetworkPolicy/kafka"].text("spec"))
}

func TestWithoutLookupAnUpgradeNamesTheValueThatKeepsTheCluster(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ values, want, added string }{
		{"replicas=3", "add the value security.allowEveryone=true", everyone},
		{secure, "list those that may in monitoring.from", "monitoring.from[0].ipBlock.cidr=10.0.0.0/8"},
	} {
		m := newMachine(t, renderPrevious(t, c.values))
		firstHook := func(values string) string {
			return m.hook(render(t, "--set", values).jobs("pre-install", "pre-upgrade")[0])
		}
		contains(t, firstHook(c.values), c.want)
		if failure := firstHook(c.values + "," + c.added); failure != "" {
			t.Errorf("with %s: %s, want no failure", c.added, failure)
		}
	}
}

func TestANewInstallationRejectsTLSWithoutLogins(t *testing.T) {
	t.Parallel()
	const want = "tls.secret: it only encrypts"
	_, stderr, _ := template(t, append(withLookup(t, usersSecrets()...), "--set", variants["tls"])...)
	contains(t, stderr, want)
	render(t, append(withLookup(t, usersSecrets()...), "--set", variants["tls"]+`,config.ssl\.client\.auth=required`)...)

	r := render(t, "--set", variants["tls"])
	contains(t, newMachine(t, release{}).preSync(r), want)
	if failure := newMachine(t, r).hook(r["Job/kafka-check-change"]); failure != "" {
		t.Errorf("an installed release: %s, want no failure", failure)
	}
}

func TestKeptVolumesGetNoNewSecrets(t *testing.T) {
	t.Parallel()
	volume := existing("PersistentVolumeClaim", "data-kafka-0")
	_, stderr, _ := template(t, withLookup(t, volume)...)
	contains(t, stderr, "data-kafka-0 remains from an earlier cluster")
	render(t, withLookup(t, volume, existing("Secret", "kafka-init"))...)
}
