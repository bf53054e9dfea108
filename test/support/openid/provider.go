// Package openid is an OpenID Connect provider on loopback, for tests that need only Go.
// It signs in whoever is named, without a password. Its codes and refresh tokens work once.
package openid

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// The one client that a Provider knows. The secret has characters that need escaping.
const (
	ClientID     = "barnabas"
	ClientSecret = "a secret+for/tests:only"
)

// Behavior is what a test can change. The zero value is an ordinary provider.
type Behavior struct {
	Groups         map[string][]string // by user
	Claims         jwt.MapClaims       // replace those of each ID token
	Metadata       map[string]any      // replaces that of the discovery document
	SecretInForm   bool                // takes client_secret_post in place of client_secret_basic
	NoRefreshToken bool
	// Intercept sees each request first, and reports whether it has responded.
	Intercept func(http.ResponseWriter, *http.Request) bool
}

// Provider is a running provider. Its URL is the issuer, and its keys are at /keys.
type Provider struct {
	*httptest.Server
	t   testing.TB
	key *ecdsa.PrivateKey

	mu struct {
		sync.Mutex
		behavior Behavior
		grants   map[string]url.Values // the login's parameters, by unused code or refresh token
		received []string              // the codes and refresh tokens that were sent to /token
		issued   []string              // all codes and tokens
	}
}

// Start returns a provider that serves plain HTTP until the test ends.
func Start(t testing.TB) *Provider { return start(t, httptest.NewServer) }

// StartTLS is Start with HTTPS, and a certificate that no system trusts.
func StartTLS(t testing.TB) *Provider { return start(t, httptest.NewTLSServer) }

func start(t testing.TB, newServer func(http.Handler) *httptest.Server) *Provider {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	p := &Provider{t: t, key: key}
	p.mu.grants = map[string]url.Values{}
	p.Server = newServer(http.HandlerFunc(p.serve))
	t.Cleanup(p.Close)
	return p
}

// Properties returns the settings of a UI for this provider.
func (p *Provider) Properties() map[string]string {
	return map[string]string{"oidc.issuer": p.URL, "oidc.client.id": ClientID, "oidc.client.secret": ClientSecret}
}

// Set replaces the provider's behavior.
func (p *Provider) Set(b Behavior) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.behavior = b
}

// Received returns each code and refresh token that has reached the token endpoint, in order.
func (p *Provider) Received() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.mu.received)
}

// Secrets returns the client secret, and every code and token that the provider has issued.
func (p *Provider) Secrets() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append(slices.Clone(p.mu.issued), ClientSecret)
}

// SignIn does what a person does at a login URL, and returns the query with which the browser comes back.
func (p *Provider) SignIn(loginURL, user string) string {
	p.t.Helper()
	u, err := url.Parse(loginURL)
	if err != nil {
		p.t.Fatal(err)
	}
	login := u.Query()
	for name, want := range map[string]string{"client_id": ClientID, "response_type": "code", "code_challenge_method": "S256"} {
		if login.Get(name) != want {
			p.t.Fatalf("%s of the login URL %s = %q, want %q", name, loginURL, login.Get(name), want)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	login.Set("user", user)
	return url.Values{"code": {p.grantLocked(login)}, "state": {login.Get("state")}}.Encode()
}

func (p *Provider) grantLocked(login url.Values) string {
	credential := rand.Text()
	p.mu.grants[credential] = login
	p.mu.issued = append(p.mu.issued, credential)
	return credential
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	b := p.mu.behavior
	if r.URL.Path == "/token" {
		p.mu.received = append(p.mu.received, r.PostFormValue("code")+r.PostFormValue("refresh_token"))
	}
	p.mu.Unlock()
	if b.Intercept != nil && b.Intercept(w, r) {
		return
	}

	status, response := p.respond(b, r)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(response) // fails only if the client has gone
}

func (p *Provider) respond(b Behavior, r *http.Request) (status int, response any) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch path := r.URL.Path; {
	case path == "/.well-known/openid-configuration":
		return http.StatusOK, p.metadata(b)
	case path == "/keys":
		return http.StatusOK, p.keys()
	case path != "/token" && path != "/revoke":
		return http.StatusNotFound, nil
	case !authenticates(b, r):
		return http.StatusUnauthorized, map[string]string{"error": "invalid_client"}
	case path == "/revoke":
		delete(p.mu.grants, r.PostFormValue("token"))
		return http.StatusOK, nil
	}
	return p.redeemLocked(b, r)
}

func (p *Provider) metadata(b Behavior) map[string]any {
	method := "client_secret_basic"
	if b.SecretInForm {
		method = "client_secret_post"
	}

	metadata := map[string]any{
		"issuer": p.URL, "authorization_endpoint": p.URL + "/login", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
		"revocation_endpoint": p.URL + "/revoke", "end_session_endpoint": p.URL + "/logout",
		"id_token_signing_alg_values_supported": []string{"ES256"}, "token_endpoint_auth_methods_supported": []string{method},
	}
	maps.Copy(metadata, b.Metadata)
	return metadata
}

func (p *Provider) keys() any {
	point, _ := p.key.PublicKey.Bytes() // 0x04, X and Y; a generated key is valid
	encode := base64.RawURLEncoding.EncodeToString
	key := map[string]string{"kty": "EC", "crv": "P-256", "use": "sig", "kid": "only", "x": encode(point[1:33]), "y": encode(point[33:])}
	return map[string]any{"keys": []any{key}}
}

func authenticates(b Behavior, r *http.Request) bool {
	if b.SecretInForm {
		return r.PostFormValue("client_id") == ClientID && r.PostFormValue("client_secret") == ClientSecret
	}
	id, secret, _ := r.BasicAuth()
	return id == ClientID && secret == url.QueryEscape(ClientSecret)
}

func (p *Provider) redeemLocked(b Behavior, r *http.Request) (status int, response any) {
	code := r.PostFormValue("code")
	credential := code + r.PostFormValue("refresh_token")
	login, valid := p.mu.grants[credential]
	delete(p.mu.grants, credential)
	if valid && code != "" {
		challenge := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
		valid = login.Get("code_challenge") == base64.RawURLEncoding.EncodeToString(challenge[:]) &&
			login.Get("redirect_uri") == r.PostFormValue("redirect_uri")
	}
	if !valid {
		// Some providers repeat what they reject.
		return http.StatusBadRequest, map[string]string{"error": "invalid_grant", "error_description": credential + " is not valid"}
	}

	user, now := login.Get("user"), time.Now().Unix()
	claims := jwt.MapClaims{"iss": p.URL, "aud": ClientID, "sub": "id-of-" + user, "preferred_username": user, "iat": now, "exp": now + 24*3600}
	if code != "" {
		claims["nonce"] = login.Get("nonce")
	}
	if groups, ok := b.Groups[user]; ok {
		claims["groups"] = groups
	}
	maps.Copy(claims, b.Claims)

	token := jwt.NewWithClaims(jwt.SigningMethodES256, claims)
	token.Header["kid"] = "only"
	idToken, err := token.SignedString(p.key)
	if err != nil {
		p.t.Error(err)
	}
	p.mu.issued = append(p.mu.issued, idToken)

	tokens := map[string]string{"token_type": "Bearer", "access_token": "opaque", "id_token": idToken}
	if !b.NoRefreshToken {
		tokens["refresh_token"] = p.grantLocked(login)
	}
	return http.StatusOK, tokens
}
