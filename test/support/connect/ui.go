package connect

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"barnabas/test/support/fixture"
)

// Person is someone who has logged in to the web UI of a cluster's first node. Any goroutine may use it.
type Person struct {
	client     *http.Client
	url, token string
}

// LogIn waits until the UI accepts a password.
func LogIn(c *fixture.Secured, user, password string) *Person {
	c.T().Helper()
	ca, err := os.ReadFile(filepath.Join(c.Out, "ca.pem"))
	fixture.Check(c.T(), err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	p := &Person{client: &http.Client{Transport: transport, Timeout: time.Minute}, url: "https://" + c.Address(1, fixture.UIPort) + "/api/"}

	c.Eventually(func() error {
		response := p.call(http.MethodPost, "login", fmt.Sprintf(`{"user":%q,"password":%q}`, user, password))
		var session struct{ Token string }
		if json.Unmarshal([]byte(strings.TrimPrefix(response, "200 ")), &session) != nil {
			return fmt.Errorf("login of %s = %s, want a token", user, response)
		}
		p.token = session.Token
		return nil
	})
	return p
}

// Get returns the status and body of a path below /api/, as in `200 {...}`, or else the error.
func (p *Person) Get(path string) string { return p.call(http.MethodGet, path, "") }

// Change is Get for a change of a connector of Group.
func (p *Person) Change(change, connector string) string {
	return p.call(http.MethodPost, "change-connector", fmt.Sprintf(`{"change":%q,"cluster":%q,"name":%q}`, change, Group, connector))
}

func (p *Person) call(method, path, body string) string {
	request, err := http.NewRequest(method, p.url+path, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	request.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + p.token}}
	response, err := p.client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}
