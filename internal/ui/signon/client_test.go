package signon

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/openid"

	"github.com/golang-jwt/jwt/v5"
)

const redirectURI = "https://ui.example/"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newClient takes changes to the provider's properties as names and values in turn.
func newClient(t *testing.T, p *openid.Provider, changes ...string) *Client {
	t.Helper()
	properties := p.Properties()
	for pair := range slices.Chunk(changes, 2) {
		properties[pair[0]] = pair[1]
	}
	c, err := New(properties, config.JVMOptions{})
	must(t, err)
	return c
}

func signIn(t *testing.T, c *Client, p *openid.Provider) (Tokens, error) {
	start, err := c.Begin(t.Context(), redirectURI)
	if err != nil {
		return Tokens{}, err
	}
	_, tokens, err := c.Finish(t.Context(), start.Attempt, p.SignIn(start.LoginURL, "alice"))
	return tokens, err
}

// checkFailure also checks invariant 2.
func checkFailure(t *testing.T, p *openid.Provider, err error, want string) *Error {
	t.Helper()
	failure, ok := errors.AsType[*Error](err)
	if !ok {
		t.Fatalf("error = %v, want an *Error with %q", err, want)
	}

	text := failure.Message + " " + failure.Hint
	if !strings.Contains(text, want) {
		t.Errorf("error = %q, want %q in it", text, want)
	}
	for _, secret := range p.Secrets() {
		if strings.Contains(text, secret) {
			t.Errorf("error = %q, want it without the secret %q", text, secret)
		}
	}
	return failure
}

func checkNothingWasSentTwice(t *testing.T, p *openid.Provider) {
	t.Helper()
	received := p.Received()
	if distinct := slices.Compact(slices.Sorted(slices.Values(received))); len(distinct) != len(received) {
		t.Errorf("the provider received %q, want each at most once", received)
	}
}

func at(path string, respond http.HandlerFunc) openid.Behavior {
	return openid.Behavior{Intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, path) {
			return false
		}
		respond(w, r)
		return true
	}}
}

func TestEachStepOfASessionMayReachAnotherClient(t *testing.T) {
	for _, inForm := range []bool{false, true} {
		p := openid.Start(t)
		p.Set(openid.Behavior{SecretInForm: inForm, Groups: map[string][]string{"alice": {"a", "b"}}})

		start, err := newClient(t, p, parametersKey, "prompt=consent").Begin(t.Context(), redirectURI)
		must(t, err)
		if !strings.Contains(start.LoginURL, "prompt=consent") || start.LogoutURL != p.URL+"/logout?client_id=barnabas" {
			t.Errorf("start = %+v, want prompt=consent in the login URL, and only the client in the logout URL", start)
		}
		_, first, err := newClient(t, p).Finish(t.Context(), start.Attempt, p.SignIn(start.LoginURL, "alice"))
		must(t, err)

		p.Set(openid.Behavior{SecretInForm: inForm, Claims: jwt.MapClaims{"realm": map[string]any{"roles": []string{"c"}}}})
		second, err := newClient(t, p).Renew(t.Context(), first.Renewal)
		must(t, err)
		for token, want := range map[string]string{first.Session: "groups: a, b", second.Session: "realm.roles: c"} {
			person, _, valid := newClient(t, p).Open(token)
			if !valid || person.Name != "alice" || person.Subject != "id-of-alice" || !slices.Equal(person.Lists(), []string{want}) {
				t.Errorf("person = %s (%s) with %q, valid = %t, want alice with %q", person.Name, person.Subject, person.Lists(), valid, want)
			}
		}

		name, err := newClient(t, p).End(t.Context(), second.Renewal)
		if err != nil || name != "alice" {
			t.Errorf("End = %q, %v, want alice", name, err)
		}
		_, err = newClient(t, p).Renew(t.Context(), second.Renewal)
		checkFailure(t, p, err, "invalid_grant")
		checkNothingWasSentTwice(t, p)
	}
}

