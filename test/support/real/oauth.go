package real

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// OAuthProvider is a minimal identity provider on loopback. It serves its key at
// /keys, and at /token issues tokens for the audience "kafka" to any client whose
// secret is "secret-of-" followed by its id. Its URL is the issuer.
type OAuthProvider struct {
	*httptest.Server
	Requests atomic.Int64
	// Unavailable makes it respond with 503.
	Unavailable atomic.Bool
	// TokenSeconds is how long further tokens last. It is an hour at first.
	TokenSeconds atomic.Int64

	t      testing.TB
	groups sync.Map // by client id
	key    atomic.Pointer[rsa.PrivateKey]
}

// StartOAuthProvider starts a provider that runs until the test ends.
func StartOAuthProvider(t testing.TB) *OAuthProvider {
	p := &OAuthProvider{t: t}
	p.TokenSeconds.Store(3600)
	p.RotateKey()
	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	p.Start()
	t.Cleanup(p.Close)
	return p
}

// RotateKey replaces the signing key.
func (p *OAuthProvider) RotateKey() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		p.t.Fatal(err)
	}
	p.key.Store(key)
}

// SetGroups gives the further tokens of a client the claim "groups".
func (p *OAuthProvider) SetGroups(client string, groups ...string) { p.groups.Store(client, groups) }

func (p *OAuthProvider) modulus() string {
	return base64.RawURLEncoding.EncodeToString(p.key.Load().N.Bytes())
}

func (p *OAuthProvider) serve(w http.ResponseWriter, r *http.Request) {
	p.Requests.Add(1)
	w.Header().Set("Content-Type", "application/json")
	switch id, secret, _ := r.BasicAuth(); {
	case p.Unavailable.Load():
		http.Error(w, "unavailable", http.StatusServiceUnavailable)
	case r.URL.Path == "/keys":
		fmt.Fprintf(w, `{"keys":[{"kty":"future"},{"kty":"RSA","use":"sig","kid":%.8q,"n":%[1]q,"e":"AQAB"}]}`, p.modulus())
	case r.FormValue("grant_type") == "client_credentials" && secret == "secret-of-"+id:
		groups, _ := p.groups.Load(id)
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer"}`, p.Token(jwt.SigningMethodRS256, jwt.MapClaims{"sub": id, "groups": groups}))
	default:
		http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
	}
}

// Token returns a token for alice with these claims changed; nil removes one.
// With HS256 it is keyed by the public modulus.
func (p *OAuthProvider) Token(method jwt.SigningMethod, changes jwt.MapClaims) string {
	now := time.Now().Unix()
	claims := jwt.MapClaims{"sub": "alice", "aud": "kafka", "iss": p.URL, "iat": now, "exp": now + p.TokenSeconds.Load()}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	token := jwt.NewWithClaims(method, claims)
	token.Header["kid"] = p.modulus()[:8]
	keys := map[string]any{"RS256": p.key.Load(), "HS256": p.key.Load().N.Bytes(), "none": jwt.UnsafeAllowNoneSignatureType}
	text, err := token.SignedString(keys[method.Alg()])
	if err != nil {
		p.t.Error(err)
	}
	return text
}
