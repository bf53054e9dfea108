package real

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Keycloak is an identity provider on loopback, with a database of its own.
type Keycloak struct {
	*Process
	URL string
	t   testing.TB
}

// StartKeycloak starts a server that has only the realm master. That takes about 30 CPU seconds and 550 MB.
func StartKeycloak(t testing.TB) *Keycloak {
	t.Helper()
	home := filepath.Join(Cache(), "keycloak")
	need(t, "Keycloak", filepath.Join(home, ".complete"))

	// test/setup has created the tables and the administrator, which takes longer than a start.
	database := t.TempDir()
	check(t, os.CopyFS(database, os.DirFS(filepath.Join(home, "data", "h2"))))

	port := FreePort(t)
	k := &Keycloak{URL: "http://127.0.0.1:" + port, t: t}

	// This is what kc.sh runs. It does so as a child, which would outlive a kill of the script.
	cmd := exec.Command(need(t, "Java", "java"), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m",
		"--add-opens=java.base/java.util=ALL-UNNAMED", "--add-opens=java.base/java.util.concurrent=ALL-UNNAMED",
		"--add-opens=java.base/java.security=ALL-UNNAMED", "--add-opens=java.base/java.lang=ALL-UNNAMED",
		"-Djava.util.concurrent.ForkJoinPool.common.threadFactory=io.quarkus.bootstrap.forkjoin.QuarkusForkJoinWorkerThreadFactory",
		"-Djava.util.logging.manager=org.jboss.logmanager.LogManager", "-Dkc.home.dir="+home,
		"-cp", filepath.Join(home, "lib", "quarkus-run.jar"), "io.quarkus.bootstrap.runner.QuarkusEntryPoint",
		"start", "--optimized", "--cache=local", "--http-enabled=true", "--http-host=127.0.0.1", "--http-port="+port, "--hostname="+k.URL)
	cmd.Env = append(os.Environ(), "KC_DB_URL=jdbc:h2:file:"+filepath.Join(database, "keycloakdb")+";NON_KEYWORDS=VALUE")
	k.Process = Start(t, "keycloak", cmd)

	k.UntilRunning(10*time.Minute, "Keycloak serves its first realm", func() bool {
		response, err := http.Get(k.URL + "/realms/master")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return k
}

// Admin sends JSON to a path below /admin/realms, and decodes the response into result unless that is nil.
// A failure does not stop the test, so any goroutine may call it.
func (k *Keycloak) Admin(method, path, body string, result any) {
	k.t.Helper()
	login := url.Values{"grant_type": {"password"}, "client_id": {"admin-cli"}, "username": {"root"}, "password": {"root"}}
	var token struct {
		Access string `json:"access_token"`
	}
	form := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	k.send(http.MethodPost, "/realms/master/protocol/openid-connect/token", form, login.Encode(), &token)

	header := http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token.Access}}
	k.send(method, "/admin/realms"+path, header, body, result)
}

func (k *Keycloak) send(method, path string, header http.Header, body string, result any) {
	k.t.Helper()
	request, err := http.NewRequestWithContext(k.t.Context(), method, k.URL+path, strings.NewReader(body))
	if err != nil {
		k.t.Error(err)
		return
	}
	request.Header = header
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		k.t.Error(err)
		return
	}
	defer response.Body.Close()

	data, err := io.ReadAll(response.Body)
	if err == nil && result != nil {
		err = json.Unmarshal(data, result)
	}
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		k.t.Errorf("Keycloak's response to %s %s = %s %s (%v), want success", method, path, response.Status, data, err)
	}
}