func TestAResponseCountsOnlyOnceAndOnlyForItsOwnAttempt(t *testing.T) {
	p := openid.Start(t)
	c := newClient(t, p)
	own, err := c.Begin(t.Context(), redirectURI)
	must(t, err)
	other, err := c.Begin(t.Context(), redirectURI)
	must(t, err)
	response := p.SignIn(own.LoginURL, "alice")

	for _, foreign := range [][2]string{{other.Attempt, response}, {"", response}, {"", "code=x"}, {own.Attempt, "code=x"}} {
		_, _, err = c.Finish(t.Context(), foreign[0], foreign[1])
		checkFailure(t, p, err, "does not belong to a login")
	}
	if received := p.Received(); len(received) != 0 {
		t.Errorf("the provider received %q, want no code with a foreign state", received)
	}

	// PKCE stops a code that was moved into the response of another attempt.
	moved, err := url.ParseQuery(p.SignIn(other.LoginURL, "mallory"))
	must(t, err)
	genuine, err := url.ParseQuery(response)
	must(t, err)
	moved.Set("state", genuine.Get("state"))
	_, _, err = c.Finish(t.Context(), own.Attempt, moved.Encode())
	checkFailure(t, p, err, "invalid_grant")

	_, _, err = c.Finish(t.Context(), own.Attempt, "error=access_denied&state="+genuine.Get("state"))
	checkFailure(t, p, err, "assign you to this application")

	_, _, err = c.Finish(t.Context(), own.Attempt, response)
	must(t, err)
	_, _, err = c.Finish(t.Context(), own.Attempt, response)
	checkFailure(t, p, err, "invalid_grant")
}

func TestEachFailureOfALoginSaysWhatToCorrect(t *testing.T) {
	claims := func(name string, value any) openid.Behavior {
		return openid.Behavior{Claims: jwt.MapClaims{name: value}}
	}
	metadata := func(name string, value any) openid.Behavior {
		return openid.Behavior{Metadata: map[string]any{name: value}}
	}
	for name, c := range map[string]struct {
		behavior openid.Behavior
		settings []string
		want     string
	}{
		"wrong secret":            {settings: []string{secretKey, "another-long-secret"}, want: secretKey},
		"secret in quotes":        {settings: []string{secretKey, `"another-long-secret"`}, want: "is in quotes"},
		"variable as secret":      {settings: []string{secretKey, "${OIDC_CLIENT_SECRET}"}, want: "looks like a variable"},
		"other issuer":            {behavior: metadata("issuer", "https://other.example"), want: `calls itself "https://other.example"`},
		"issuer of many tenants":  {behavior: metadata("issuer", "https://login.example/{tenantid}/v2.0"), want: "to https://login.example/TENANT/v2.0"},
		"no provider there":       {behavior: at("/.well-known", http.NotFound), want: "Check " + issuerKey},
		"script as login page":    {behavior: metadata("authorization_endpoint", "javascript:alert(1)"), want: "not an https URL"},
		"unencrypted endpoint":    {behavior: metadata("token_endpoint", "ftp://127.0.0.1/token"), want: "not an https URL"},
		"no secrets":              {behavior: metadata("token_endpoint_auth_methods_supported", []string{"none"}), want: "takes no client secret"},
		"other keys":              {behavior: metadata("jwks_uri", openid.Start(t).URL+"/keys"), want: "failed to verify signature"},
		"token of another client": {behavior: claims("aud", "other"), want: `expected audience "barnabas"`},
		"token shared with us":    {behavior: claims("azp", "other"), want: `issued to the client "other"`},
		"token of another issuer": {behavior: claims("iss", "https://other.example"), want: "different provider"},
		"token of another login":  {behavior: claims("nonce", "other"), want: "nonce"},
		"redirected request": {want: "307", behavior: at("/token", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/token", http.StatusTemporaryRedirect)
		})},
		"secret in the error": {want: "[hidden]", behavior: at("/token", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(`{"error":"invalid_client","error_description":"` + openid.ClientSecret + `"}`))
		})},
	} {
		t.Run(name, func(t *testing.T) {
			p := openid.Start(t)
			p.Set(c.behavior)
			_, err := signIn(t, newClient(t, p, c.settings...), p)
			checkFailure(t, p, err, c.want)
			checkNothingWasSentTwice(t, p)
		})
	}
}

