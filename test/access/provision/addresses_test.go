//go:build interop

package provision

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestEveryFormOfHostPassesCheckConfig(t *testing.T) {
	t.Parallel()
	hosts := []string{"Kafka1", "k-2.example:19092", "my_k3", "192.0.2.4", "2001:db8::5", "[2001:db8::6]:19092"}
	out := t.TempDir()
	real.Run(t, time.Minute, exec.Command(real.Binary(t), "init", "--fsync", "--out", out, "--nodes", strings.Join(hosts, ",")))
	for i := range hosts {
		check := exec.Command(real.Binary(t), "check-config", "server.properties")
		check.Dir = filepath.Join(out, fmt.Sprint("node-", i+1))
		real.Run(t, time.Minute, check)
	}
}

// uiSession calls the web UI of the first node.
type uiSession struct {
	t       *testing.T
	cluster *fixture.Secured
	Token   string
}

// call sends a GET, or a POST if there is a body, and returns the response's body.
func (s *uiSession) call(path, body string, status int) string {
	s.t.Helper()
	request, err := http.NewRequest(http.MethodGet, "https://"+s.cluster.Address(1, fixture.UIPort)+"/api/"+path, strings.NewReader(body))
	fixture.Check(s.t, err)
	if body != "" {
		request.Method = http.MethodPost
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+s.Token)
	response, err := (&http.Transport{DialTLSContext: s.cluster.DialTLS, DisableKeepAlives: true}).RoundTrip(request)
	fixture.Check(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	fixture.Check(s.t, err)
	if response.StatusCode != status {
		s.t.Fatalf("response of %s = %s %s, want status %d", path, response.Status, text, status)
	}
	return string(text)
}

func adminSession(t *testing.T, c *fixture.Secured, password string) *uiSession {
	t.Helper()
	s := &uiSession{t: t, cluster: c}
	opened := s.call("login", fmt.Sprintf(`{"user":"admin","password":%q}`, password), http.StatusOK)
	fixture.Check(t, json.Unmarshal([]byte(opened), s))
	return s
}

//tier:release runs a cluster for a rarer case
func TestTheUIManagesUsersOnANodeThatCannotReachItsPublicAddress(t *testing.T) {
	t.Parallel()
	c := fixture.NewSecured(t, 1, nil)
	n := c.Node(1)
	// The node listens on 127.0.0.2. Its certificate is for 127.0.0.1.
	startAs := func(publicMachine int) {
		internal := ",INTERNAL://" + c.Address(1, fixture.InternalPort)
		n.Properties = []string{
			"listeners=CLIENT://" + c.Address(2, fixture.ClientPort) + internal + ",CONTROLLER://" + n.Controller,
			"advertised.listeners=CLIENT://" + c.Address(publicMachine, fixture.ClientPort) + internal,
			"schema.registry.listen=" + c.Address(2, fixture.RegistryPort),
		}
		c.Launch(n)
		n.UntilRunning(time.Minute, "starts", func() bool { return strings.Contains(n.Output(), "is ready") })
	}
	startAs(1)
	s := adminSession(t, c, c.Password)
	s.call("subjects", "", http.StatusOK)
	fixture.Contains(t, s.call("alter-user", `{"name":"app","password":"p","create":true}`, http.StatusOK), "SCRAM-SHA-512")
	fixture.Contains(t, s.call("alter-user", `{"name":"app","password":"q","create":true}`, http.StatusBadRequest), "exists")
	fixture.Contains(t, s.call("alter-user", `{"name":"admin","confirm":"admin","mechanism":"SCRAM-SHA-512"}`, http.StatusBadRequest), "lock you out")

	reader := adminSession(t, c, c.Password)
	reader.call("users", "", http.StatusOK)
	s.call("alter-user", `{"name":"admin","password":"new","revoke":true}`, http.StatusOK)
	s.call("alter-user", `{"name":"admin","password":"old"}`, http.StatusUnauthorized)
	reader.call("users", "", http.StatusUnauthorized)
	s = adminSession(t, c, "new")
	fixture.Contains(t, s.call("alter-user", `{"name":"app","confirm":"app"}`, http.StatusOK), "Deleted user app")

	n.Stop()
	startAs(3)
	fixture.Contains(t, s.call("login", `{"user":"admin","password":"new"}`, http.StatusBadGateway), "certificate", "127.0.0.3")
}
