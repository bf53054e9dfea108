//go:build interop

package provision

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

// fetch sends an HTTPS request. token may be "".
func fetch(t *testing.T, method, url, body, token string) (status int, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "https://"+url, strings.NewReader(body))
	fixture.Check(t, err)
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	// The UI may show its previous certificate for some seconds, so it is not verified.
	transport := http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	fixture.Check(t, err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	fixture.Check(t, err)
	return response.StatusCode, string(data)
}

// logInToUI returns a function that gets a page of the first node's UI as the admin.
func logInToUI(t *testing.T, c *fixture.Secured) (get func(path string) string) {
	ui := c.Address(1, fixture.UIPort)
	send := func(method, path, body, token string) string {
		status, text := fetch(t, method, ui+path, body, token)
		if status != http.StatusOK {
			t.Fatalf("response of %s = %d %s, want 200", path, status, text)
		}
		return text
	}
	var session struct{ Token string }
	login := send("POST", "/api/login", fmt.Sprintf(`{"user":"admin","password":%q}`, c.Password), "")
	fixture.Check(t, json.Unmarshal([]byte(login), &session))
	return func(path string) string { return send("GET", path, "", session.Token) }
}