func TestOnlyTheBrokersSayThatGroupsWereLeftOut(t *testing.T) {
	p := openid.Start(t)
	p.Set(openid.Behavior{Claims: jwt.MapClaims{"_claim_names": map[string]string{"address": "source"},
		"_claim_sources": map[string]any{"source": struct{}{}}}})
	c := newClient(t, p)
	tokens, err := signIn(t, c, p)
	must(t, err)

	person, _, _ := c.Open(tokens.Session)
	checkFailure(t, p, c.Rejection(person, errors.New(`{"status":"invalid_token"}`)), "sasl.oauthbearer.expected.audience")
}

func TestAPrivateCAMustBeNamed(t *testing.T) {
	p := openid.StartTLS(t)
	_, err := signIn(t, newClient(t, p), p)
	checkFailure(t, p, err, "oidc.ssl.truststore.location")

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})
	_, err = signIn(t, newClient(t, p, "oidc.ssl.truststore.type", "PEM", "oidc.ssl.truststore.certificates", string(ca)), p)
	must(t, err)
}

func TestARenewalIsRetriableOnlyIfItsTokenWasNotSent(t *testing.T) {
	stopped := openid.Start(t)
	stopped.Close()
	fail := func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.PostFormValue("refresh_token"), http.StatusServiceUnavailable)
	}
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

	for name, c := range map[string]struct {
		behavior             openid.Behavior
		retriable, undecided bool
	}{
		"provider down":       {behavior: at("/", fail), retriable: true},
		"keys unavailable":    {behavior: at("/keys", fail), retriable: true},
		"endpoint refuses":    {behavior: openid.Behavior{Metadata: map[string]any{"token_endpoint": stopped.URL}}, retriable: true},
		"endpoint fails":      {behavior: at("/token", fail), undecided: true},
		"response lost":       {behavior: at("/token", hangUp), undecided: true},
		"another's ID token":  {behavior: openid.Behavior{Claims: jwt.MapClaims{"sub": "id-of-bob"}}},
		"client was disabled": {behavior: openid.Behavior{SecretInForm: true, Metadata: map[string]any{"token_endpoint_auth_methods_supported": nil}}},
	} {
		t.Run(name, func(t *testing.T) {
			p := openid.Start(t)
			client := newClient(t, p)
			tokens, err := signIn(t, client, p)
			must(t, err)

			p.Set(c.behavior)
			_, err = client.Renew(t.Context(), tokens.Renewal)
			failure := checkFailure(t, p, err, "provider")
			if failure.Retriable != c.retriable || failure.Undecided != c.undecided {
				t.Errorf("error = %+v, want retriable = %t and undecided = %t", *failure, c.retriable, c.undecided)
			}

			if c.retriable {
				p.Set(openid.Behavior{})
				_, err = client.Renew(t.Context(), tokens.Renewal)
				must(t, err)
			}
			checkNothingWasSentTwice(t, p)
		})
	}
}

func TestOnlyAnUnchangedSessionTokenOfTheSameSecretOpens(t *testing.T) {
	p := openid.Start(t)
	c := newClient(t, p)
	tokens, err := signIn(t, c, p)
	must(t, err)
	sealed, err := base64.RawURLEncoding.DecodeString(tokens.Session)
	must(t, err)

	invalid := []string{tokens.Renewal, tokens.Session + "A"}
	for i := range sealed {
		changed := slices.Clone(sealed)
		changed[i] ^= 1
		invalid = append(invalid, base64.RawURLEncoding.EncodeToString(changed), base64.RawURLEncoding.EncodeToString(sealed[:i]))
	}
	for _, token := range invalid {
		if _, _, valid := c.Open(token); valid {
			t.Errorf("%q opens, want only %q to", token, tokens.Session)
		}
	}

	changed := newClient(t, p, secretKey, "another-long-secret")
	if _, _, valid := changed.Open(tokens.Session); valid {
		t.Error("the session opens with another secret, want it ended")
	}
	_, err = changed.Renew(t.Context(), tokens.Renewal)
	checkFailure(t, p, err, "session has ended")
	_, err = c.Renew(t.Context(), tokens.Session)
	checkFailure(t, p, err, "session has ended")
}

