//go:build interop

package chart

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"strings"
	"testing"

	"barnabas/test/support/openid"
)

func TestSingleSignOnWorksWithAndWithoutAPrivateCA(t *testing.T) {
	t.Parallel()
	provider := openid.StartTLS(t)
	provider.Set(openid.Behavior{Groups: map[string][]string{"alice": {"payments"}}})
	values := "security.secret=init,replicas=1,ui.login=true,ui.signOn.clientId=barnabas,ui.signOn.secret=sign-on," +
		"ui.signOn.issuer=" + provider.URL + ",ui.signOn.jwksUrl=" + provider.URL + "/keys"

	m := newMachine(t, release{})
	m.secrets["init"] = initFiles(t)
	m.secrets["sign-on"] = map[string]string{"client-secret": openid.ClientSecret}
	m.secrets["ca"] = map[string]string{"ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}))}
	m.sync(render(t, "--set", values+",ui.signOn.caSecret=ca,ui.signOn.loginParameters=prompt=consent"), nil)
	m.run("topics create cards" + asAdmin)
	m.run("acls add --allow-principal=Group:payments --operation=Read --topic=cards" + asAdmin)

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(m.secrets["init"]["ca.pem"]))
	browser := http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	ui := "https://" + m.address("0", "8080") + "/"
	var state struct{ LoginURL, Attempt, Session string }
	call := func(method, path, body string) string {
		request, err := http.NewRequestWithContext(t.Context(), method, ui+"api/"+path, strings.NewReader(body))
		must(t, err)
		request.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + state.Session}}
		response, err := browser.Do(request)
		must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		must(t, err)
		must(t, json.Unmarshal(text, &state))
		return string(text)
	}

	begin := `{"redirectUri":"` + ui + `"}`
	contains(t, call(http.MethodPost, "sign-on/begin", begin), "prompt=consent")
	finish := `{"attempt":"` + state.Attempt + `","query":"` + provider.SignIn(state.LoginURL, "alice") + `"}`
	contains(t, call(http.MethodPost, "sign-on/finish", finish), "renewal")
	contains(t, call(http.MethodGet, "topics", ""), "cards")

	// With the system's CAs, the pod starts and says why it does not trust this provider.
	m.pods[0].Stop()
	m.release = render(t, "--set", values)
	m.start(0)
	m.pods[0].UntilRunning(timeout, "the pod serves", func() bool { return strings.Contains(m.pods[0].Output(), "web UI  ") })
	contains(t, call(http.MethodPost, "sign-on/begin", begin), "private CA")
}