func TestTokensExpire(t *testing.T) {
	c := newClient(t, openid.Start(t))
	for _, want := range []struct {
		idToken, age     time.Duration
		refreshToken     string
		session, renewal time.Duration
	}{
		{idToken: time.Minute, refreshToken: "r", session: time.Minute, renewal: time.Hour},
		{idToken: 24 * time.Hour, refreshToken: "r", session: 5 * time.Minute, renewal: time.Hour},
		{idToken: 24 * time.Hour, refreshToken: "r", age: 12*time.Hour - time.Minute, session: time.Minute, renewal: time.Minute},
		{idToken: 24 * time.Hour, session: time.Hour},
		{idToken: 10 * time.Minute, session: 10 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			tokens := c.issue(grant{lifetime: want.idToken, refreshToken: want.refreshToken}, time.Now().Add(-want.age))

			var session, renewable time.Duration
			for range 2 * 60 {
				if _, _, valid := c.Open(tokens.Session); valid {
					session += time.Minute
				}
				if _, valid := c.sealer.open(forRenewal, tokens.Renewal, new(renewal)); valid {
					renewable += time.Minute
				}
				<-time.After(time.Minute)
			}
			if session != want.session || tokens.LifetimeMs != session.Milliseconds() || renewable != want.renewal {
				t.Errorf("the session token lasts %v (announced: %d ms) and the renewal token %v, want %+v", session, tokens.LifetimeMs, renewable, want)
			}
		})
	}
}

func TestRenewalsDoNotProlongASessionBeyondTwelveHours(t *testing.T) {
	p := openid.Start(t)
	c := newClient(t, p)
	tokens, err := signIn(t, c, p)
	must(t, err)

	// The person signed in almost twelve hours ago, and has renewed the session ever since.
	var r renewal
	c.sealer.open(forRenewal, tokens.Renewal, &r)
	end := time.Now().Add(2 * time.Minute)
	r.Started = end.Add(-12 * time.Hour)
	tokens.Renewal = c.sealer.seal(forRenewal, r, end)

	for n := 1; n <= 2; n++ {
		tokens, err = c.Renew(t.Context(), tokens.Renewal)
		must(t, err)
		_, sessionEnd, _ := c.Open(tokens.Session)
		renewalEnd, _ := c.sealer.open(forRenewal, tokens.Renewal, new(renewal))
		if sessionEnd.Sub(end).Abs() > time.Second || renewalEnd.Sub(end).Abs() > time.Second {
			t.Fatalf("after renewal %d, the session token ends at %v and the renewal token at %v, want both at %v", n, sessionEnd, renewalEnd, end)
		}
	}

	_, err = c.Renew(t.Context(), c.sealer.seal(forRenewal, r, time.Now().Add(-time.Second)))
	checkFailure(t, p, err, "session has ended")
}

func TestSettingsAreCheckedWithoutTheProvider(t *testing.T) {
	if c, err := New(map[string]string{"sasl.mechanism": "PLAIN"}, config.JVMOptions{}); c != nil || err != nil {
		t.Errorf("New without oidc.* = %v, %v, want neither a client nor an error", c, err)
	}

	valid := map[string]string{issuerKey: "https://idp.invalid", clientIDKey: "ui", secretKey: "0123456789abcdef"}
	for change, want := range map[string]string{
		"oidc.scope=openid groups":                 "",
		"oidc.issuer=":                             "https URL",
		"oidc.issuer=http://idp.invalid":           "https URL",
		"oidc.issuer=https://u:p@idp.invalid":      "without credentials",
		"oidc.client.id=":                          "oidc.client.id is not set",
		"oidc.client.secret=":                      "at least 16",
		"oidc.client.secret=0123456789abcde":       "at least 16",
		"oidc.scope=openid,email":                  "separated by spaces",
		"oidc.scopes=openid":                       "unknown property oidc.scopes",
		"oidc.login.parameters=state=x":            "state is set by the UI",
		"oidc.login.parameters=a=1&a=2":            "more than once",
		"oidc.login.parameters=%":                  "expected NAME=VALUE",
		"oidc.ssl.truststore.location=missing.pem": "missing.pem",
	} {
		properties := maps.Clone(valid)
		name, value, _ := strings.Cut(change, "=")
		properties[name] = value

		got := ""
		if _, err := New(properties, config.JVMOptions{}); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "0123456789") {
			t.Errorf("error with %s = %q, want %q, and no secret", change, got, want)
		}
	}
}
